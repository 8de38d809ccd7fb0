package replication

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/storage"
)

// TestConflictBehindSnapshot: a member catches up although its log has other entries than the
// leader's from its snapshot on.
func TestConflictBehindSnapshot(t *testing.T) {
	c := startCluster(t, 3, nil)
	leader := c.leader()
	propose(t, leader, "one")
	c.sameTapes(1)
	n := c.follower()
	if err := n.Take(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.stop(n.id)

	// It has entries that were never committed.
	s := n.openStorage(t)
	snapshots, err := s.Snapshots.List()
	if err != nil {
		t.Fatal(err)
	}
	end, term := snapshots[0].Index, leader.raft.CurrentTerm()
	if last := s.Log.Last(); last > end {
		t.Fatalf("the log goes on to %d behind the snapshot of %d", last, end)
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

	if err := leader.TransferLeadership(t.Context(), ""); err != nil {
		t.Fatal(err)
	}
	leader = c.leader()
	for _, record := range []string{"two", "three", "four", "five"} {
		propose(t, leader, record)
	}
	c.start(n.id, nil)
	c.sameTapes(5)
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

// pausable is a tape whose applies and snapshots wait while a test holds a lock.
type pausable struct {
	*lockedTape
	applying, persisting *sync.Mutex
}

func (p pausable) Apply(index, term uint64, entry []byte) ([][]byte, error) {
	p.applying.Lock()
	defer p.applying.Unlock()
	return p.lockedTape.Apply(index, term, entry)
}

func (p pausable) Snapshot(whole bool) (func(io.Writer, func(*os.File, int64) error) error, func(), error) {
	persist, release, err := p.lockedTape.Snapshot(whole)
	return func(w io.Writer, attach func(*os.File, int64) error) error {
		p.persisting.Lock()
		defer p.persisting.Unlock()
		return persist(w, attach)
	}, release, err
}

// pause locks mu until the result is called, or the test ends.
func pause(t *testing.T, mu *sync.Mutex) (resume func()) {
	mu.Lock()
	resume = sync.OnceFunc(mu.Unlock)
	t.Cleanup(resume)
	return resume
}

// withReplica starts a leader, and a read replica with a pausable tape. Both delete their log
// after a snapshot. The replica refuses entries while full is set.
func withReplica(t *testing.T, full *atomic.Bool) (c *testCluster, leader, replica *testNode, tape pausable) {
	c = startCluster(t, 1, func(cfg *Config) { cfg.Retention.TrailingLogs = 1 })
	leader = c.leader()
	c.nodes["n2"] = &testNode{id: "n2", addr: freeAddr(t), dir: t.TempDir()}
	t.Cleanup(c.close) // before the folder is removed
	replica = c.start("n2", func(cfg *Config) {
		tape = pausable{cfg.Machine.(*lockedTape), new(sync.Mutex), new(sync.Mutex)}
		cfg.Cluster.Peers, cfg.Cluster.Join, cfg.Cluster.NonVoter, cfg.Machine, cfg.Disk.Full = nil, []string{leader.addr}, true, tape, full.Load
	})
	eventually(t, "n2 is a member", func() bool { return replica.Status().Settled })
	propose(t, leader, "first")
	c.sameTapes(1)
	return c, leader, replica, tape
}

// header is that of the messages of a node.
func (n *testNode) header() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.id), Addr: []byte(n.addr)}
}

// sendSnapshot sends the newest snapshot of a leader, as raft does when answers were lost.
func sendSnapshot(leader, to *testNode) error {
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
	err = leader.trans.InstallSnapshot(raft.ServerID(to.id), raft.ServerAddress(to.addr), &raft.InstallSnapshotRequest{
		RPCHeader: leader.header(), SnapshotVersion: meta.Version, Term: leader.raft.CurrentTerm(),
		LastLogIndex: meta.Index, LastLogTerm: meta.Term, Size: meta.Size,
		Configuration: raft.EncodeConfiguration(meta.Configuration), ConfigurationIndex: meta.ConfigurationIndex,
	}, &resp, content)
	if err == nil && !resp.Success {
		return fmt.Errorf("the snapshot of entry %d was refused", meta.Index)
	}
	return err
}

// TestOlderSnapshot: a snapshot arrives while later entries wait to be applied. The node keeps
// their records and their configuration.
func TestOlderSnapshot(t *testing.T) {
	c, leader, n, tape := withReplica(t, new(atomic.Bool))
	resume := pause(t, tape.applying)
	dispatched := func() bool { return n.raft.AppliedIndex() == leader.raft.LastIndex() }
	propose(t, leader, "second")
	eventually(t, "n2 queues the entry", dispatched)
	must(t, leader.Take(t.Context()))
	propose(t, leader, "acknowledged")
	must(t, leader.Add(t.Context(), "n3", freeAddr(t), false))
	eventually(t, "n2 queues the entries", dispatched)

	sent := make(chan error, 1)
	go func() { sent <- sendSnapshot(leader, n) }()
	eventually(t, "n2 answers, or stores the snapshot", func() bool {
		list, _ := n.storage.Snapshots.List()
		return len(sent) > 0 || len(list) > 0
	})
	resume()
	must(t, <-sent)

	must(t, n.ReadIndex(t.Context()))
	if got := n.tape.records(t); !contains(got, "acknowledged") {
		t.Fatalf("a linearizable read misses an acknowledged write: %q", got)
	}
	if !n.isMember("n3") {
		t.Error("the node has forgotten a member")
	}
	propose(t, leader, "later")
	c.sameTapes(4)
}

// TestRestoreOfOlderSnapshot: whatever brings it there, the state machine does not go back.
func TestRestoreOfOlderSnapshot(t *testing.T) {
	_, leader, _, _ := withReplica(t, new(atomic.Bool))
	old, err := leader.Create(t.Context(), nil)
	must(t, err)
	sm := &tape{}
	m := &machine{sm: sm, cluster: leader.identity.cluster(), fatal: func(err error) { t.Fatal(err) }}
	m.Apply(dataEntry(old.Index+1, 1, []byte("newer")))
	before := fmt.Sprint(sm.entries)
	if err := m.Restore(old); err == nil || fmt.Sprint(sm.entries) != before {
		t.Fatalf("restore: %v; entries %q", err, sm.entries)
	}
}

// TestEntriesBeforeTheLog: a leader that has missed answers sends entries which the node has
// already replaced by a snapshot. The node confirms them, so that the leader goes on.
func TestEntriesBeforeTheLog(t *testing.T) {
	c, leader, n, _ := withReplica(t, new(atomic.Bool))
	previous := leader.raft.LastIndex()
	propose(t, leader, "second")
	propose(t, leader, "third")
	c.sameTapes(3)
	must(t, n.Take(t.Context()))

	term := leader.raft.CurrentTerm()
	req := &raft.AppendEntriesRequest{RPCHeader: leader.header(), Term: term, PrevLogEntry: previous, PrevLogTerm: term, Entries: []*raft.Log{{}, {}}}
	for i, l := range req.Entries {
		must(t, leader.storage.Log.GetLog(previous+1+uint64(i), l))
	}
	var resp raft.AppendEntriesResponse
	must(t, leader.trans.AppendEntries("n2", raft.ServerAddress(n.addr), req, &resp))
	if !resp.Success {
		t.Error("the entries were refused")
	}
	propose(t, leader, "later")
	c.sameTapes(4)
}

// TestOwnSnapshotEndsAfterInstall: a node goes on although raft regards its own, older snapshot
// as the newest.
func TestOwnSnapshotEndsAfterInstall(t *testing.T) {
	var full atomic.Bool
	c, leader, n, tape := withReplica(t, &full)
	resume := pause(t, tape.persisting)
	taken := make(chan error, 1)
	go func() { taken <- n.Take(t.Context()) }()
	eventually(t, "n2 takes a snapshot", n.machine.backlog.writing)

	full.Store(true)
	propose(t, leader, "second")
	propose(t, leader, "third")
	must(t, leader.Take(t.Context()))
	c.sameTapes(3)
	resume()
	must(t, <-taken)
	full.Store(false)
	propose(t, leader, "later")
	c.sameTapes(4)
}

// TestInstallOverOtherEntries: a node catches up by a snapshot wherever its own entries, which
// were never committed, end.
func TestInstallOverOtherEntries(t *testing.T) {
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
			must(t, leader.Take(t.Context()))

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
