// Package postgres runs PostgreSQL for the tests and benchmarks that compare it with KissVDB.
package postgres

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

// nobody is the user and the group that run PostgreSQL in place of root, which it refuses.
const nobody = 65534

// A Home is a directory for the data, the logs and the sockets of servers. It is removed at the end of the test.
type Home struct {
	Dir string

	t        testing.TB
	programs string
	owner    *syscall.Credential // nil for the current user
}

// NewHome creates a Home for the installation whose programs are in the given directory. Under root, all users must
// be allowed to run these programs.
func NewHome(t testing.TB, programs string) *Home {
	t.Helper()
	// Another user cannot enter t.TempDir, and /tmp may be in memory, which would make commits too fast.
	dir, err := os.MkdirTemp("/var/tmp", "kissvdb-postgres-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	h := &Home{Dir: dir, t: t, programs: programs}
	if os.Geteuid() == 0 {
		h.owner = &syscall.Credential{Uid: nobody, Gid: nobody}
		if err := os.Chown(dir, nobody, nobody); err != nil {
			t.Fatal(err)
		}
	}
	return h
}

// Run runs one of PostgreSQL's programs in h.Dir, and fails the test if the program fails.
func (h *Home) Run(program string, args ...string) {
	h.t.Helper()
	cmd := exec.Command(filepath.Join(h.programs, program), args...)
	cmd.Dir, cmd.SysProcAttr = h.Dir, &syscall.SysProcAttr{Credential: h.owner}
	if out, err := cmd.CombinedOutput(); err != nil {
		h.t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}

// Init creates the data directory of a server whose user postgres needs no password.
func (h *Home) Init(data string) {
	h.t.Helper()
	h.Run("initdb", "--username=postgres", "--auth=trust", "--encoding=UTF8", "--no-locale", data)
}

// Start runs a server on a data directory until the test ends. The options are arguments of the program postgres.
func (h *Home) Start(data, options string) {
	h.t.Helper()
	h.Run("pg_ctl", "start", "--pgdata", data, "--log", data+".log", "--options", "-k "+h.Dir+" "+options)
	h.t.Cleanup(func() { h.Run("pg_ctl", "stop", "--pgdata", data, "--mode=immediate") })
}
