package replication

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/election"
	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/session"
)

// leaderQuery asks a node for its view of the leadership.
type leaderQuery struct {
	Leader string `json:"leader"` // that may have ended; empty = the caller knows no leader
}

// leaderView returns this node's view, without checking whether a known leader still runs.
func (r *Replica) leaderView() election.View {
	state, term, last := r.raft.State(), r.raft.CurrentTerm(), r.lastEntry()
	_, known := r.leader()
	return election.View{
		ID: r.cfg.ID, Confirmed: r.confirmed.Load(), Term: term,
		Leads: state == raft.Leader, Standing: state == raft.Candidate,
		Leaderless: state != raft.Leader && (!known || r.failover.silent.Load() == term),
		LastIndex:  last.Index, LastTerm: last.Term,
		Stalled: r.storage.Log.PendingWrite() > stallNoticed,
	}
}

// lastEntry returns the position of the last entry in this node's log.
func (r *Replica) lastEntry() session.Position {
	var l raft.Log
	if err := r.storage.Log.GetLog(r.raft.LastIndex(), &l); err != nil {
		return r.machine.applied.position() // the log is empty after a snapshot
	}
	return session.Position{Index: l.Index, Term: l.Term}
}

func (r *Replica) serveLeaderView(ctx context.Context, from string, q leaderQuery) (election.View, error) {
	v := r.leaderView()
	leader, known := r.leader()
	if v.Leaderless || v.Leads || !known {
		return v, nil
	}
	switch leader.ID {
	case from:
		v.Leaderless = true // the caller does not lead
	case q.Leader:
		v.Leaderless = r.leaderGone(ctx, leader)
	}
	return v, nil
}

// leaderGone checks the leader's process for another voter, and answers at once if this
// node itself finds meanwhile that nobody leads.
func (r *Replica) leaderGone(ctx context.Context, leader Member) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r.spawn(func() {
		for ctx.Err() == nil && !r.leaderView().Leaderless {
			r.waitLeaderChange(ctx)
		}
		cancel()
	})
	return r.leaderProcessEnded(ctx, leader) || r.leaderView().Leaderless
}

// processTimeout bounds the check of a leader's process. One that has ended refuses
// connections within a millisecond; one that is paused never answers.
const processTimeout = 300 * time.Millisecond

// leaderProcessEnded reports whether a leader has certainly ended: its port refuses
// connections, or a process answers there that does not lead. No answer proves nothing,
// and is left to the timers: the process may be paused, or the link broken.
func (r *Replica) leaderProcessEnded(ctx context.Context, leader Member) bool {
	ctx, cancel := context.WithTimeout(ctx, processTimeout)
	defer cancel()
	for ctx.Err() == nil {
		_, err := r.peers.Probe(ctx, leader.Address, leader.ID)
		var refused *peer.RefusedError
		switch {
		case errors.Is(err, syscall.ECONNREFUSED):
			return true
		case errors.As(err, &refused) && refused.Status == peer.StatusWrongNode:
			return true // another node has its address
		case err == nil:
			v, err := callJSON[election.View](ctx, r.peers, leader, methodLeaderView, leaderQuery{})
			if err == nil {
				return !v.Leads
			}
			var f *fault.Error
			if errors.As(err, &f) {
				return true // it is starting, or has lost its data
			}
		}
		if !sleep(ctx, 5*time.Millisecond) {
			return false
		}
	}
	return false
}

// surveyGrace is how long to wait for the remaining voters once a majority has answered,
// because their logs may be longer.
const surveyGrace = 30 * time.Millisecond

// survey asks the other voters whether they see a leader. suspect is the one that may
// have ended.
func (r *Replica) survey(suspect string) *election.Survey {
	ctx, cancel := context.WithTimeout(r.ctx, r.cfg.Timeouts.Probe)
	defer cancel()
	term := r.raft.CurrentTerm()
	answers, asked := r.ask(ctx, leaderQuery{Leader: suspect})
	s := election.NewSurvey(asked+1, term)
	var enough <-chan time.Time
	for range asked {
		if enough == nil && s.Agreed() {
			enough = time.After(surveyGrace)
		}
		select {
		case v := <-answers:
			s.Add(v)
		case <-enough:
			return s
		case <-ctx.Done():
			return s
		}
		if s.Led() {
			return s
		}
	}
	return s
}

// ask sends q to all other voters. The answer of one that fails is the zero View.
func (r *Replica) ask(ctx context.Context, q leaderQuery) (answers <-chan election.View, asked int) {
	voters := r.otherVoters()
	all := make(chan election.View, len(voters))
	for _, v := range voters {
		r.spawn(func() {
			view, err := callJSON[election.View](ctx, r.peers, v, methodLeaderView, q)
			if err != nil {
				view = election.View{}
			}
			all <- view
		})
	}
	return all, len(voters)
}
