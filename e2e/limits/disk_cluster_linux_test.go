package limits

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/internal/task"
)

var diskExtra = flag.Int("disk-extra", 0, "MiB to add to each disk of the tests that -disk-data and -disk-faults enable")

// recommendedDisk returns the size of the disk that the manual recommends for the data. Both sizes are in MiB.
func recommendedDisk(data int) int { return 3*data + 512 }

// diskCluster is a cluster whose nodes have their own disks, and none of which may exit by itself. Its methods must
// be called on the test's goroutine, because no other goroutine sees the disks.
type diskCluster struct {
	*harness.Processes

	patience  time.Duration // This is how long a node may take to catch up or to accept a write.
	fullAfter time.Duration // The disks count as full once writes have been refused for this long.
	scratch   string        // This directory holds images and backups. Unlike t.TempDir, it is not put into memory.
	gauges    map[*harness.Process]*diskGauge
	down      map[*harness.Process]bool // The test has stopped these nodes.
	target    *harness.Process          // Writes go to this node, which was the leader when it was chosen.

	// These fields describe the writes of the current phase.
	slowest time.Duration
	retries int
}

// newDiskCluster configures n nodes without starting them. Each node gets a disk of the given size in MiB from mount.
func newDiskCluster(t *testing.T, n, size int, mount func(c *diskCluster, p *harness.Process, size int)) *diskCluster {
	t.Helper()
	scratch, err := os.MkdirTemp("", "kissvdb-disks-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(scratch) })
	c := &diskCluster{
		Processes: harness.NewProcesses(t, n, "--sqlite-enabled"), scratch: scratch,
		patience: time.Minute, fullAfter: 3 * time.Second,
		gauges: map[*harness.Process]*diskGauge{}, down: map[*harness.Process]bool{},
	}
	c.OnOwnDisks(func(p *harness.Process) { mount(c, p, size+*diskExtra) })
	for _, p := range c.Nodes() {
		c.gauges[p] = startDiskGauge(p)
	}
	t.Cleanup(func() {
		if t.Failed() {
			c.describeNodes()
		}
		c.KillAll()
	})
	return c
}

func onTmpfs(_ *diskCluster, p *harness.Process, size int) { p.MountTmpfs(tmpfsSize(uint64(size))) }

// onExt4 mounts an image that has size MiB available for files.
func onExt4(c *diskCluster, p *harness.Process, size int) {
	const script = `truncate -s "$2"M "$0" && mkfs.ext4 -q -T default -m 0 -J size=64 "$0" &&
		mount -o loop,noinit_itable "$0" "$1" && rm "$0"`
	c.mountImage(p, size, script)
}

// mountImage runs a script that mounts a new image $0 of $2 MiB at $1. It enlarges the image until size MiB are
// available for files. The kernel releases the loop device and the image when the file system is unmounted.
func (c *diskCluster) mountImage(p *harness.Process, size int, script string) {
	image := filepath.Join(c.scratch, p.ID+".image")
	for gross := size; ; {
		if out, err := exec.Command("sh", "-c", script, image, p.Dir, fmt.Sprint(gross)).CombinedOutput(); err != nil {
			c.T().Fatalf("cannot mount an image: %v\n%s", err, out)
		}
		var s unix.Statfs_t
		if err := unix.Statfs(p.Dir, &s); err != nil {
			c.T().Fatal(err)
		}
		missing := size - int(availableMiB(&s))
		if missing <= 0 {
			return
		}
		gross += missing
		if err := unix.Unmount(p.Dir, 0); err != nil {
			c.T().Fatal(err)
		}
	}
}

func availableMiB(s *unix.Statfs_t) int64 { return int64(s.Bavail * uint64(s.Bsize) >> 20) }

// rebuildMessage is what a node logs when it gives up its data. The directory of the old data is no evidence of a
// rebuild, because a node removes it when space is short.
const rebuildMessage = "replaced with a copy from the other members"

// diskGauge observes a node until the test ends.
type diskGauge struct {
	dir     *os.File // An open directory is usable outside of its mount namespace.
	log     *harness.Log
	lowest  atomic.Int64 // This is the least free space of the current phase, in MiB.
	rebuilt atomic.Bool
}

func startDiskGauge(p *harness.Process) *diskGauge {
	dir, err := os.Open(p.Dir)
	if err != nil {
		p.T().Fatal(err)
	}
	g := &diskGauge{dir: dir, log: p.Log()}
	var sampler sync.WaitGroup
	sampler.Go(func() {
		for task.Sleep(p.T().Context(), 50*time.Millisecond) {
			g.sample()
		}
	})
	p.T().Cleanup(func() {
		sampler.Wait()
		dir.Close()
	})
	return g
}

func (g *diskGauge) sample() {
	var s unix.Statfs_t
	if lowest := g.lowest.Load(); unix.Fstatfs(int(g.dir.Fd()), &s) == nil {
		g.lowest.CompareAndSwap(lowest, min(lowest, availableMiB(&s)))
	}
	if g.log.Contains(rebuildMessage) {
		g.rebuilt.Store(true)
	}
}

// phase runs a part of a test and logs its measurements, even if that part fails.
func (c *diskCluster) phase(name string, run func()) {
	began := time.Now()
	c.slowest, c.retries = 0, 0
	for _, g := range c.gauges {
		g.lowest.Store(math.MaxInt64)
	}
	defer func() {
		var free []int64
		var rebuilt []string
		for _, p := range c.Nodes() {
			g := c.gauges[p]
			g.sample()
			free = append(free, g.lowest.Load())
			if g.rebuilt.Load() {
				rebuilt = append(rebuilt, p.ID)
			}
		}
		c.T().Logf("%-18s %5.1f s, least free MiB %v, slowest write %d ms, %d retries, rebuilt so far %v",
			name, time.Since(began).Seconds(), free, c.slowest.Milliseconds(), c.retries, rebuilt)
	}()
	run()
	c.checkRunning()
}

// describeNodes logs what takes up each disk, and shortens the nodes' logs, which a failed test prints afterwards.
func (c *diskCluster) describeNodes() {
	const logLines = 25
	for _, p := range c.Nodes() {
		// The error is ignored, because du fails if a file disappears while it runs.
		sizes, _ := exec.Command("du", "-am", "--max-depth=2", "--threshold=1M", p.Dir).Output()
		_, report := p.Ready(context.Background())
		c.T().Logf("%s uses %d MiB (du counts a file with several links only once):\n%s/readyz: %s",
			p.ID, diskUsed(p), strings.ReplaceAll(string(sizes), p.Dir, p.ID), report)
		p.Log().KeepLines(logLines)
	}
}

// launch starts the given nodes without waiting for them.
func (c *diskCluster) launch(nodes ...*harness.Process) {
	for _, p := range nodes {
		p.Start()
		delete(c.down, p)
	}
}

// start starts all nodes and waits until they are ready.
func (c *diskCluster) start() {
	c.launch(c.Nodes()...)
	c.WaitReady()
}

func (c *diskCluster) kill(nodes ...*harness.Process) {
	for _, p := range nodes {
		p.Kill()
		c.down[p] = true
	}
}

func (c *diskCluster) checkRunning() {
	c.T().Helper()
	for _, p := range c.Nodes() {
		if !p.Up() && !c.down[p] {
			c.T().Fatalf("%s has exited by itself: %v", p.ID, p.ExitError())
		}
	}
}

// within waits until check returns nil. It fails the test when the limit has passed, or as soon as a node exits.
func (c *diskCluster) within(limit time.Duration, what string, check func() error) {
	c.T().Helper()
	ctx, cancel := context.WithTimeout(c.T().Context(), limit)
	defer cancel()
	err := harness.Poll(ctx, func() error {
		c.checkRunning()
		return check()
	})
	if err != nil {
		c.T().Fatalf("while waiting up to %s for %s: %v", limit, what, err)
	}
}

// awaitEqual waits until all running nodes are ready, have a vote, and have the same checksum.
func (c *diskCluster) awaitEqual() {
	c.T().Helper()
	for _, p := range c.Up() {
		c.within(c.patience, p.ID+" to catch up", func() error { return c.checkCaughtUp(p) })
	}
	var want harness.Checksum
	c.within(c.patience, "a checksum", func() error {
		_, err := c.Leader().Do(harness.RequestContext(c.T()), http.MethodPost, "/v1/cluster/checksum", nil, &want)
		return err
	})
	for _, p := range c.Up() {
		c.within(c.patience, "the same checksum on "+p.ID, func() error {
			return harness.CheckChecksum(harness.RequestContext(c.T()), p.Client, want)
		})
	}
}

func (c *diskCluster) checkCaughtUp(p *harness.Process) error {
	if ready, report := p.Ready(c.T().Context()); !ready {
		return errors.New(report)
	}
	view, err := c.Leader().Cluster(harness.RequestContext(c.T()))
	if err != nil {
		return err
	}
	for _, m := range view.Members {
		if m.ID == p.ID && m.Voter && m.Reachable && m.Lag == 0 {
			return nil
		}
	}
	return fmt.Errorf("it lags or has no vote: %+v", view.Members)
}

// backUp takes a backup from p and returns its file, which the next backup replaces. If meanwhile is not nil, it is
// called repeatedly while the backup runs.
func (c *diskCluster) backUp(p *harness.Process, meanwhile func()) (file string) {
	c.T().Helper()
	file = filepath.Join(c.scratch, "file.backup")
	os.Remove(file)
	var (
		out     []byte
		err     error
		command sync.WaitGroup
	)
	defer command.Wait()
	running, cancel := context.WithTimeout(c.T().Context(), 2*c.patience)
	defer cancel()
	command.Go(func() {
		defer cancel()
		out, err = exec.CommandContext(running, p.Program(), "backup", file, "--endpoints", p.URL).CombinedOutput()
	})
	for meanwhile != nil && running.Err() == nil {
		meanwhile()
	}
	command.Wait()
	if err != nil {
		c.T().Fatalf("cannot take a backup from %s: %v\n%s", p.ID, err, out)
	}
	return file
}

// checkBackup takes a backup from the leader and verifies it.
func (c *diskCluster) checkBackup() {
	p := c.Leader()
	p.Run("backup", "verify", c.backUp(p, nil))
}
