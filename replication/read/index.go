// Package read decides when the state of this node may be read: after the node has applied the log up to a read
// index from the leader (index.go, rounds.go), or when no leader can be found (survivor.go). It also measures how
// far the node may be behind (freshness.go).
//
// Raft's VerifyLeader accepts answers to messages that were sent before it was called, so a leader that was paused
// and replaced in the meantime could pass that check with old answers. Instead, a leader that has applied an entry
// of its term notes the commit index and then asks every voter for its term. If a majority has no newer term, no
// newer leader had committed anything when the read began, because voters store a new term before they vote.
// Waiting reads share the next round of this check, and never join a round that has already started.
//
// A follower includes its own term when it requests a read index. That term counts as the follower's answer in the
// leader's check, because the follower's reads began before it sent the request. With three voters, the leader can
// therefore answer a follower without asking any other node.
package read

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/consensus"
	"github.com/kissvdb/kissvdb/replication/election"
	"github.com/kissvdb/kissvdb/replication/machine"
	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/session"
)

// Config holds the settings and dependencies of an Index.
type Config struct {
	ID         string
	Raft       *consensus.Raft
	Roster     *consensus.Roster
	Leadership *consensus.Leadership
	Applied    *machine.Watermark
	Port       *peer.Port
	Timeout    time.Duration // the timeout of one read index round on a local network

	StaleAfter time.Duration        // the Age above which the node is stale
	Steady     func() time.Duration // a monotonic clock that keeps running while the machine is suspended
	// Settle is called on the leader before it chooses a read index. It may commit entries that are overdue.
	Settle func(context.Context)

	Confirmed func() bool  // reports whether this node may vote
	Refusal   func() error // returns an error while this node must not serve reads, such as after its removal

	Tasks *task.Group
}

// Index makes reads linearizable. It is safe for concurrent use.
type Index struct {
	cfg        Config
	asFollower rounds
	asLeader   rounds
	freshness  freshness
	recovered  chan struct{}
}

// NewIndex returns an Index.
func NewIndex(cfg Config) *Index {
	x := &Index{cfg: cfg, freshness: freshness{steady: cfg.Steady}, recovered: make(chan struct{})}
	x.asFollower.run, x.asLeader.run = x.askLeader, x.confirmLeadership
	return x
}

// Wait returns once this node has applied everything that was committed when it was
// called. After an error, the read must not be answered.
func (x *Index) Wait(ctx context.Context) error {
	p, err := x.fetch(ctx)
	if err != nil {
		return err
	}
	if x.cfg.Applied.Wait(ctx, p.index) != nil {
		return errUnconfirmed()
	}
	x.freshness.confirm(p.asked)
	return nil
}

// fetch obtains a read index. It retries until ctx ends or this node refuses reads.
func (x *Index) fetch(ctx context.Context) (probe, error) {
	for {
		if err := x.cfg.Refusal(); err != nil {
			return probe{}, err
		}
		rounds := &x.asFollower
		if x.cfg.Leadership.Leads() {
			rounds = &x.asLeader
		}
		asked := x.freshness.now()
		at, err := rounds.do(ctx)
		if err == nil {
			return probe{index: at.Index, asked: asked}, nil
		}
		if ctx.Err() != nil || x.cfg.Tasks.Err() != nil {
			return probe{}, errUnconfirmed()
		}
		x.cfg.Leadership.WaitChange(ctx)
	}
}

func errUnconfirmed() error { return fault.New(fault.NoLeader, "no leader confirmed the read in time") }

// RefreshCommit makes a follower ask the leader what is committed. It does not block.
func (x *Index) RefreshCommit() {
	if _, follows := x.cfg.Leadership.Remote(); follows {
		x.asFollower.request()
	}
}

// askLeader fetches a read index from the leader. Many readers share the call, so it does not use the
// context of any of them.
func (x *Index) askLeader() (session.Position, error) {
	ctx, cancel := x.cfg.Port.WithTimeout(x.cfg.Tasks, x.cfg.Timeout, peer.NestedTrips)
	defer cancel()
	leader, ok := x.cfg.Leadership.Remote()
	if !ok {
		return session.Position{}, consensus.ErrNotLeader
	}
	ctx, stop := x.cfg.Leadership.While(ctx, leader)
	defer stop()
	term, _ := x.ServeTerm(ctx, leader.ID, nil) // The term is omitted if this node may not vote.
	reply, err := x.cfg.Port.Call(ctx, leader.Address, leader.ID, peer.Control, peer.MethodReadIndex, term)
	if err != nil {
		return session.Position{}, err
	}
	c := consensus.Commit{Leader: leader}
	if _, err := session.TakeUvarints(reply, &c.Term, &c.At.Index, &c.At.Term); err != nil {
		return session.Position{}, err
	}
	x.cfg.Raft.LearnCommit(c)
	return c.At, nil
}

// ServeIndex serves peer.MethodReadIndex. It replies with the leader's term, and with the index and term of
// the entry that the follower must apply before it reads.
func (x *Index) ServeIndex(ctx context.Context, from string, theirTerm []byte) ([]byte, error) {
	at, err := x.committed(ctx)
	if err != nil {
		return nil, err
	}
	term := at.Term
	if !isAtMost(theirTerm, term) || !x.isMajorityWith(from) || !x.leadsIn(term) {
		if at, err = x.asLeader.do(ctx); err != nil {
			return nil, err
		}
	}
	b := binary.AppendUvarint(nil, term)
	b = binary.AppendUvarint(b, at.Index)
	return binary.AppendUvarint(b, at.Term), nil
}

// committed returns the commit index and the term of this leader.
func (x *Index) committed(ctx context.Context) (session.Position, error) {
	term, ok := x.cfg.Leadership.Leading()
	if !ok {
		return session.Position{}, consensus.ErrNotLeader
	}
	x.cfg.Settle(ctx)
	return session.Position{Index: x.cfg.Raft.CommitIndex(), Term: term}, nil
}

// isMajorityWith reports whether this node and the node with id other together form a majority of the
// voters.
func (x *Index) isMajorityWith(other string) bool {
	all, votes := x.cfg.Roster.Voters(), 0
	for _, v := range all {
		if v.ID == x.cfg.ID || v.ID == other {
			votes++
		}
	}
	return votes >= election.Majority(len(all))
}

// leadsIn reports whether this node still leads in term.
func (x *Index) leadsIn(term uint64) bool {
	now, ok := x.cfg.Leadership.Leading()
	return ok && now == term
}

// confirmLeadership checks with a majority that this node is still the leader. It returns the commit index from
// before the check, which serves as the read index. The leader's applied index could be too low for that purpose,
// because a follower may already have applied later entries and shown them to clients.
func (x *Index) confirmLeadership() (session.Position, error) {
	ctx, cancel := x.cfg.Port.WithTimeout(x.cfg.Tasks, x.cfg.Timeout, peer.NestedTrips)
	defer cancel()
	at, err := x.committed(ctx)
	if err != nil {
		return session.Position{}, err
	}
	term := at.Term
	voters := x.cfg.Roster.Voters()
	need := election.Majority(len(voters))
	answers := make(chan bool, len(voters))
	for _, v := range voters {
		if v.ID == x.cfg.ID {
			answers <- true
			continue
		}
		x.cfg.Tasks.Go(func() { answers <- x.hasNoNewerTerm(ctx, v, term) })
	}
	yes := 0
	for range voters {
		if <-answers {
			yes++
		}
		if yes == need {
			break
		}
	}
	if yes < need || !x.leadsIn(term) {
		return session.Position{}, consensus.ErrNotLeader
	}
	return at, nil
}

// hasNoNewerTerm reports whether voter v answers with a term no greater than term. Every call sends a new
// request, so the answer cannot predate the call.
func (x *Index) hasNoNewerTerm(ctx context.Context, v peer.Member, term uint64) bool {
	reply, err := x.cfg.Port.Call(ctx, v.Address, v.ID, peer.Control, peer.MethodTerm, nil)
	return err == nil && isAtMost(reply, term)
}

// isAtMost reports whether answer, a reply of ServeTerm, holds a term no greater than term.
func isAtMost(answer []byte, term uint64) bool {
	theirs, _, err := session.TakeUvarint(answer)
	return err == nil && theirs <= term
}

// ServeTerm serves peer.MethodTerm. It replies with this node's term, or fails if the node may not vote.
func (x *Index) ServeTerm(context.Context, string, []byte) ([]byte, error) {
	if !x.cfg.Confirmed() {
		return nil, consensus.ErrNotConfirmed
	}
	return binary.AppendUvarint(nil, x.cfg.Raft.CurrentTerm()), nil
}
