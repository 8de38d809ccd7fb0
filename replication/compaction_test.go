package replication

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/replication/session"
)

// cell is a state machine that keeps only the last applied record, like a key that is overwritten. A test may read
// it concurrently with Apply.
type cell struct {
	tape
	restoring func() // called before each Restore; may be nil
	freezing  func() // called before each Snapshot; may be nil

	mu       sync.Mutex
	last     string
	restored int
}

func (c *cell) Apply(_, _ uint64, entry []byte) ([][]byte, error) {
	records, err := session.DecodeList(entry)
	if err == nil {
		c.set(string(records[len(records)-1]))
	}
	return records, err
}

func (c *cell) set(last string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last = last
}

func (c *cell) get() (last string, restored int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last, c.restored
}

func (c *cell) SnapshotCost() (int64, bool) { return 0, true }

func (c *cell) Snapshot(bool) (func(io.Writer, func(*os.File, int64) error) error, func(), error) {
	if c.freezing != nil {
		c.freezing()
	}
	last, _ := c.get()
	persist := func(w io.Writer, _ func(*os.File, int64) error) error {
		_, err := io.WriteString(w, last)
		return err
	}
	return persist, func() {}, nil
}

func (c *cell) Restore(r io.Reader) error {
	if c.restoring != nil {
		c.restoring()
	}
	b, err := io.ReadAll(r)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last = string(b)
	c.restored++
	return err
}

const testLogBytes = 2 << 20

// fill writes the given number of bytes in records of 20 KB. The log may exceed its limit while a slow
// snapshot is being written, but must be within the limit at the end.
func fill(t *testing.T, n *testNode, bytes int) (last string) {
	t.Helper()
	const size = 20 << 10
	for i := range bytes / size {
		last = fmt.Sprintf("%6d%s", i, strings.Repeat("x", size))
		propose(t, n, last)
	}
	testenv.Eventually(t, "the log is within its limit", func() bool { return n.Disk.LogBytes() <= n.cfg.Retention.LogBytes })
	return last
}

// TestLogStaysWithinItsLimit checks that overwritten data does not fill the disk, even without periodic
// snapshots, and that the current data survives a restart.
func TestLogStaysWithinItsLimit(t *testing.T) {
	t.Parallel()
	var cells []*cell
	tune := func(cfg *Config) {
		cells = append(cells, &cell{})
		cfg.Machine, cfg.Retention.LogBytes = cells[len(cells)-1], testLogBytes
	}
	c := startCluster(t, 1, tune)
	last := fill(t, c.nodes["n1"], 5*testLogBytes)
	c.stop("n1")
	n := c.start("n1", nil)
	if err := n.ReadIndex(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got, _ := cells[1].get(); got != last {
		t.Errorf("%.6s is there, %.6s was written", got, last)
	}
}

// TestLogShrinksToLowerLimit lowers the size limit of an existing log. The log and its oversized segments
// must still open, and the log must shrink as more is written.
func TestLogShrinksToLowerLimit(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, func(cfg *Config) {
		cfg.Machine, cfg.Retention.LogBytes = &cell{}, 10*testLogBytes
	})
	n := c.nodes["n1"]
	for range 2 { // The newest two snapshots are kept.
		fill(t, n, 4*testLogBytes)
		if err := n.Snapshots.Take(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	before := n.Disk.LogBytes()
	c.stop("n1")
	n = c.start("n1", func(cfg *Config) { cfg.Retention.LogBytes = testLogBytes })
	if got := n.Disk.LogBytes(); got > before*3/4 {
		t.Errorf("the log has %d bytes after the start, %d before", got, before)
	}
	testenv.Eventually(t, "the log shrinks", func() bool {
		propose(t, n, strings.Repeat("z", 100<<10))
		return n.Disk.LogBytes() <= n.cfg.Retention.LogBytes
	})
}

// TestSlowRestoreDoesNotLoop lets the leader write more than its log limit while a follower is restoring a
// snapshot. The follower must then catch up from the log, without a second snapshot.
func TestSlowRestoreDoesNotLoop(t *testing.T) {
	var mu sync.Mutex
	cells := map[string]*cell{}
	tune := func(cfg *Config) {
		mu.Lock()
		defer mu.Unlock()
		cells[cfg.ID] = &cell{}
		cfg.Machine, cfg.Retention.LogBytes = cells[cfg.ID], testLogBytes
	}
	simulate(t, 3, tune, func(t *testing.T, c *testCluster) {
		c.found()
		leader, away := c.leader(), c.follower()
		c.stop(away.id)
		fill(t, leader, 3*testLogBytes)
		started, resume := make(chan struct{}), make(chan struct{})
		var once sync.Once
		c.start(away.id, func(cfg *Config) {
			cells[cfg.ID].restoring = func() { once.Do(func() { close(started); <-resume }) }
		})
		<-started
		var last string
		// The follower's restore is blocked during these writes, and the leader resends a small snapshot if it gets
		// no answer within 5 s. Use a few large records, so that the writes finish before then.
		const size = 200 << 10
		for i := range 3 * testLogBytes / size {
			last = fmt.Sprintf("%6d%s", i, strings.Repeat("y", size))
			propose(t, leader, last)
		}
		close(resume)
		testenv.Eventually(t, "the follower has caught up", func() bool { got, _ := cells[away.id].get(); return got == last })
		if _, restored := cells[away.id].get(); restored != 1 {
			t.Errorf("it took %d snapshots", restored)
		}
		testenv.Eventually(t, "the leader's log shrinks", func() bool { return leader.Disk.LogBytes() <= testLogBytes })
	})
}

// TestMemberOutageIsLogged checks that the leader logs a member's outage and its recovery once each.
func TestMemberOutageIsLogged(t *testing.T) {
	gone, back := &logCounter{text: "does not accept entries"}, &logCounter{text: "has caught up again"}
	tune := func(cfg *Config) {
		longTimeout(cfg) // Avoid elections, because a new leader would not know of the outage.
		cfg.Logger = slog.New(slog.NewTextHandler(io.MultiWriter(gone, back), nil))
	}
	simulate(t, 3, tune, func(t *testing.T, c *testCluster) {
		c.found()
		leader, away := c.leader(), c.follower()
		propose(t, leader, "all are there")
		c.sameTapes(1)
		testenv.Eventually(t, "nobody is away", func() bool { return gone.count() == back.count() })
		before := gone.count() // The leader may already have logged an outage for a node that started late.
		c.stop(away.id)
		testenv.Eventually(t, "the leader logs that it is down", func() bool { return gone.count() > before })
		for i := range 50 {
			propose(t, leader, fmt.Sprint(i))
		}
		c.start(away.id, nil)
		c.sameTapes(51)
		testenv.Eventually(t, "the leader logs that it is back", func() bool { return back.count() > before })
		if gone.count() != before+1 || back.count() != before+1 {
			t.Errorf("logged %d and %d times more", gone.count()-before, back.count()-before)
		}
	})
}

// TestSnapshotDuringChangeOfMembers checks that a snapshot succeeds although a configuration is committed
// while the state is frozen, which makes raft refuse the first attempt. Every election commits a
// configuration, and a backup often follows immediately.
func TestSnapshotDuringChangeOfMembers(t *testing.T) {
	machine := &cell{}
	tune := func(cfg *Config) { cfg.Machine = machine }
	simulate(t, 1, tune, func(t *testing.T, c *testCluster) {
		var armed atomic.Pointer[testNode]
		changed := make(chan error, 1)
		machine.freezing = func() {
			if n := armed.Swap(nil); n != nil {
				before := n.raft.LastIndex()
				go func() { changed <- n.raft.Roster.AddVoter(t.Context(), c.peers[0]) }()
				testenv.Until(t, func() bool { return n.raft.CommitIndex() > before })
			}
		}
		c.found()
		leader := c.leader()
		propose(t, leader, "a")
		armed.Store(leader)
		must(t, leader.Snapshots.Take(t.Context()))
		must(t, <-changed)
	})
}
