package replication

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

var errGivenUp = errors.New("the entry was given up")

// stuckTape is a state machine that waits in the record "oversized" until it is interrupted.
type stuckTape struct {
	StateMachine
	waiting, interrupted task.Signal

	failRestore bool
	refused     atomic.Bool // whether a Restore has failed
}

func (s *stuckTape) Apply(index, term uint64, entry []byte) ([][]byte, error) {
	if !bytes.Contains(entry, []byte("oversized")) {
		return s.StateMachine.Apply(index, term, entry)
	}
	s.waiting.Notify()
	<-s.interrupted
	return nil, errGivenUp
}

func (s *stuckTape) Restore(r io.Reader) error {
	if s.failRestore {
		s.refused.Store(true)
		return errors.New("the restore has failed")
	}
	return s.StateMachine.Restore(r)
}

// stickN3 leaves n3 waiting in an entry, with further entries in its queue. The others then compact their logs, while
// n3 refuses entries. prepare is the Disk.PrepareInstall of n3. stickN3 returns the number of records in the cluster.
func (c *testCluster) stickN3(s *stuckTape, prepare func() error) (records int) {
	c.t.Helper()
	s.waiting, s.interrupted = task.NewSignal(), task.NewSignal()
	var full atomic.Bool
	c.stop("n3")
	n3 := c.start("n3", func(cfg *Config) {
		withFreeSpace(200 << 20)(cfg)
		s.StateMachine, cfg.Machine = cfg.Machine, s
		cfg.Interruption = Interruption{Err: errGivenUp, Begin: func() (end func()) {
			s.interrupted.Notify()
			return func() {}
		}}
		cfg.Disk.Full = full.Load
		cfg.Disk.PrepareInstall = func(context.Context, Member, int64) error { return prepare() }
	})
	n1 := c.nodes["n1"]
	propose(c.t, n1, "oversized")
	<-s.waiting
	c.writeEntries("n1", 2)
	testenv.Eventually(c.t, "n3 to queue the entries", func() bool { return n3.raft.CommitIndex() == n1.raft.LastIndex() })
	full.Store(true)
	c.writeEntries("n1", 5)
	must(c.t, n1.Snapshots.Take(c.t.Context()))
	full.Store(false)
	return 8
}

// TestSnapshotEndsWaitingEntry checks that a snapshot is installed although an earlier entry would never end, whether
// the snapshot has arrived or has only been offered.
func TestSnapshotEndsWaitingEntry(t *testing.T) {
	for _, variant := range []string{"arrived", "offered"} {
		t.Run(variant, func(t *testing.T) {
			simulateBrakes(t, keepShortLog, func(t *testing.T, c *testCluster, _ *brakes) {
				var s stuckTape
				defer func() { s.interrupted.Notify() }()
				n3 := c.nodes["n3"]
				records := c.stickN3(&s, func() error {
					if variant == "arrived" {
						return nil
					}
					n3.SupersedeByOffer()
					for n3.Applying() && task.Sleep(t.Context(), time.Millisecond) {
					}
					return nil
				})
				c.sameTapes(records)
				propose(t, n3, "later")
				c.sameTapes(records + 1)
			})
		})
	}
}

// TestNoEntryFollowsSkippedEntries checks that a node applies nothing more if it has skipped entries for a snapshot
// that it then cannot restore.
func TestNoEntryFollowsSkippedEntries(t *testing.T) {
	simulateBrakes(t, keepShortLog, func(t *testing.T, c *testCluster, _ *brakes) {
		s := stuckTape{failRestore: true}
		defer func() { s.interrupted.Notify() }()
		c.stickN3(&s, func() error { return nil })
		testenv.Eventually(t, "a failed restore", s.refused.Load)
		n3 := c.nodes["n3"]
		c.crash("n1")
		c.crash("n2")
		testenv.Eventually(t, "the install to end", func() bool { return !n3.Installing() })
		if err := n3.Snapshots.Take(t.Context()); err == nil {
			t.Error("n3 has taken a snapshot that lacks the skipped entries")
		}
		next := n3.raft.LastIndex() + 1
		n3.machine.Apply(&raft.Log{Index: next, Type: raft.LogConfiguration})
		if err := <-n3.Fatal(); !errors.Is(err, ErrSkipped) {
			t.Errorf("the next entry has failed with %v", err)
		}
		if got := n3.tape.records(t); len(got) > 0 {
			t.Errorf("n3 has applied %q", got)
		}
	})
}
