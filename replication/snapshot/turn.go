package snapshot

import (
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/machine"
)

// The members write their snapshots one after the other, the leader last, so that a
// majority has its disks and processors for writes.

// The values of membership.Status.SnapshotTurn.
const (
	turnNone = iota
	turnWaiting
	turnWriting
)

const (
	turnPause   = 250 * time.Millisecond // between two polls of the others
	turnTimeout = time.Minute            // the longest wait
)

// Turn returns the membership.Status.SnapshotTurn of this node.
func (m *Manager) Turn() int32 {
	if m.cfg.Machine.Backlog.Writing() {
		return turnWriting
	}
	return m.turn.Load()
}

// awaitTurn waits until this member may write a snapshot, but only until the backlog reaches
// limit. Two that ask at the same moment may both write, which does no harm.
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

// hasTurn reports whether no other member writes a snapshot, and none waits that comes
// before this one.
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
