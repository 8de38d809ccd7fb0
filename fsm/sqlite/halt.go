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
)

// The meter underestimates the work of some calls of SQL functions and of some searches of virtual tables. A measured record
// therefore has limits on the processor time of these calls, which are far above what maxSteps permits otherwise.
const maxCallTime, maxTotalCallTime = 20 * time.Second, 5 * time.Minute

// callLimits holds the limits for one call, and for all calls of a record.
type callLimits struct{ each, total time.Duration }

// errHalted means that the writing connection was halted, and has been abandoned.
var errHalted = errors.New("sqlite: the statement was halted")

var errCallTime = refuseAs(sqlite3.INTERRUPT, "the statement takes too long: a function or a search may use %.0f seconds "+
	"of processor time, and all of them together %.0f minutes", maxCallTime.Seconds(), maxTotalCallTime.Minutes())

// watch starts a watchdog that may halt c. Until unwatch is called, c may be used only while faults are recovered from;
// see guardEngine.
func (c *conn) watch(cfg watchdog.Config) *watchdog.Watchdog {
	cfg.Halt = c.host.Halt
	w := watchdog.Start(cfg)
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
	dog := c.watch(watchdog.Config{IsDue: isDue, Grace: transactionGrace})
	results, err := w.runAtomically(op, left)
	c.unwatch(dog)
	if c.host.IsHalted() {
		return execResult{}, errHalted
	}
	return results, err
}

// timeCalls makes the calls of a statement count against the callLimits, until stop is called.
func (w *writer) timeCalls() (stop func()) {
	host := &w.c.host
	host.TracksCalls = true
	return func() { host.TracksCalls = false }
}

// laneDeadline returns the watchdog.Config.IsDue of a record in a Lane. The record must end when the Lane is closed, or
// when its calls have taken too long. The time of the calls is sampled.
func (w *writer) laneDeadline() func(used time.Duration) bool {
	ctx, host, limits := w.ctx, &w.c.host, w.callLimits
	var (
		call                      uint64
		sampled, callBegan, total time.Duration
	)
	return func(used time.Duration) bool {
		if current := host.CurrentCall(); current != call || current == 0 {
			call, callBegan = current, used
		}
		if call != 0 {
			total += used - sampled
		}
		sampled = used
		return used-callBegan > limits.each || total > limits.total || ctx.Err() != nil
	}
}

// refuseHalted is like refuse for a record of a Lane that was halted. The Lane's transaction is lost.
func (w *writer) refuseHalted() (*fault.Error, error) {
	w.done, w.aborted = nil, true
	return errCallTime, w.reconnect()
}
