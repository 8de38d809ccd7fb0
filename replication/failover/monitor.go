// Package failover replaces a leader: when it has failed (monitor.go, survey.go), or at its own
// request (handover.go).
//
// An election stops all writers for a moment, and a disk that stalls briefly is no reason for
// one. So raft's own timers are long, and a node looks for evidence that nobody leads:
//
//   - The connection to the leader has ended, and its port refuses new ones.
//   - The leader gives no sign of life, not even an answer that needs no disk.
//   - Its raft has been silent for the election timeout.
//   - No leader is known, as after a start.
//
// Then it asks the other voters. Only if a majority sees no leader either does a node
// stand for election, so a single broken link or slow disk causes none. The node with
// the longest log stands first (package election), and the others give it time.
package failover

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/consensus"
	"github.com/kissvdb/kissvdb/replication/election"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// Config is what a Monitor and a Handover need.
type Config struct {
	ID         string
	Raft       *consensus.Raft
	Roster     *consensus.Roster
	Leadership *consensus.Leadership
	Port       *peer.Port
	Timeouts   consensus.Timeouts

	Confirmed    func() bool          // reports whether this node may take part in elections
	PendingWrite func() time.Duration // how long the log or apply has been waiting for the disk

	Tasks  *task.Group
	Logger *slog.Logger
}

const (
	// leaderSilenceTimeout is how long a leader that answers at once may give no sign of life.
	leaderSilenceTimeout = 300 * time.Millisecond
	// watchPeriod is how often to check for one.
	watchPeriod = 50 * time.Millisecond
	// turnTime is half of the time that a node gives each one that should stand before it, on a local network.
	turnTime = 20 * time.Millisecond
	// electionTrips covers a request for a vote on a new connection, and the first message of the winner.
	electionTrips = peer.CallTrips + 2
)

// Monitor watches the leader, and makes this node stand for election when a majority finds that
// it has failed. It decides only when an election begins, so a mistake costs time but not safety.
// Its methods are safe for concurrent use.
type Monitor struct {
	cfg      *Config
	handover *Handover

	silent    atomic.Uint64 // the term whose leader is silent; 0 = none
	pinging   atomic.Bool   // a call to the leader is in flight
	answered  atomic.Uint64 // the term whose leader has answered since the last check
	suspected task.Signal   // the leader's process may have ended
	eligible  task.Signal   // this node may now stand for election
}

// NewMonitor returns a Monitor, which does nothing until Run.
func NewMonitor(cfg *Config, handover *Handover) *Monitor {
	return &Monitor{cfg: cfg, handover: handover, suspected: task.NewSignal(), eligible: task.NewSignal()}
}

// ConnectionEnded must be called for every connection with a node that ends. It does not block.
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
	suspected := false              // the leader's process may have ended
	var heard, handedOver time.Time // the last message of the leader; the last handover because of a stalled disk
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
			suspected = true // raft refuses that candidate, so this node should stand instead
			backoff.Reset(m.cfg.Raft.CurrentTerm())
		case <-tick.C:
			heard = m.watchSilence(&watch, heard)
			handedOver = m.handover.ifDiskStalled(handedOver)
		}
		if m.CanStand() {
			suspected = m.checkLeader(&backoff, suspected)
		}
	}
}

// watchSilence looks for signs of the leader since the last check, and pings it if necessary.
// heard is when its last message had arrived; the new value is returned.
func (m *Monitor) watchSilence(watch *election.Watch, heard time.Time) time.Time {
	last, term := m.cfg.Raft.LastContact(), m.cfg.Raft.CurrentTerm()
	leader, known := m.cfg.Leadership.Remote()
	if !known {
		return last
	}
	watch.Check(term, !last.Equal(heard), m.answered.Swap(0) == term)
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
	return last
}

// ping reports whether the leader answers a call that needs no disk.
func (m *Monitor) ping(leader peer.Member) bool {
	ctx, cancel := m.cfg.Port.WithTimeout(m.cfg.Tasks, m.cfg.Timeouts.Probe, peer.CallTrips)
	defer cancel()
	ctx, stop := m.cfg.Leadership.While(ctx, leader)
	defer stop()
	_, err := m.cfg.Port.Call(ctx, leader.Address, leader.ID, peer.Control, peer.MethodTerm, nil)
	var refused *fault.Error
	return err == nil || errors.As(err, &refused)
}

// CanStand reports whether this node could become the leader.
func (m *Monitor) CanStand() bool {
	return m.cfg.Confirmed() && m.cfg.Raft.State() != raft.Leader && m.cfg.Roster.IsVoter(m.cfg.ID)
}

// checkLeader replaces the leader if it has failed. If it is suspected, its process is
// checked. The result reports whether it remains suspected.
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
		m.replaceLeader(mine.Term, leader.ID)
		backoff.Started(time.Now())
	}
	return known
}

// replaceLeader stands for election if a majority sees no leader, and no node with a
// longer log has stood in the meantime. suspect is the leader that has failed, if any, and
// now is its term.
func (m *Monitor) replaceLeader(now uint64, suspect string) {
	var turn int
	var term uint64
	for waited := 0; ; waited++ {
		s := m.survey(suspect)
		if !s.Agreed() {
			return
		}
		// Compare with our log as it is now: entries may still have arrived, and two
		// nodes could each wait for the other.
		if turn, term = s.Turn(m.View()); waited >= 2*turn {
			break
		}
		majority, _ := m.cfg.Raft.VoterRoundTrips()
		if !task.Sleep(m.cfg.Tasks, turnTime+peer.CallTrips*majority/2) || m.cfg.Raft.CurrentTerm() != now {
			return
		}
	}
	leader, known := m.cfg.Leadership.Leader()
	if m.cfg.Raft.CurrentTerm() != now || m.cfg.Raft.State() == raft.Leader || known && leader.ID != suspect {
		return // another node stands, or leads
	}
	m.cfg.Logger.Info("no leader: standing for election", "last_leader", suspect, "term", term, "turn", turn)
	m.cfg.Raft.Campaign(term)
}
