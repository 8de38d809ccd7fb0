package server

import (
	"fmt"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/node"
)

// fileShares divides the process's limit of open files into quotas ("shares"). There is one share for each
// use of file descriptors that grows with the data or the load, such as client connections. The sum of the
// shares and otherFiles stays within the limit, unless the limit is very low.
type fileShares struct {
	limit int
	// clients is the maximum number of API connections. It is three quarters of the limit of open files, or
	// less if all other uses need more than the remaining quarter.
	clients int
	// spare is the number of extra API connections reserved for health checks and maintenance.
	spare int
	// peers is the maximum number of connections from other nodes.
	peers int
	// collections is the maximum number of vector collections that keep a file open for writing.
	collections int
	// queries is the maximum number of concurrent SQL queries.
	queries int
}

const (
	// otherFiles is the number of file descriptors reserved for everything outside fileShares: the Raft
	// log, the SQL database, snapshots, event files that streams read, and outgoing connections to other
	// nodes.
	otherFiles = 96
	// lowFileLimit is the limit below which a warning is logged.
	lowFileLimit = 4096
)

// shareFiles divides the given limit of open files into shares.
func shareFiles(limit int) fileShares {
	part := func(of, least, most int) int { return min(max(limit/of, least), most) }
	s := fileShares{
		limit: limit,
		spare: part(64, 8, 256), peers: part(16, 32, 1024), collections: part(32, 4, 16384),
		queries: part(80, 2, node.SQLReaders()),
	}
	rest := otherFiles + s.spare + s.peers + s.collections + s.queries*sqlite.FilesPerReader
	s.clients = max(min(limit/4*3, limit-rest), limit/4)
	return s
}

// fileLimit returns how many files this process may open. At startup, Go raises the soft limit to one less
// than the hard limit; child processes get the original soft limit.
func fileLimit() int {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return 1024
	}
	return int(min(files.Cur, 1<<20))
}

// raiseLimitHint explains how to raise the limit.
const raiseLimitHint = "raise the limit (ulimit -n, LimitNOFILE)"

// openFiles counts the open files of this process.
type openFiles struct {
	limit int

	mu      sync.Mutex // guards the fields below
	counted time.Time
	open    int
}

// countInterval is how long the count of open files is cached, because counting is slow if there are many.
const countInterval = 5 * time.Second

// check returns a health check that warns if more than three quarters of the allowed files are open.
func (o *openFiles) check() node.Check {
	o.mu.Lock()
	defer o.mu.Unlock()
	if time.Since(o.counted) >= countInterval {
		o.counted, o.open = time.Now(), countFiles(o.limit)
	}
	c := node.Check{Name: "files", Detail: fmt.Sprintf("%d of %d open", o.open, o.limit)}
	if o.open > o.limit/4*3 {
		c.Warning = fmt.Sprintf("%d files and connections are open, of %d that this process may have: %s",
			o.open, o.limit, raiseLimitHint)
	}
	return c
}

// countFiles returns the number of open files. Counting may itself need a file descriptor; if none is
// available, countFiles returns limit.
func countFiles(limit int) int {
	if info, err := os.Stat("/proc/self/fd"); err == nil && info.Size() > 0 {
		return int(info.Size()) // Linux 6.2 and later return the number as the size
	}
	dir, err := os.Open("/dev/fd")
	if err != nil {
		return limit
	}
	defer dir.Close()
	names, err := dir.Readdirnames(-1)
	if err != nil {
		return limit
	}
	// Do not count the descriptor of the directory itself.
	return len(names) - 1
}
