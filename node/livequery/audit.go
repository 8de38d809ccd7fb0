package livequery

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// A commit that writes the pages of a result does not cause a run if it has none of the result's keys. That decision
// depends on SQLite's internals, so an audit confirms it later by running the statement after all. An audit that finds
// other rows has repaired a bug, and is counted in Run.Missed.

// DefaultAuditInterval is the time within which a result is audited after a commit has written one of its pages.
const DefaultAuditInterval = time.Minute

// An observation is what all runs of a statement have in common.
type observation struct {
	basis sqlite.Basis
	began time.Time
}

// needsAudit reports whether an audit of o is due. It leaves half of the interval to untilAuditCheck.
func (h *Hub) needsAudit(o *observation) bool {
	return time.Since(o.began) >= h.auditInterval/2 && o.basis.RestsOnKeys()
}

// untilAuditCheck returns how long an idle connection waits before it calls needsAudit again. The time is random, so that
// the audits of connections that were opened together do not come together.
func (h *Hub) untilAuditCheck() time.Duration { return h.auditInterval/4 + rand.N(h.auditInterval/4) }

// contradicts reports whether other rows in a later run of the same statement prove that a change was missed.
func (o *observation) contradicts(later *observation) bool {
	isFixed := func(b *sqlite.Basis) bool { return !b.ReadClock && !b.Random }
	return isFixed(&o.basis) && isFixed(&later.basis) && !o.basis.Changed()
}

// NeedsOnlyAudit reports whether an audit is the only reason for the next run. First must have succeeded.
func (q *Query) NeedsOnlyAudit() bool { return !q.hasChanged() && q.needsAudit() }

func (q *Query) needsAudit() bool {
	for i, r := range q.state.results {
		if l := q.state.lookups[i]; q.hub.needsAudit(&r.observation) || l != nil && q.hub.needsAudit(&l.observation) {
			return true
		}
	}
	return false
}

// Audit is like Next, for a Runner that may wait indefinitely. It does not take the turn of the group, and it returns
// without results as soon as a result may have changed.
func (q *Query) Audit(ctx context.Context, r Runner) (Run, error) {
	untilChange, cancel := context.WithCancel(ctx)
	defer cancel()
	defer q.notifyAtTick()()
	go func(changed <-chan struct{}) {
		select {
		case <-changed: // AwaitChange does not need the signal, because it looks for changes first.
			cancel()
		case <-untilChange.Done():
		}
	}(q.changed)

	run, err := r.Run(untilChange)
	if err != nil && untilChange.Err() != nil {
		return Run{}, ctx.Err()
	}
	q.regroup()
	return run, err
}
