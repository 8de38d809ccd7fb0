package consensus

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/session"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// A follower learns that an entry is committed with the next AppendEntries. raft sends one with
// the next entry, or after Timeouts.CommitRepeat, which is long because each wakes several threads
// on two nodes. Two things are faster:
//
//   - The leader's replies to a forwarded write and to a read index carry a commit too. So the
//     follower injects an AppendEntries without entries into its own raft, as the leader could
//     have sent it at that moment.
//   - If no other entry follows, the leader sends such a message itself.
//
// raft checks them like any other.

// Commit is a leader's statement that an entry is committed.
type Commit struct {
	Leader peer.Member
	Term   uint64 // in which it led when it said so
	At     session.Position
}

// message returns the AppendEntries that the leader could have sent.
func (c Commit) message() *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{
			ProtocolVersion: raft.ProtocolVersionMax,
			ID:              []byte(c.Leader.ID),
			Addr:            []byte(c.Leader.Address),
		},
		Term:              c.Term,
		PrevLogEntry:      c.At.Index,
		PrevLogTerm:       c.At.Term,
		LeaderCommitIndex: c.At.Index,
	}
}

// LearnCommit makes a follower apply an entry as soon as it is in its log. It does not block.
func (r *Raft) LearnCommit(c Commit) { r.commits.note(c) }

// AssumeCommitted makes a node without a leader apply its log up to an entry, which the caller
// must be able to prove committed. It has no effect if raft is busy.
func (r *Raft) AssumeCommitted(at session.Position) {
	r.injectSoon(Commit{Term: r.CurrentTerm(), At: at}.message())
}

// ResendCommit makes a leader announce the commit index again to a member that may have restarted.
func (r *Raft) ResendCommit(id string) { r.transport.followers.resetNotified(raft.ServerID(id)) }

// commits delivers commits on a follower, and announces them on a leader.
type commits struct {
	core      *core
	roster    *Roster
	transport *transport
	log       *storage.Log
	tasks     *task.Group
	interval  time.Duration

	newest  atomic.Pointer[Commit]
	updated task.Signal
}

// note keeps the newest commit for deliver.
func (s *commits) note(c Commit) {
	for {
		old := s.newest.Load()
		if old != nil && old.Term >= c.Term && old.At.Index >= c.At.Index {
			return
		}
		if s.newest.CompareAndSwap(old, &c) {
			break
		}
	}
	s.updated.Notify()
}

// deliver injects the newest commit as soon as its entry is in this node's log.
func (s *commits) deliver() {
	for {
		select {
		case <-s.tasks.Done():
			return
		case <-s.updated:
		case <-s.log.Stored:
		}
		c := s.newest.Load()
		if c == nil || c.At.Index <= s.core.CommitIndex() || c.At.Index > s.log.Last() ||
			c.Term < s.core.CurrentTerm() {
			continue
		}
		s.transport.call(s.tasks, c.message(), nil)
	}
}

// announce notifies members that entries which they have stored are committed, unless a further
// entry does so in time. After a pause in the writes it waits only briefly, because probably none
// follows and streams on followers would lag; the wait doubles while entries keep coming.
func (s *commits) announce() {
	for {
		select {
		case <-s.tasks.Done():
			return
		case <-s.transport.followers.stored:
		}
		for wait, pending := s.interval/10, true; pending; wait = min(2*wait, s.interval) {
			committed := s.core.CommitIndex()
			if !task.Sleep(s.tasks, wait) {
				return
			}
			pending = s.notify(committed)
		}
	}
}

// notify sends members the commit of the entries up to committed that they have stored. It reports
// whether a member has stored later ones, which may be committed soon.
func (s *commits) notify(committed uint64) (pending bool) {
	term := s.core.CurrentTerm()
	if s.core.State() != raft.Leader {
		return false
	}
	to, pending := s.transport.followers.toNotify(term, committed)
	self := peer.Member{ID: s.core.id, Address: string(s.transport.LocalAddr())}
	for id, index := range to {
		var l raft.Log
		member, ok := s.roster.Lookup(string(id))
		if !ok || s.log.GetLog(index, &l) != nil {
			continue
		}
		c := Commit{Leader: self, Term: term, At: session.Position{Index: index, Term: l.Term}}
		s.tasks.Go(func() {
			// Pooled connections may have ended, as after a restart. If all fail, raft repeats it.
			for range maxPool + 1 {
				var resp raft.AppendEntriesResponse
				if s.transport.NetworkTransport.AppendEntries(id, member.Address, c.message(), &resp) == nil {
					return
				}
			}
		})
	}
	return pending
}
