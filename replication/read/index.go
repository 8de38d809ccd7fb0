// Package read decides when the state of this node may be read: after the node has applied the log up to a read
// index from the leader (index.go, rounds.go), or when no leader can be found (survivor.go).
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

	Confirmed func() bool  // reports whether this node may vote
	Refusal   func() error // returns an error while this node must not serve reads, such as after its removal

	Tasks *task.Group
}

// Index makes reads linearizable. It is safe for concurrent use.
type Index struct {
	cfg        Config
	asFollower rounds
	asLeader   rounds
	recovered  chan struct{}
}

// NewIndex returns an Index.
func NewIndex(cfg Config) *Index {
	x := &Index{cfg: cfg, recovered: make(chan struct{})}
	x.asFollower.run, x.asLeader.run = x.askLeader, x.confirmLeadership
	return x
}

// Wait returns once this node has applied everything that was committed when it was
// called. After an error, the read must not be answered.
func (x *Index) Wait(ctx context.Context) error {
	for {
		if err := x.cfg.Refusal(); err != nil {
			return err
		}
		rounds := &x.asFollower
		if x.cfg.Leadership.Leads() {
			rounds = &x.asLeader
		}
		at, err := rounds.do(ctx)
		if err == nil {
			err = x.cfg.Applied.Wait(ctx, at.Index)
		}
		if err == nil {
			return nil
		}
		if ctx.Err() != nil || x.cfg.Tasks.Err() != nil {
			return fault.New(fault.NoLeader, "no leader confirmed the read in time")
		}
		x.cfg.Leadership.WaitChange(ctx)
	}
}

// RefreshCommit makes a follower ask the leader what is committed. It does not block.
func (x *Index) RefreshCommit() {
	if _, follows := x.cfg.Leadership.Remote(); follows {
		x.asFollower.request()
	}
}

// Recovered returns a channel that is closed once this node has applied every entry that was committed when the
// node started. Until then, writes that the node acknowledged before its restart may be missing from its state.
func (x *Index) Recovered() <-chan struct{} { return x.recovered }

// Recover waits until this node has obtained a read index and applied the log up to that index. It then closes the
// channel that Recovered returns.
func (x *Index) Recover() {
	for x.cfg.Tasks.Err() == nil {
		if x.Wait(x.cfg.Tasks) == nil {
			close(x.recovered)
			return
		}
		x.cfg.Leadership.WaitChange(x.cfg.Tasks)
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
	term, ok := x.cfg.Leadership.Leading()
	if !ok {
		return nil, consensus.ErrNotLeader
	}
	at := session.Position{Index: x.cfg.Raft.CommitIndex(), Term: term}
	if !isAtMost(theirTerm, term) || !x.isMajorityWith(from) || !x.leadsIn(term) {
		var err error
		if at, err = x.asLeader.do(ctx); err != nil {
			return nil, err
		}
	}
	b := binary.AppendUvarint(nil, term)
	b = binary.AppendUvarint(b, at.Index)
	return binary.AppendUvarint(b, at.Term), nil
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
	term, ok := x.cfg.Leadership.Leading()
	if !ok {
		return session.Position{}, consensus.ErrNotLeader
	}
	at := session.Position{Index: x.cfg.Raft.CommitIndex(), Term: term}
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
