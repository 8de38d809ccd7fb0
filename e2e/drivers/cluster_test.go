package drivers

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/kissvdb/kissvdb/e2e"
)

// TestMain builds kissvdb with the dependency versions of the main module, unless KISSVDB_PROGRAM is the
// absolute path of a binary to use.
func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "kissvdb-drivers-")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	if os.Getenv("KISSVDB_PROGRAM") == "" {
		program := filepath.Join(dir, "kissvdb")
		if out, err := exec.Command("go", "-C", "../..", "build", "-ldflags=-w", "-o", program, "./cmd/kissvdb").CombinedOutput(); err != nil {
			panic(fmt.Sprintf("build: %v\n%s", err, out))
		}
		os.Setenv("KISSVDB_PROGRAM", program)
	}
	// Package e2e leaves a directory in TMPDIR, so point TMPDIR to a directory that is removed.
	os.Setenv("TMPDIR", dir)
	m.Run()
}

// A cluster is three processes. At the end of the test, their data is compared and their backup is replayed.
type cluster struct {
	*e2e.Processes
	follower *e2e.Process // a node that starts as a follower and is never killed
}

// startCluster starts a cluster with these flags of kissvdb serve.
func startCluster(t *testing.T, flags ...string) *cluster {
	t.Helper()
	c := &cluster{Processes: e2e.StartVerified(t, flags...)}
	c.follower = c.Followers()[0]
	return c
}

// followerURL returns the URL of a node that started as a follower, and that killLeader never kills.
func (c *cluster) followerURL() string { return c.follower.URL }

// urls returns the URLs of the nodes that are up.
func (c *cluster) urls() (urls []string) {
	for _, p := range c.Up() {
		urls = append(urls, p.URL)
	}
	return urls
}

// killLeader kills the leader with SIGKILL and returns its process, without waiting for a new leader. If
// c.follower has become the leader, another node is killed instead. Before calling killLeader again, start
// the returned process and call WaitReady.
func (c *cluster) killLeader() *e2e.Process {
	victim, others := c.Roles()
	if victim == c.follower {
		victim = others[0]
	}
	victim.Kill()
	return victim
}
