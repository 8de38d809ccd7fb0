package sqlite

import (
	"errors"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/watchdog"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// A statement that must end is first interrupted, which it notices only between its steps. If it keeps computing for a
// grace period of processor time, its engine is halted, and the connection is lost. Only SQL whose result no other node
// relies on is watched: queries, rehearsals and the SQL of a Lane. See docs/decisions/0073-halting-sql.md.
const (
	// queryGrace is the grace period of a pooled connection, which is cheap to replace.
	queryGrace = 10 * time.Millisecond
	// transactionGrace is the grace period of the writing connection and of a Pin, which transactions depend on.
	transactionGrace = 100 * time.Millisecond
	// maxCallTime is the processor time that a measured record may spend in SQL functions and in searches of virtual
	// tables. It ends the calls whose work the meter underestimates, and is far above the time of maxSteps.
	maxCallTime = 30 * time.Second
)

// errHalted means that the writing connection was halted, and has been abandoned.
var errHalted = errors.New("sqlite: the statement was halted")

var errCallTime = refuseAs(sqlite3.INTERRUPT,
	"the statement takes too long: its functions and searches use more than %v of processor time", maxCallTime)

// watch starts a watchdog that may halt c. Until unwatch is called, c may be used only while faults are recovered from;
// see guardEngine.
func (c *conn) watch(grace time.Duration, isDue func(used time.Duration) bool) *watchdog.Watchdog {
	w := watchdog.Start(watchdog.Config{IsDue: isDue, Grace: grace, Halt: c.host.Halt})
	c.host.Yield = w.Yield
	return w
}

// unwatch stops w, and returns the processor time that it has measured. It abandons c if w has halted it.
func (c *conn) unwatch(w *watchdog.Watchdog) (used time.Duration) {
	used = w.Stop()
	c.host.Yield = nil
	if c.host.IsHalted() {
		_ = c.abandon() // The files hold nothing that has to be kept.
	}
	return used
}

// runWatched is like runAtomically. In a Rehearsal or a Lane, it returns errHalted if the record had to be halted.
func (w *writer) runWatched(op operation, left *budget) (execResult, error) {
	c := w.c
	var isDue func(used time.Duration) bool
	switch {
	case op.quota.rehearses():
		end := op.quota.deadline
		isDue = func(time.Duration) bool { return time.Now().After(end) }
	case w.detached:
		isDue = w.laneDeadline()
	default:
		return w.runAtomically(op, left)
	}
	dog := c.watch(transactionGrace, isDue)
	results, err := w.runAtomically(op, left)
	c.unwatch(dog)
	if c.host.IsHalted() {
		return execResult{}, errHalted
	}
	return results, err
}

// timeCalls makes the calls of a statement count against maxCallTime, until stop is called.
func (w *writer) timeCalls() (stop func()) {
	host := &w.c.host
	host.TracksCalls = true
	return func() { host.TracksCalls = false }
}

// laneDeadline returns the watchdog.Config.IsDue of a record in a Lane. The record must end when the Lane is closed, or
// when its calls have taken too long. The time of the calls is sampled.
func (w *writer) laneDeadline() func(used time.Duration) bool {
	ctx, host, limit := w.ctx, &w.c.host, w.callTime
	var sampled, inCalls time.Duration
	return func(used time.Duration) bool {
		if host.InCall() {
			inCalls += used - sampled
		}
		sampled = used
		return inCalls > limit || ctx.Err() != nil
	}
}

// refuseHalted is like refuse for a record of a Lane that was halted. The Lane's transaction is lost.
func (w *writer) refuseHalted() (*fault.Error, error) {
	w.done, w.aborted = nil, true
	return errCallTime, w.reconnect()
}
