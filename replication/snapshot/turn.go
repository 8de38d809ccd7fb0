package snapshot

import (
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/machine"
)

// The members write their snapshots one at a time, with the leader last, so that the disks and processors
// of a majority stay available for writes.

// The values of membership.Status.SnapshotTurn.
const (
	turnNone = iota
	turnWaiting
	turnWriting
)

const (
	turnPause   = 250 * time.Millisecond // the interval at which the other members are polled
	turnTimeout = time.Minute            // the longest that a member waits for its turn
)

// Turn reports whether this node is writing a snapshot, is waiting to write one, or neither. Other members see the
// result as membership.Status.SnapshotTurn.
func (m *Manager) Turn() int32 {
	if m.cfg.Machine.Backlog.Writing() {
		return turnWriting
	}
	return m.turn.Load()
}

// awaitTurn waits until it is this member's turn to write a snapshot, or until the backlog reaches limit.
// Two members that check at the same moment may both proceed, which is harmless.
func (m *Manager) awaitTurn(limit machine.Growth) {
	m.turn.Store(turnWaiting)
	defer m.turn.Store(turnWriting)
	began := time.Now()
	for time.Since(began) < turnTimeout && !m.cfg.Machine.Backlog.Size().Reaches(limit) && !m.hasTurn() {
		if !task.Sleep(m.cfg.Tasks, turnPause) {
			return
		}
	}
}

// hasTurn reports whether this member may write a snapshot now: no other member is writing one, and no member with
// a higher priority is waiting. Followers have priority over the leader, and among followers the lowest id has
// priority.
func (m *Manager) hasTurn() bool {
	leads := m.cfg.Raft.Leadership.Leads()
	for _, other := range m.cfg.Members(m.cfg.Tasks) {
		first := leads || other.ID < m.cfg.ID && other.Role != "leader"
		if other.ID != m.cfg.ID && (other.SnapshotTurn == turnWriting || other.SnapshotTurn == turnWaiting && first) {
			return false
		}
	}
	return true
}
