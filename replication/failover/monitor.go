// Package failover replaces a leader that has failed (monitor.go, survey.go), or that wants to give up its
// leadership, cannot apply entries (handover.go, inquiry.go) or cannot be called (callers.go).
//
// An election stops all writers for a moment, so a brief disk stall should not cause an election. Raft's own
// timeouts are therefore long, and each node instead looks for one of these signs that there is no leader:
//
//   - The connection to the leader has ended, and the leader's port refuses new connections.
//   - The leader sends nothing, and does not even answer a ping, which needs no disk access.
//   - The leader has sent no raft message for the election timeout.
//   - No leader is known, for example because this node has just started.
//
// The node then asks the other voters whether they see a leader. Only if a majority sees no leader either does a
// node stand for election, so a single broken link or slow disk causes no election. The node with the longest log
// stands first (package election), and the other nodes delay their own candidacy.
package failover

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/consensus"
	"github.com/kissvdb/kissvdb/replication/election"
	"github.com/kissvdb/kissvdb/replication/machine"
	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/session"
)

// Config holds the settings and dependencies that Monitor and Handover share.
type Config struct {
	ID         string
	Raft       *consensus.Raft
	Roster     *consensus.Roster
	Leadership *consensus.Leadership
	Machine    *machine.Machine
	Port       *peer.Port
	Timeouts   consensus.Timeouts

	Confirmed    func() bool          // reports whether this node may take part in elections
	PendingWrite func() time.Duration // returns how long a log write has been waiting for the disk
	// Progress asks another member for its status.
	Progress func(context.Context, peer.Member) (Progress, error)

	Tasks  *task.Group
	Logger *slog.Logger
}

const (
	// leaderSilenceTimeout is how long the leader may give no sign of life. Its measured latency is added
	// to this time.
	leaderSilenceTimeout = 300 * time.Millisecond
	// watchPeriod is the interval between checks for a sign of life from the leader.
	watchPeriod = 50 * time.Millisecond
	// turnTime is the pause, on a local network, before this node polls the other voters again while it waits for a
	// better candidate to start an election. This node waits two such pauses for each better candidate.
	turnTime = 20 * time.Millisecond
	// electionTrips is the number of round trips that an election needs: a vote request on a new
	// connection, and the winner's first message.
	electionTrips = peer.CallTrips + 2
)

// Monitor watches the leader, and makes this node stand for election when a majority finds that the leader has
// failed. The Monitor decides only when an election begins and leaves the voting to raft, so a wrong decision can
// cause a delay but cannot violate safety. Its methods are safe for concurrent use.
type Monitor struct {
	cfg      *Config
	handover *Handover

	silent    atomic.Uint64 // the term whose leader has gone silent, or 0
	pinging   atomic.Bool   // whether a ping to the leader is in flight
	answered  atomic.Uint64 // the term whose leader has answered since the last check
	suspected task.Signal   // notified when the leader's process may have exited
	eligible  task.Signal   // notified when this node becomes eligible for election
}

// NewMonitor returns a Monitor, which does nothing until Run.
func NewMonitor(cfg *Config, handover *Handover) *Monitor {
	return &Monitor{cfg: cfg, handover: handover, suspected: task.NewSignal(), eligible: task.NewSignal()}
}

// ConnectionEnded must be called whenever a connection with the given node ends. It does not block.
func (m *Monitor) ConnectionEnded(node string) {
	if !m.cfg.Raft.Started() {
		return
	}
	if leader, ok := m.cfg.Leadership.Leader(); ok && leader.ID == node {
		m.suspected.Notify()
	}
}

// Confirmed must be called when Config.Confirmed has become true. It does not block.
func (m *Monitor) Confirmed() { m.eligible.Notify() }

// Run watches the leader until Config.Tasks ends.
func (m *Monitor) Run() {
	voteRequests, stop := m.cfg.Raft.VoteRequests()
	defer stop()
	period := min(watchPeriod, m.cfg.Timeouts.Heartbeat/20)
	watch := election.Watch{
		Messages: int(m.cfg.Timeouts.Heartbeat / period),
		Signs:    int(min(leaderSilenceTimeout, m.cfg.Timeouts.Heartbeat) / period),
	}
	tick := time.NewTicker(period)
	defer tick.Stop()

	backoff := election.Backoff{Longest: m.cfg.Timeouts.Heartbeat}
	suspected := false // whether the leader's process may have exited
	var heard uint64   // the number of messages from leaders at the last check
	for {
		select {
		case <-m.cfg.Tasks.Done():
			return
		case <-m.suspected:
			suspected = true
		case <-m.eligible:
			backoff.Reset(m.cfg.Raft.CurrentTerm())
		case request := <-voteRequests:
			if !m.cfg.Raft.HasOlderLog(request) {
				continue
			}
			suspected = true // Raft refuses a candidate with an older log, so this node should campaign instead.
			backoff.Reset(m.cfg.Raft.CurrentTerm())
		case <-tick.C:
			heard = m.watchSilence(&watch, heard)
		}
		// A deaf node would only have to hand over again. If no other voter can win, raft's own timer elects it.
		if m.CanStand() && !m.handover.deaf() {
			suspected = m.checkLeader(&backoff, suspected)
		}
	}
}

// watchSilence checks for signs of life from the leader, and pings the leader if necessary. It returns the number of
// messages from leaders, which the caller passes to the next call as "heard".
func (m *Monitor) watchSilence(watch *election.Watch, heard uint64) uint64 {
	messages, term := m.cfg.Raft.LeaderMessages(), m.cfg.Raft.CurrentTerm()
	leader, known := m.cfg.Leadership.Remote()
	if !known {
		return messages
	}
	watch.Check(term, messages != heard, m.answered.Swap(0) == term)
	silent := uint64(0)
	if watch.Silent() {
		silent = term
	}
	m.silent.Store(silent)
	if watch.Ask() && m.CanStand() && m.pinging.CompareAndSwap(false, true) {
		watch.Asked()
		m.cfg.Tasks.Go(func() {
			defer m.pinging.Store(false)
			if m.ping(leader) {
				m.answered.Store(term)
			}
		})
	}
	return messages
}

// ping reports whether leader answers in time.
func (m *Monitor) ping(leader peer.Member) bool {
	ctx, cancel := m.cfg.Port.WithTimeout(m.cfg.Tasks, m.cfg.Timeouts.Probe, peer.CallTrips)
	defer cancel()
	ctx, stop := m.cfg.Leadership.While(ctx, leader)
	defer stop()
	return isAnswer(m.cfg.ping(ctx, leader))
}

// ping makes a call to member whose handler does not access the disk. A member that may not vote replies with an
// error. The leader is called only if the connection for forwarded writes is open too.
func (c *Config) ping(ctx context.Context, member peer.Member) error {
	if leader, _ := c.Leadership.Leader(); leader.ID == member.ID {
		if err := c.Port.Connect(ctx, member.Address, member.ID, peer.Bulk); err != nil {
			return err
		}
	}
	_, err := c.Port.Call(ctx, member.Address, member.ID, peer.Control, peer.MethodTerm, nil)
	return err
}

// isAnswer reports whether the result of a call has come from the peer.
func isAnswer(err error) bool {
	var refused *fault.Error
	return err == nil || errors.As(err, &refused)
}

// CanStand reports whether this node could become the leader.
func (m *Monitor) CanStand() bool {
	return m.cfg.Confirmed() && m.cfg.Raft.State() != raft.Leader && m.cfg.Roster.IsVoter(m.cfg.ID)
}

// checkLeader starts an election if the leader has failed. If suspected is true, it also probes whether the
// leader's process has exited. It reports whether the leader is still suspected afterwards.
func (m *Monitor) checkLeader(backoff *election.Backoff, suspected bool) (stillSuspected bool) {
	mine := m.View()
	leader, known := m.cfg.Leadership.Leader()
	if known && !mine.Leaderless {
		mine.Leaderless = suspected && ProcessEnded(m.cfg.Tasks, m.cfg.Port, leader)
	}
	if !mine.Leaderless {
		backoff.Reset(mine.Term)
		return false
	}
	_, farthest := m.cfg.Raft.VoterRoundTrips()
	backoff.Transit = electionTrips * farthest
	if backoff.Due(time.Now(), mine.Term) {
		if mine.Standing { // Candidates that have split the vote would otherwise try again at the same moment.
			task.Sleep(m.cfg.Tasks, rand.N(election.FirstPause+backoff.Transit/2))
		}
		m.replaceLeader(mine.Term, leader.ID)
		backoff.Started(time.Now())
	}
	return known
}

// replaceLeader starts an election if a majority sees no leader and no better candidate starts one first.
// suspect is the id of the failed leader, if any, and failedTerm is the term in which the failure was
// noticed.
func (m *Monitor) replaceLeader(failedTerm uint64, suspect string) {
	var turn int
	var term uint64
	relays := true // false once an attempt to relay entries has failed
	for waited := 0; ; waited++ {
		s := m.survey(suspect)
		if !s.Agreed() {
			return
		}
		// Use a fresh view of this node, because more entries may have arrived. With a stale view, two nodes could
		// each regard the other as the better candidate, and both would wait.
		mine := m.View()
		if other, ok := s.Substitute(mine); ok && relays {
			// This node would win, but could not serve as the leader. The other voter can win once it has the same log.
			if relays = m.relay(other); relays {
				waited = -1
				continue
			}
		}
		if turn, term = s.Turn(mine); waited >= 2*turn {
			break
		}
		majority, _ := m.cfg.Raft.VoterRoundTrips()
		if !task.Sleep(m.cfg.Tasks, turnTime+peer.CallTrips*majority/2) || m.cfg.Raft.CurrentTerm() != failedTerm {
			return
		}
	}
	leader, known := m.cfg.Leadership.Leader()
	if m.cfg.Raft.CurrentTerm() != failedTerm || m.cfg.Raft.State() == raft.Leader || known && leader.ID != suspect {
		return // An election has begun or ended in the meantime.
	}
	m.cfg.Logger.Info("no leader: standing for election", "last_leader", suspect, "term", term, "turn", turn)
	m.cfg.Raft.Campaign(term)
}

// relay sends other the entries that it lacks, and reports whether it has stored them in time. A voter of version 0.5
// does not report that it is stalled, and may then not answer at all.
func (m *Monitor) relay(other election.View) bool {
	ctx, cancel := m.cfg.Port.WithTimeout(m.cfg.Tasks, m.cfg.Timeouts.Probe, peer.CallTrips)
	defer cancel()
	return m.cfg.Raft.Relay(ctx, other.ID, session.Position{Index: other.LastIndex, Term: other.LastTerm})
}
