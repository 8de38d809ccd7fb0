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

// A follower normally learns that an entry is committed from the next AppendEntries message. Raft sends that
// message with the next entry, or after Timeouts.CommitRepeat, which is long because every message wakes several
// threads on two nodes. This file adds two faster ways for a follower to learn the commit index.
//
// First, the leader's replies to forwarded writes and read index requests name a committed entry. The
// follower then injects an empty AppendEntries into its own raft, just as the leader could have sent it at
// that moment.
//
// Second, if no further entry follows soon, the leader itself sends an empty AppendEntries.
//
// Raft validates these messages like any other.

// Commit is a leader's statement that an entry is committed.
type Commit struct {
	Leader peer.Member
	Term   uint64 // the leader's term when it made the statement
	At     session.Position
}

// message returns an empty AppendEntries request from c.Leader that commits the log up to c.At.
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

// LearnCommit tells a follower that the entry c.At is committed, so that it applies the entry as soon as
// the entry is in its log. It does not block.
func (r *Raft) LearnCommit(c Commit) { r.commits.note(c) }

// AssumeCommitted makes a follower apply its log up to the given position. The caller must have proof that this
// position is committed. The call has no effect if raft's main loop stays busy for injectTimeout.
func (r *Raft) AssumeCommitted(at session.Position) {
	term := r.CurrentTerm()
	leader, _ := r.Leadership.Leader() // Raft takes the sender of the message for the leader.
	r.injectSoon(Commit{Leader: leader, Term: term, At: at}.message())
}

// ResendCommit makes the leader send the commit index again to the member with the given id. Raft does not persist
// the commit index, so a member that has restarted no longer knows it.
func (r *Raft) ResendCommit(id string) { r.transport.followers.resetNotified(raft.ServerID(id)) }

// ChangesMembers reports whether the log may hold a configuration that is not committed yet.
func (r *Raft) ChangesMembers() bool {
	for index := r.LastIndex(); index > r.CommitIndex(); index-- {
		if e := r.readEntry(index); e == nil || e.Type == raft.LogConfiguration {
			return true
		}
	}
	return false
}

// commits propagates the commit index sooner than raft would. On a follower it passes known commits to
// raft, and on the leader it announces commits to the followers.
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

// note stores c and wakes the deliver goroutine, unless a commit that is at least as new is already stored.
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

// deliver passes the commit in s.newest to the local raft instance, as an empty AppendEntries message, as soon as
// the committed entry is in this node's log. It runs until s.tasks is canceled.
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

// announce runs on the leader and tells members that the entries they have stored are committed. It waits before it
// sends a separate message, because the message with the next entry would carry the commit index anyway. After an
// idle period the wait is short: another entry is unlikely, and a long wait would delay the event streams on
// followers. The wait doubles while entries keep coming.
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

// notify tells each member that the entries it has stored, up to index committed, are committed. It reports
// whether any member has also stored later entries, which may be committed soon.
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
			// After an error, raft sends the commit index later.
			_ = pastDeadConnections(func() error {
				return s.transport.NetworkTransport.AppendEntries(id, member.Address, c.message(), &raft.AppendEntriesResponse{})
			})
		})
	}
	return pending
}
