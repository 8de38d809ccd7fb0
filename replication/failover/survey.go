package failover

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/election"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// Query asks a node for its view of the leadership.
type Query struct {
	// Leader is the id of the leader that the caller suspects has failed. It is empty if the caller knows
	// no leader.
	Leader string `json:"leader"`
}

// View returns this node's view of the leadership. It does not probe whether the process of the known leader is
// still running.
func (m *Monitor) View() election.View {
	state, term, last := m.cfg.Raft.State(), m.cfg.Raft.CurrentTerm(), m.cfg.Raft.LastEntry()
	_, known := m.cfg.Leadership.Leader()
	majority, _ := m.cfg.Raft.VoterRoundTrips()
	return election.View{
		ID: m.cfg.ID, Confirmed: m.cfg.Confirmed(), Term: term,
		Leads: state == raft.Leader, Standing: state == raft.Candidate,
		Leaderless: state != raft.Leader && (!known || m.silent.Load() == term),
		LastIndex:  last.Index, LastTerm: last.Term,
		Stalled: m.stalled(), Distance: election.Distance(majority),
	}
}

// A node counts as stalled if a write to its log or the applying of a batch of entries has lasted for stallThreshold,
// or if its log holds more than longReplay entries that it has not applied.
const (
	stallThreshold = 500 * time.Millisecond
	longReplay     = 1024
)

// stalled reports whether this node would be unable to serve writes if it became the leader now.
func (m *Monitor) stalled() bool {
	applying, _ := m.cfg.Machine.Busy()
	return max(m.cfg.PendingWrite(), applying) > stallThreshold ||
		m.cfg.Raft.LastIndex() > m.cfg.Machine.Applied.Index()+longReplay
}

// ServeView serves peer.MethodLeaderView.
func (m *Monitor) ServeView(ctx context.Context, from string, q Query) (election.View, error) {
	v := m.View()
	leader, known := m.cfg.Leadership.Leader()
	if v.Leaderless || v.Leads || !known {
		return v, nil
	}
	switch leader.ID {
	case from:
		v.Leaderless = true // The caller is the last known leader, but is looking for a leader itself.
	case q.Leader:
		v.Leaderless = m.leaderGone(ctx, leader)
	}
	return v, nil
}

// leaderGone probes whether the process of leader has exited. It is called when another voter suspects that leader.
// It returns true early if this node notices during the probe that there is no leader.
func (m *Monitor) leaderGone(ctx context.Context, leader peer.Member) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	m.cfg.Tasks.Go(func() {
		for ctx.Err() == nil && !m.View().Leaderless {
			m.cfg.Leadership.WaitChange(ctx)
		}
		cancel()
	})
	return ProcessEnded(ctx, m.cfg.Port, leader) || m.View().Leaderless
}

// processTimeout limits the probe of a leader's process. The port of a process that has exited refuses
// connections within a round trip, whereas a paused process never answers.
const processTimeout = 300 * time.Millisecond

// ProcessEnded reports whether the leader is certainly gone: its port refuses connections, or the process
// that answers there is not the leader. If nothing answers, it returns false and leaves the decision to the
// timeouts, because the process may be paused or the link broken.
func ProcessEnded(ctx context.Context, port *peer.Port, leader peer.Member) bool {
	ctx, cancel := context.WithTimeout(ctx, processTimeout+peer.CallTrips*port.RoundTrip(leader.ID))
	defer cancel()
	for ctx.Err() == nil {
		_, err := port.Probe(ctx, leader.Address, leader.ID)
		var refused *peer.RefusedError
		switch {
		case errors.Is(err, syscall.ECONNREFUSED):
			return true
		case errors.As(err, &refused) && refused.Status == peer.StatusWrongNode:
			return true // Another node has taken over the leader's address.
		case err == nil:
			v, err := peer.CallJSON[election.View](ctx, port, leader, peer.MethodLeaderView, Query{})
			if err == nil {
				return !v.Leads
			}
			if _, ok := errors.AsType[*fault.Error](err); ok {
				return true // The former leader is restarting, or has lost its data.
			}
		}
		if !task.Sleep(ctx, 5*time.Millisecond) {
			return false
		}
	}
	return false
}

// surveyGrace is how long to wait for the remaining voters once a majority has answered, because one of the
// remaining voters may have a longer log and thus be a better candidate.
const surveyGrace = 30 * time.Millisecond

// survey asks the other voters whether they see a leader. suspect is the id of the leader that may have
// failed.
func (m *Monitor) survey(suspect string) *election.Survey {
	ctx, cancel := m.cfg.Port.WithTimeout(m.cfg.Tasks, m.cfg.Timeouts.Probe, peer.NestedTrips)
	defer cancel()
	term := m.cfg.Raft.CurrentTerm()
	others := m.cfg.Roster.OtherVoters()
	answers := m.cfg.ask(ctx, others, Query{Leader: suspect})
	s := election.NewSurvey(len(others)+1, term)
	var enough <-chan time.Time
	for range others {
		if enough == nil && s.Agreed() {
			majority, _ := m.cfg.Raft.VoterRoundTrips()
			enough = time.After(surveyGrace + majority/2)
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

// ask sends q to voters concurrently, and delivers one View per voter. A failed call yields the zero View.
func (c *Config) ask(ctx context.Context, voters []peer.Member, q Query) <-chan election.View {
	all := make(chan election.View, len(voters))
	for _, v := range voters {
		c.Tasks.Go(func() {
			view, err := peer.CallJSON[election.View](ctx, c.Port, v, peer.MethodLeaderView, q)
			if err != nil {
				view = election.View{}
			}
			all <- view
		})
	}
	return all
}
