package replication

import (
	"time"
)

// The members write their snapshots one after the other, the leader last, so that a
// majority has its disks and processors for writes.

// What a member does about its next snapshot.
const (
	turnNone = iota
	turnWaits
	turnWrites
)

const (
	turnPause    = 250 * time.Millisecond // between two questions to the others
	turnPatience = time.Minute            // the longest wait
)

// awaitTurn waits until this member may write a snapshot, but only until the limit is
// reached. Two that ask at the same moment may both write, which does no harm.
func (r *Replica) awaitTurn(limit growth) {
	r.turn.Store(turnWaits)
	defer r.turn.Store(turnWrites)
	for began := time.Now(); time.Since(began) < turnPatience && !r.machine.backlog.get().reaches(limit) && !r.hasTurn(); {
		select {
		case <-r.ctx.Done():
			return
		case <-time.After(turnPause):
		}
	}
}

// hasTurn reports whether no other member writes a snapshot, and none waits that comes
// before this one.
func (r *Replica) hasTurn() bool {
	_, leads := r.leading()
	for _, m := range r.List(r.ctx) {
		first := leads || m.ID < r.cfg.ID && m.Role != "leader"
		if m.ID != r.cfg.ID && (m.turn == turnWrites || m.turn == turnWaits && first) {
			return false
		}
	}
	return true
}
