package main

import (
	"fmt"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/node"
)

// fileShares divides the open files of the process. Connections count as files.
// Everything that grows with the data or the load has a share, and the sum with
// otherFiles does not exceed the limit.
type fileShares struct {
	limit       int
	clients     int // connections to the API: three quarters of the limit, if possible
	spare       int // additional connections for the health and maintenance of the node
	peers       int // connections from other nodes
	collections int // vector collections that are being written to
	queries     int // concurrent SQL queries
}

const (
	// otherFiles is what a node needs besides: the log, the database, snapshots, events
	// that streams read, and its connections to other nodes.
	otherFiles = 96
	// lowFileLimit is the limit below which a warning is logged.
	lowFileLimit = 4096 // below this limit, the log contains a warning
)

// shareFiles divides a limit.
func shareFiles(limit int) fileShares {
	part := func(of, least, most int) int { return min(max(limit/of, least), most) }
	s := fileShares{
		limit: limit,
		spare: part(64, 8, 256), peers: part(16, 32, 1024), collections: part(32, 4, 16384), queries: part(80, 2, 64),
	}
	rest := otherFiles + s.spare + s.peers + s.collections + s.queries*sqlite.FilesPerReader
	s.clients = max(min(limit/4*3, limit-rest), limit/4)
	return s
}

// fileLimit returns how many files this process may open: one less than the hard limit,
// to which Go raises the soft limit at the start. Child processes get the old one.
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

// countInterval is how long a count is used, because counting takes a while if there are
// many files.
const countInterval = 5 * time.Second

// check warns if few files are left.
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

// countFiles returns the number of open files. This needs a file itself; if none can be
// opened, it returns the limit.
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
	return len(names) - 1 // without the directory itself
}
