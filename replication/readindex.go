package replication

import (
	"context"
	"encoding/binary"
	"sync"

	"github.com/kissvdb/kissvdb/replication/election"
	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/session"
)

// The read index. raft's VerifyLeader accepts answers to messages that were sent before
// it was called, which is wrong if processes pause. Instead, a leader that has applied an
// entry of its term notes the commit index and then asks every voter for its term. If a
// majority knows no newer one, no newer leader had committed anything when the read
// began, because voters store a new term before they vote. Waiting reads share the next
// round, and never join one that has started.
//
// A follower sends its own term with its question. That is as good as an answer for its own
// reads, which began before. So among three voters, the leader need not ask anybody for them.

// ReadIndex returns once this node has applied everything that was committed when it was
// called. After an error, the read must not be answered.
func (r *Replica) ReadIndex(ctx context.Context) error {
	for {
		if err := r.Removed(); err != nil {
			return err
		}
		rounds := &r.askRounds
		if _, ok := r.leading(); ok {
			rounds = &r.confirmRounds
		}
		at, err := rounds.do(ctx)
		if err == nil {
			err = r.machine.applied.wait(ctx, at.Index)
		}
		if err == nil {
			return nil
		}
		if ctx.Err() != nil || r.ctx.Err() != nil {
			return noLeader("no leader confirmed the read in time")
		}
		r.waitLeaderChange(ctx)
	}
}

// Recovered is closed once this node has applied everything that was committed when it
// started. Until then, writes that it acknowledged earlier may be missing.
func (r *Replica) Recovered() <-chan struct{} { return r.recovered }

func (r *Replica) catchUp() {
	for r.ctx.Err() == nil {
		if r.ReadIndex(r.ctx) == nil {
			close(r.recovered)
			return
		}
		r.waitLeaderChange(r.ctx)
	}
}

// askReadIndex is one round on a follower. It does not depend on the context of any
// single reader.
func (r *Replica) askReadIndex() (session.Position, error) {
	ctx, cancel := context.WithTimeout(r.ctx, r.cfg.Timeouts.Probe)
	defer cancel()
	leader, ok := r.leader()
	if !ok || leader.ID == r.cfg.ID {
		return session.Position{}, errNotLeader
	}
	ctx, stop := r.whileLeads(ctx, leader)
	defer stop()
	term, _ := r.serveTerm(ctx, leader.ID, nil) // none if this node may not vote
	reply, err := r.peers.Call(ctx, leader.Address, leader.ID, peer.Control, methodReadIndex, term)
	if err != nil {
		return session.Position{}, err
	}
	n := commitNotice{leader: leader}
	if _, err := session.TakeUvarints(reply, &n.leading, &n.at.Index, &n.at.Term); err != nil {
		return session.Position{}, err
	}
	r.noteCommit(n)
	return n.at, nil
}

// serveReadIndex answers with the leader's term and the index and term to wait for.
func (r *Replica) serveReadIndex(ctx context.Context, from string, theirTerm []byte) ([]byte, error) {
	term, ok := r.leading()
	if !ok {
		return nil, errNotLeader
	}
	at := session.Position{Index: r.raft.CommitIndex(), Term: term}
	if !isAtMost(theirTerm, term) || !r.isMajorityWith(from) || !r.leadsIn(term) {
		var err error
		if at, err = r.confirmRounds.do(ctx); err != nil {
			return nil, err
		}
	}
	b := binary.AppendUvarint(nil, term)
	b = binary.AppendUvarint(b, at.Index)
	return binary.AppendUvarint(b, at.Term), nil
}

// isMajorityWith reports whether this node and another are a majority of the voters.
func (r *Replica) isMajorityWith(other string) bool {
	all, votes := r.voters(), 0
	for _, v := range all {
		if v.ID == r.cfg.ID || v.ID == other {
			votes++
		}
	}
	return votes >= election.Majority(len(all))
}

// leadsIn reports whether this node still leads in term.
func (r *Replica) leadsIn(term uint64) bool {
	now, ok := r.leading()
	return ok && now == term
}

// confirmLeadership is one round on the leader. It returns what was committed when the
// round began, not what was applied: a follower may already have applied more.
func (r *Replica) confirmLeadership() (session.Position, error) {
	ctx, cancel := context.WithTimeout(r.ctx, r.cfg.Timeouts.Probe)
	defer cancel()
	term, ok := r.leading()
	if !ok {
		return session.Position{}, errNotLeader
	}
	at := session.Position{Index: r.raft.CommitIndex(), Term: term}
	voters := r.voters()
	need := election.Majority(len(voters))
	answers := make(chan bool, len(voters))
	for _, v := range voters {
		if v.ID == r.cfg.ID {
			answers <- true
			continue
		}
		r.spawn(func() { answers <- r.knowsNoNewerTerm(ctx, v, term) })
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
	if yes < need || !r.leadsIn(term) {
		return session.Position{}, errNotLeader
	}
	return at, nil
}

// knowsNoNewerTerm asks a voter for its term. Every call is a message of its own, so the
// answer is never older than the question.
func (r *Replica) knowsNoNewerTerm(ctx context.Context, v Member, term uint64) bool {
	reply, err := r.peers.Call(ctx, v.Address, v.ID, peer.Control, methodTerm, nil)
	return err == nil && isAtMost(reply, term)
}

// isAtMost reports whether an answer of serveTerm has no newer term than this one.
func isAtMost(answer []byte, term uint64) bool {
	theirs, _, err := session.TakeUvarint(answer)
	return err == nil && theirs <= term
}

// serveTerm answers with this node's term, if the node may vote.
func (r *Replica) serveTerm(context.Context, string, []byte) ([]byte, error) {
	if !r.confirmed.Load() {
		return nil, errNotConfirmed
	}
	return binary.AppendUvarint(nil, r.raft.CurrentTerm()), nil
}

// rounds lets many callers share one run of a function. Callers that arrive during a run
// wait for the next.
type rounds struct {
	run func() (session.Position, error)

	mu      sync.Mutex
	running bool
	next    *round
}

type round struct {
	done chan struct{}
	at   session.Position
	err  error
}

func (s *rounds) do(ctx context.Context) (session.Position, error) {
	s.mu.Lock()
	if s.next == nil {
		s.next = &round{done: make(chan struct{})}
	}
	mine, first := s.next, !s.running
	s.running = true
	s.mu.Unlock()
	if first && s.step() { // its own round needs no other goroutine
		go func() {
			for s.step() {
			}
		}()
	}
	select {
	case <-mine.done:
		return mine.at, mine.err
	case <-ctx.Done():
		return session.Position{}, context.Cause(ctx)
	}
}

// step runs the next round, and reports whether somebody waits for another.
func (s *rounds) step() (more bool) {
	s.mu.Lock()
	r := s.next
	s.next = nil
	s.mu.Unlock()
	r.at, r.err = s.run()
	close(r.done)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running = s.next != nil
	return s.running
}
