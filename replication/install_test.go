package replication

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/replication/failpoint"
	"github.com/kissvdb/kissvdb/replication/identity"
	"github.com/kissvdb/kissvdb/replication/machine"
	"github.com/kissvdb/kissvdb/replication/session"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// TestConflictAfterSnapshot checks that a member catches up although the entries right after its snapshot
// conflict with the leader's log.
func TestConflictAfterSnapshot(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	leader := c.leader()
	propose(t, leader, "one")
	c.sameTapes(1)
	n := c.follower()
	if err := n.Snapshots.Take(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.stop(n.id)

	// Give the stopped node entries that were never committed.
	s := n.openStorage(t)
	snapshots, err := s.Snapshots.List()
	if err != nil {
		t.Fatal(err)
	}
	end, term := snapshots[0].Index, leader.raft.CurrentTerm()
	if last := s.Log.Last(); last > end {
		t.Fatalf("the log ends at %d, after the snapshot of %d", last, end)
	}
	if err := s.Log.DeleteRange(1, end); err != nil {
		t.Fatal(err)
	}
	for i := range uint64(3) {
		if err := s.Log.StoreLog(&raft.Log{Index: end + 1 + i, Term: term, Type: raft.LogNoop}); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}

	if err := leader.Members.TransferLeadership(t.Context(), ""); err != nil {
		t.Fatal(err)
	}
	leader = c.leader()
	for _, record := range []string{"two", "three", "four", "five"} {
		propose(t, leader, record)
	}
	c.start(n.id, nil)
	c.sameTapes(5)
}

// TestKilledAfterDroppingLog checks that a node does not miss the entries of an obsolete log if it was killed right
// after it had dropped them during its start.
func TestKilledAfterDroppingLog(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, nil)
	n := c.leader()
	propose(t, n, "one")
	must(t, n.Snapshots.Take(t.Context()))
	otherTerm := n.raft.CurrentTerm() + 1
	c.stop(n.id)

	// Replace the log with a longer log that conflicts with the snapshot.
	s := n.openStorage(t)
	end := s.Log.Last()
	must(t, s.Log.DeleteRange(1, end))
	for i := range end + 5 {
		must(t, s.Log.StoreLog(&raft.Log{Index: i + 1, Term: otherTerm, Type: raft.LogNoop}))
	}
	id, err := identity.Open(s.Stable, n.id)
	must(t, err)
	must(t, id.NextBoot(s.Log.Last))
	must(t, s.Close())

	killed := t.TempDir()
	copyFiles := sync.OnceFunc(func() { must(t, storage.Copy(n.dir, killed)) })
	c.start(n.id, func(cfg *Config) {
		cfg.Failpoint = func(p failpoint.Point) error {
			if p.Name == failpoint.AfterTruncate {
				copyFiles()
			}
			return nil
		}
	})
	c.stop(n.id)
	n.dir = killed
	c.start(n.id, nil)
	c.sameTapes(1)
}

// openStorage opens the files of a node that is stopped.
func (n *testNode) openStorage(t *testing.T) *storage.Store {
	t.Helper()
	s, err := storage.Open(storage.Config{
		Dir: n.dir, LogBytes: 8 << 20, FreeSpace: func(string) (uint64, error) { return 1 << 40, nil },
		Fatal: func(err error) { t.Error(err) }, Logger: slog.New(slog.DiscardHandler), WalLogger: hclog.NewNullLogger(),
	})
	must(t, err)
	return s
}

// pausable wraps the test state machine tape. A test can block Apply by locking applying, and the writing of
// snapshots by locking persisting.
type pausable struct {
	*tape
	applying, persisting *sync.Mutex
}

func (p pausable) Apply(index, term uint64, entry []byte) ([][]byte, error) {
	p.applying.Lock()
	defer p.applying.Unlock()
	return p.tape.Apply(index, term, entry)
}

func (p pausable) Snapshot(whole bool) (func(io.Writer, func(*os.File, int64) error) error, func(), error) {
	persist, release, err := p.tape.Snapshot(whole)
	return func(w io.Writer, attach func(*os.File, int64) error) error {
		p.persisting.Lock()
		defer p.persisting.Unlock()
		return persist(w, attach)
	}, release, err
}

// pause locks mu until resume is called or the test ends.
func pause(t *testing.T, mu *sync.Mutex) (resume func()) {
	mu.Lock()
	resume = sync.OnceFunc(mu.Unlock)
	t.Cleanup(resume)
	return resume
}

// withReplica starts a leader, and a read replica whose state machine sm can be paused. Both nodes compact their
// log after a snapshot. The replica refuses entries while full is true.
func withReplica(t *testing.T, full *atomic.Bool) (c *testCluster, leader, replica *testNode, sm pausable) {
	c = startCluster(t, 1, func(cfg *Config) { cfg.Retention.TrailingLogs = 1 })
	leader = c.leader()
	c.nodes["n2"] = &testNode{id: "n2", addr: freeAddr(t), dir: t.TempDir()}
	t.Cleanup(c.close) // Stop the nodes before the directory is removed.
	replica = c.start("n2", func(cfg *Config) {
		sm = pausable{cfg.Machine.(*tape), new(sync.Mutex), new(sync.Mutex)}
		cfg.Cluster.Peers, cfg.Cluster.Join, cfg.Cluster.NonVoter, cfg.Machine, cfg.Disk.Full = nil, []string{leader.addr}, true, sm, full.Load
	})
	testenv.Eventually(t, "n2 is a member", func() bool { return replica.Status().Settled })
	propose(t, leader, "first")
	c.sameTapes(1)
	return c, leader, replica, sm
}

// sendSnapshot sends the leader's newest snapshot to another node, as raft does when that node's answers
// were lost.
func sendSnapshot(transport raft.Transport, leader, to *testNode) error {
	list, err := leader.storage.Snapshots.List()
	if err != nil {
		return err
	}
	meta, content, err := leader.storage.Snapshots.Open(list[0].ID)
	if err != nil {
		return err
	}
	defer content.Close()
	var resp raft.InstallSnapshotResponse
	err = transport.InstallSnapshot(raft.ServerID(to.id), raft.ServerAddress(to.addr), &raft.InstallSnapshotRequest{
		RPCHeader: leader.header(), SnapshotVersion: meta.Version, Term: leader.raft.CurrentTerm(),
		LastLogIndex: meta.Index, LastLogTerm: meta.Term, Size: meta.Size,
		Configuration: raft.EncodeConfiguration(meta.Configuration), ConfigurationIndex: meta.ConfigurationIndex,
	}, &resp, content)
	if err == nil && !resp.Success {
		return fmt.Errorf("the snapshot of entry %d was refused", meta.Index)
	}
	return err
}

// TestOlderSnapshot delivers a snapshot while later entries are waiting to be applied. The node must keep
// the records and the configuration in those entries.
func TestOlderSnapshot(t *testing.T) {
	t.Parallel()
	c, leader, n, sm := withReplica(t, new(atomic.Bool))
	resume := pause(t, sm.applying)
	dispatched := func() bool { return n.raft.CommitIndex() == leader.raft.LastIndex() }
	propose(t, leader, "second")
	testenv.Eventually(t, "n2 queues the entry", dispatched)
	must(t, leader.Snapshots.Take(t.Context()))
	propose(t, leader, "acknowledged")
	must(t, leader.Members.Add(t.Context(), "n3", freeAddr(t), false))
	testenv.Eventually(t, "n2 queues the entries", dispatched)

	sent, transport := make(chan error, 1), leader.rawTransport(t)
	go func() { sent <- sendSnapshot(transport, leader, n) }()
	testenv.Eventually(t, "n2 answers, or stores the snapshot", func() bool {
		list, _ := n.storage.Snapshots.List()
		return len(sent) > 0 || len(list) > 0
	})
	resume()
	must(t, <-sent)

	must(t, n.ReadIndex(t.Context()))
	if got := n.tape.records(t); !slices.Contains(got, "acknowledged") {
		t.Fatalf("a linearizable read misses an acknowledged write: %q", got)
	}
	if !n.raft.Roster.IsMember("n3") {
		t.Error("the node has forgotten a member")
	}
	propose(t, leader, "later")
	c.sameTapes(4)
}

// TestRestoreOfOlderSnapshot checks that the state machine itself refuses a snapshot that is older than its
// state.
func TestRestoreOfOlderSnapshot(t *testing.T) {
	t.Parallel()
	_, leader, _, _ := withReplica(t, new(atomic.Bool))
	old, err := leader.Backups.Create(t.Context(), nil)
	must(t, err)
	sm := &tape{}
	m := machine.New(sm, machine.Config{Applied: session.Position{Index: old.Index + 1, Term: 1}})
	if err := m.Restore(old); err == nil || len(sm.entries) > 0 {
		t.Fatalf("restore: %v; entries %q", err, sm.entries)
	}
}

// TestEntriesBeforeTheLog sends a node entries that it has already compacted, as a leader does after it has missed
// the node's responses. The node must acknowledge them, so that the leader can continue.
func TestEntriesBeforeTheLog(t *testing.T) {
	t.Parallel()
	c, leader, n, _ := withReplica(t, new(atomic.Bool))
	previous := leader.raft.LastIndex()
	propose(t, leader, "second")
	propose(t, leader, "third")
	c.sameTapes(3)
	must(t, n.Snapshots.Take(t.Context()))

	term := leader.raft.CurrentTerm()
	req := &raft.AppendEntriesRequest{RPCHeader: leader.header(), Term: term, PrevLogEntry: previous, PrevLogTerm: term, Entries: []*raft.Log{{}, {}}}
	for i, l := range req.Entries {
		must(t, leader.storage.Log.GetLog(previous+1+uint64(i), l))
	}
	var resp raft.AppendEntriesResponse
	must(t, leader.rawTransport(t).AppendEntries("n2", raft.ServerAddress(n.addr), req, &resp))
	if !resp.Success {
		t.Error("the entries were refused")
	}
	propose(t, leader, "later")
	c.sameTapes(4)
}

// TestOwnSnapshotEndsAfterInstall lets a node finish its own snapshot after it has installed a newer
// snapshot from the leader. The node must keep working, although raft then regards the older snapshot as
// the newest.
func TestOwnSnapshotEndsAfterInstall(t *testing.T) {
	t.Parallel()
	var full atomic.Bool
	c, leader, n, sm := withReplica(t, &full)
	resume := pause(t, sm.persisting)
	taken := make(chan error, 1)
	go func() { taken <- n.Snapshots.Take(t.Context()) }()
	testenv.Eventually(t, "n2 takes a snapshot", n.machine.Backlog.Writing)

	full.Store(true)
	propose(t, leader, "second")
	propose(t, leader, "third")
	must(t, leader.Snapshots.Take(t.Context()))
	c.sameTapes(3)
	resume()
	must(t, <-taken)
	full.Store(false)
	propose(t, leader, "later")
	c.sameTapes(4)
}

// TestInstallOverOtherEntries checks that a node with uncommitted entries catches up from a snapshot,
// whether those entries end before, at or after the snapshot's index.
func TestInstallOverOtherEntries(t *testing.T) {
	t.Parallel()
	for _, beyond := range []int{-1, 0, 2} {
		t.Run(fmt.Sprint(beyond), func(t *testing.T) {
			c, leader, n, _ := withReplica(t, new(atomic.Bool))
			term := leader.raft.CurrentTerm()
			c.stop(n.id)
			c.stop(leader.id)
			c.start(leader.id, nil)
			for _, record := range []string{"second", "third", "fourth"} {
				propose(t, leader, record)
			}
			must(t, leader.Snapshots.Take(t.Context()))

			s := n.openStorage(t)
			for end := uint64(int(leader.raft.LastIndex()) + beyond); s.Log.Last() < end; {
				must(t, s.Log.StoreLog(&raft.Log{Index: s.Log.Last() + 1, Term: term, Type: raft.LogNoop}))
			}
			must(t, s.Close())
			c.start(n.id, func(cfg *Config) {
				cfg.Cluster.Peers, cfg.Cluster.Join, cfg.Cluster.NonVoter = nil, []string{leader.addr}, true
			})
			c.sameTapes(4)
			propose(t, leader, "later")
			c.sameTapes(5)
		})
	}
}

// TestSnapshotDuringCopyKeepsTheEntries lets the leader take a snapshot, after which raft compacts the log by
// itself, while a follower restores an earlier one. The follower must then catch up from the log.
func TestSnapshotDuringCopyKeepsTheEntries(t *testing.T) {
	tune := func(cfg *Config) { cfg.Retention.TrailingLogs = 2 }
	simulate(t, 3, tune, func(t *testing.T, c *testCluster) {
		c.found()
		leader, away := c.leader(), c.follower()
		c.stop(away.id)
		c.writeEntries(leader.id, 10)
		must(t, leader.Snapshots.Take(t.Context()))
		var restores atomic.Int32
		restored, resume := make(chan struct{}), make(chan struct{})
		c.start(away.id, func(cfg *Config) {
			cfg.Failpoint = func(p failpoint.Point) error {
				if p.Name == failpoint.AfterRestore && restores.Add(1) == 1 {
					close(restored)
					<-resume
				}
				return nil
			}
		})
		<-restored
		if s := away.Status(); s.CommitIndex < s.AppliedIndex {
			t.Errorf("it is at entry %d of %d", s.AppliedIndex, s.CommitIndex)
		}
		c.writeEntries(leader.id, 10)
		must(t, leader.Snapshots.Take(t.Context()))
		close(resume)
		c.sameTapes(20)
		if n := restores.Load(); n != 1 {
			t.Errorf("it took %d snapshots", n)
		}
	})
}
