package read

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/consensus"
	"github.com/kissvdb/kissvdb/replication/machine"
	"github.com/kissvdb/kissvdb/replication/session"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// Survivor keeps a node readable when its cluster has lost its quorum. After a restart, raft applies
// nothing until a leader reports the commit index. If no leader appears, Survivor makes raft apply the
// entries that are provably committed. The exported fields must be set before Run.
type Survivor struct {
	Raft            *consensus.Raft
	Log             *storage.Log
	Applied         *machine.Watermark
	AppliedAtStart  session.Position // a lower bound for the last entry that was applied before the restart
	Complete        func() bool      // reports whether this node has a cluster's data, and is not copying it
	ElectionTimeout time.Duration

	leaderless atomic.Bool
}

// leaderlessTicks is the number of consecutive checks without a leader after which the node counts as
// leaderless. There are four checks per election timeout.
const leaderlessTicks = 8

// Leaderless reports whether no leader was found for several seconds, and this node has applied
// everything that it can prove to be committed. Writes that other nodes have acknowledged may
// be missing.
func (s *Survivor) Leaderless() bool { return s.leaderless.Load() }

// Run watches for a leader until ctx ends.
func (s *Survivor) Run(ctx context.Context) {
	tick := time.NewTicker(s.ElectionTimeout / 4)
	defer tick.Stop()
	for ticks := 0; ; ticks++ {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if _, led := s.Raft.Leadership.Leader(); led {
			ticks = 0
		}
		s.leaderless.Store(ticks >= leaderlessTicks && s.Complete() && s.Reapply())
	}
}

// Reapply reports whether this node has applied all entries that it can prove to be committed. If it has not,
// Reapply tells raft to apply the missing entries.
func (s *Survivor) Reapply() bool { return s.applyUpTo(s.knownCommitted(session.Position{})) }

// ReapplyOffered is like Reapply, but also takes the snapshot that a leader has offered as proof. That can add the
// last entry of the log.
func (s *Survivor) ReapplyOffered() bool {
	return s.applyUpTo(s.knownCommitted(s.Raft.OfferedSnapshot()))
}

// OfferProvesMore reports whether Reapply has finished, and ReapplyOffered would apply further entries.
func (s *Survivor) OfferProvesMore() bool {
	applied := s.Applied.Index()
	withoutOffer, withOffer := s.knownCommitted(session.Position{}), s.knownCommitted(s.Raft.OfferedSnapshot())
	return withoutOffer.Index <= applied && applied < withOffer.Index
}

func (s *Survivor) applyUpTo(known session.Position) (done bool) {
	if known.Index <= s.Applied.Index() {
		return true
	}
	if known.Index > s.Raft.CommitIndex() {
		s.Raft.AssumeCommitted(known)
	}
	return false
}

// knownCommitted returns the newest log entry that is provably committed. Each of these facts is a proof:
//
//   - This node applied the entry before the last restart. A crash can lose the record of that.
//   - The log has a later entry of the same term that holds records. A leader appends records only after it has
//     applied its previous entry.
//   - The given end of a snapshot, which may be zero, is a later entry of the same term. The leader of that term wrote
//     both entries to its log, so the snapshot includes the earlier entry.
func (s *Survivor) knownCommitted(snapshot session.Position) (known session.Position) {
	var l raft.Log
	if s.AppliedAtStart.Index > 0 &&
		s.Log.GetLog(s.AppliedAtStart.Index, &l) == nil && l.Term == s.AppliedAtStart.Term {
		known = s.AppliedAtStart
	}
	var records session.Position
	for i := s.Log.Last(); i > known.Index && s.Log.GetLog(i, &l) == nil; i-- {
		if l.Type != raft.LogCommand || len(l.Data) == 0 {
			continue
		}
		at := session.Position{Index: l.Index, Term: l.Term}
		inSnapshot := at.Term == snapshot.Term && at.Index <= snapshot.Index
		if inSnapshot || at.Term == records.Term {
			return at
		}
		if l.Data[0] == session.EntryBatches {
			records = at
		}
	}
	return known
}
