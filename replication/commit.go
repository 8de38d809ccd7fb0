package replication

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/session"
)

// A follower learns that an entry is committed with the next AppendEntries. raft sends one
// with the next entry, or after a long pause. Two things are faster:
//
//   - The leader's answers to a forwarded write and to a read index say it too. So the
//     follower gives its own raft an AppendEntries without entries, as the leader could have
//     sent it at that moment.
//   - If no other entry follows, the leader sends such a message itself.
//
// raft checks them like any other.

// commitRepeat is how long raft waits at least until it repeats how far the log is committed.
// That is also a sign that the leader lives. It wakes several threads on two nodes.
const commitRepeat = 150 * time.Millisecond

// commitNotice says that the entry at a position is committed.
type commitNotice struct {
	leader  Member
	leading uint64 // the leader's term when it said so
	at      session.Position
}

// noteCommit keeps the newest notice for deliverCommits.
func (r *Replica) noteCommit(n commitNotice) {
	for {
		old := r.notice.Load()
		if old != nil && old.leading >= n.leading && old.at.Index >= n.at.Index {
			return
		}
		if r.notice.CompareAndSwap(old, &n) {
			break
		}
	}
	signal(r.noticed)
}

// deliverCommits delivers notices as soon as the entry is in this node's log.
func (r *Replica) deliverCommits() {
	for {
		select {
		case <-r.ctx.Done():
			return
		case <-r.noticed:
		case <-r.storage.Log.Stored:
		}
		n := r.notice.Load()
		if n == nil || n.at.Index <= r.raft.CommitIndex() || n.at.Index > r.storage.Log.Last() || n.leading < r.raft.CurrentTerm() {
			continue
		}
		r.tellCommit(r.ctx, *n)
	}
}

// tellCommit tells raft what is committed. The notice has no leader if none is known.
func (r *Replica) tellCommit(ctx context.Context, n commitNotice) {
	r.tellRaft(ctx, n.message())
}

// message is what the leader could have sent.
func (n *commitNotice) message() *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{
			ProtocolVersion: raft.ProtocolVersionMax,
			ID:              []byte(n.leader.ID),
			Addr:            []byte(n.leader.Address),
		},
		Term:              n.leading,
		PrevLogEntry:      n.at.Index,
		PrevLogTerm:       n.at.Term,
		LeaderCommitIndex: n.at.Index,
	}
}

// announceCommits tells members what is committed if they have stored it, and no further entry
// has told them in time.
func (r *Replica) announceCommits() {
	for {
		select {
		case <-r.ctx.Done():
			return
		case <-r.transport.followers.stored:
		}
		for untold := true; untold; {
			committed := r.raft.CommitIndex()
			if !sleep(r.ctx, r.cfg.Timeouts.CommitInterval) {
				return
			}
			untold = r.announce(committed)
		}
	}
}

// announce tells members about the entries up to committed that they have stored. It reports
// whether a member has stored later ones, which may be committed soon.
func (r *Replica) announce(committed uint64) (untold bool) {
	term := r.raft.CurrentTerm()
	if r.raft.State() != raft.Leader {
		return false
	}
	to, untold := r.transport.followers.untold(term, committed)
	for id, index := range to {
		var l raft.Log
		member, ok := r.lookup(string(id))
		if !ok || r.storage.Log.GetLog(index, &l) != nil {
			continue
		}
		n := commitNotice{
			leader:  Member{ID: r.cfg.ID, Address: string(r.trans.LocalAddr())},
			leading: term, at: session.Position{Index: index, Term: l.Term},
		}
		r.spawn(func() {
			for range maxPool + 1 { // connections may have ended, as after a restart
				if r.trans.AppendEntries(id, member.Address, n.message(), &raft.AppendEntriesResponse{}) == nil {
					return
				}
			} // raft will tell
		})
	}
	return untold
}
