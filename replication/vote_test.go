package replication

import (
	"errors"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// TestNewVoterIsElected promotes a node while another voter is cut off, and then takes the leader away.
// Only the new voter has the whole log. It needs the vote of the other voter, which has not learned of the
// promotion.
func TestNewVoterIsElected(t *testing.T) {
	t.Parallel()
	network := newPartition()
	c := startCluster(t, 2, func(cfg *Config) {
		cfg.Network.Dial = network.dialer(cfg.Network.Address)
		cfg.Timeouts.Heartbeat = time.Second // The leader must stay in office until it has promoted n3.
	})
	c.nodes["n3"] = &testNode{id: "n3", addr: freeAddr(t), dir: filepath.Join(t.TempDir(), "n3")}
	n3 := c.start("n3", func(cfg *Config) {
		cfg.Cluster.Peers, cfg.Cluster.Join, cfg.Cluster.NonVoter = nil, []string{c.nodes["n1"].addr, c.nodes["n2"].addr}, true
	})
	propose(t, n3, "1")
	c.sameTapes(1)

	old, other := c.leader(), c.follower()
	network.cut(other.addr)
	if err := old.raft.Roster.AddVoter(t.Context(), Member{ID: "n3", Address: n3.addr}); err != nil {
		t.Fatal(err)
	}
	propose(t, n3, "2")
	network.cut(old.addr)
	propose(t, other, "3")
	propose(t, n3, "4")
	network.cut("")
	c.sameTapes(4)
}

// TestVoteOutlivesRestart checks that a node does not vote for a second candidate in the same term, even
// after a restart. The cluster has two voters, so both must have voted for the leader.
func TestVoteOutlivesRestart(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2, longTimeout) // The follower must not start an election.
	propose(t, c.leader(), "1")
	voter := c.follower()
	c.stop(voter.id)
	c.start(voter.id, nil)
	propose(t, voter, "2")
	testenv.Eventually(t, "the voter is confirmed", voter.Self.Confirmed)
	leader := c.leader()
	term, _ := leader.raft.Leadership.Leading()
	ask := raft.RequestVoteRequest{
		RPCHeader:    raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("n3"), Addr: []byte("n3=elsewhere")},
		Term:         term,
		LastLogIndex: 1 << 40, LastLogTerm: term,
		LeadershipTransfer: true, // Keep the voter from refusing merely because it has a leader.
	}
	var answer raft.RequestVoteResponse
	if err := leader.rawTransport(t).RequestVote(raft.ServerID(voter.id), raft.ServerAddress(voter.addr), &ask, &answer); err != nil {
		t.Fatal(err)
	}
	if answer.Granted {
		t.Errorf("%s has voted twice in term %d", voter.id, term)
	}
}

// TestHalfStoredVoteIsNotGranted crashes a node between the two writes of a vote. The candidate of its previous
// vote then asks in the same term, with a log that lacks committed entries.
func TestHalfStoredVoteIsNotGranted(t *testing.T) {
	t.Parallel()
	var stalling atomic.Bool
	stalled := task.NewSignal()
	c := startCluster(t, 2, func(cfg *Config) {
		longTimeout(cfg)
		cfg.Failpoint = beforeAppend(func() {
			if stalling.Load() && cfg.ID == "n1" {
				stalled.Notify()
				<-t.Context().Done()
			}
		})
	})
	must(t, c.leader().Members.Appoint(t.Context(), "n1"))
	propose(t, c.leader(), "1")
	leader, voter := c.leader(), c.follower()
	term := leader.Status().Term + 100
	restart := func(hook failpoint.Hook) {
		c.crash(voter.id)
		c.start(voter.id, func(cfg *Config) { cfg.Failpoint = hook })
		testenv.Eventually(t, "the voter is confirmed", voter.Self.Confirmed)
	}
	granted := func(candidate string, term, lastLogTerm uint64) bool {
		ask := raft.RequestVoteRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, Addr: []byte(candidate + "=elsewhere")},
			Term:      term, LastLogIndex: 1, LastLogTerm: lastLogTerm, LeadershipTransfer: true,
		}
		var answer raft.RequestVoteResponse
		must(t, leader.rawTransport(t).RequestVote(raft.ServerID(voter.id), raft.ServerAddress(voter.addr), &ask, &answer))
		return answer.Granted
	}
	// A leader whose main loop is blocked still confirms the voter and claims to lead, so no election interferes.
	stalling.Store(true)
	go func() { _, _ = leader.Propose(t.Context(), []byte("2")) }()
	<-stalled

	var crashing atomic.Bool
	var writes atomic.Int32
	restart(func(p failpoint.Point) error {
		if crashing.Load() && strings.HasPrefix(p.Key, "LastVote") && writes.Add(1) > 1 {
			return errors.New("the node crashes in the second write of a vote")
		}
		return nil
	})
	if !granted("first", term, term) {
		t.Fatal("the first vote was refused")
	}
	crashing.Store(true)
	if granted("second", term+1, term) {
		t.Fatal("a vote that was not stored was granted")
	}
	restart(nil)
	if granted("first", term+1, 1) {
		t.Error("a candidate with an older log has received a vote")
	}
}

// TestOldSuffixIsNotCommitted gives a follower an uncommitted entry from a former leader. The new leader's
// commit index reaches that index before the replacement entry arrives. The follower must not apply the old
// entry.
func TestOldSuffixIsNotCommitted(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	propose(t, c.leader(), "1")
	follower := c.follower()
	c.sameTapes(1)
	transport := c.leader().rawTransport(t)
	for _, n := range c.nodes {
		if n != follower {
			c.crash(n.id)
		}
	}
	last, term := follower.raft.LastIndex(), follower.raft.CurrentTerm()+10
	send := func(args *raft.AppendEntriesRequest) {
		args.RPCHeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("n9"), Addr: []byte("n9=elsewhere")}
		var resp raft.AppendEntriesResponse
		if err := transport.AppendEntries(raft.ServerID(follower.id), raft.ServerAddress(follower.addr), args, &resp); err != nil || !resp.Success {
			t.Fatalf("%+v, %v", resp, err)
		}
	}
	var prev raft.Log
	must(t, follower.storage.Log.GetLog(last, &prev))
	old := raft.Log{Index: last + 1, Term: term, Type: raft.LogNoop}
	send(&raft.AppendEntriesRequest{Term: term, PrevLogEntry: last, PrevLogTerm: prev.Term, Entries: []*raft.Log{&old}})
	send(&raft.AppendEntriesRequest{Term: term + 1, PrevLogEntry: last, PrevLogTerm: prev.Term, LeaderCommitIndex: last + 1})
	if now := follower.raft.CommitIndex(); now > last {
		t.Errorf("entry %d counts as committed, the leader has shown %d", now, last)
	}
}
