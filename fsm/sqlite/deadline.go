package sqlite

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/watchdog"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// QueryTime is the processor time that a query may use, or each row of a stream. The limit on VM steps is not enough,
// because a single step can take arbitrarily long.
const QueryTime = 10 * time.Second

// noTimeLimit is a processor time that no query reaches.
const noTimeLimit = time.Duration(math.MaxInt64)

// A deadline decides when a query must end. The query asks it between its steps, and a watchdog halts a query that
// does not ask in time.
type deadline struct {
	ctx           context.Context
	end           time.Time     // the end of the request's own timeout, or zero if it has none
	lifted        bool          // true if that timeout replaces the default limits
	processorTime time.Duration // the limit for the query, or for each row of a stream
	watchdog      *watchdog.Watchdog
	// onFirstCheck, unless it is nil, is called by the watchdog once. It starts what most queries end too early to need.
	onFirstCheck func()
	interrupted  bool // true once the query has been told to end

	eviction atomic.Pointer[fault.Error] // the reason for which Reader.watchSpace has evicted the query, or nil
	rows     atomic.Uint64               // counts the calls of budget.renew

	// The watchdog has last seen that value of rows, and first did so at that processor time.
	seenRows uint64
	rowBegan time.Duration
}

// queryBudget returns the budget of a query.
func (r *Reader) queryBudget(ctx context.Context) *budget {
	d := &deadline{ctx: ctx, processorTime: QueryTime}
	if limits, ok := ctx.Value(queryLimitsKey{}).(record.SQLLimits); ok {
		d.end, d.lifted = time.Now().Add(limits.Timeout()), limits.Lifted()
	}
	if allowance := allowanceOf(ctx); allowance > 0 {
		d.processorTime = allowance - r.spent
	} else if d.lifted {
		d.processorTime = noTimeLimit
	}
	left := newBudget()
	left.Context, left.deadline = ctx, d
	left.renew()
	return left
}

// renew resets the limits on the steps and the processor time of a query. It is called when the query starts, and before
// each row of a stream.
func (b *budget) renew() {
	b.deadline.rows.Add(1)
	if b.deadline.lifted {
		b.setSteps(endlessSteps)
	} else {
		b.setSteps(maxSteps)
	}
}

// poll is called by the query between its steps, and returns an error if the query must end.
func (d *deadline) poll(canceled bool) error {
	if canceled || d.watchdog.IsDue() || d.isEvicted() || d.hasTimedOut() {
		d.interrupted = true
		return context.DeadlineExceeded
	}
	return nil
}

// isDue implements watchdog.Config.IsDue.
func (d *deadline) isDue(used time.Duration) bool {
	if start := d.onFirstCheck; start != nil {
		d.onFirstCheck = nil
		start()
	}
	if rows := d.rows.Load(); rows != d.seenRows {
		d.seenRows, d.rowBegan = rows, used
	}
	select {
	case <-d.ctx.Done(): // Only the query may call Err, which can pause its caller; see admission.Turn.
		return true
	default:
		return used-d.rowBegan > d.processorTime || d.isEvicted() || d.hasTimedOut()
	}
}

func (d *deadline) isEvicted() bool { return d.eviction.Load() != nil }

func (d *deadline) hasTimedOut() bool { return !d.end.IsZero() && time.Until(d.end) < 0 }

// refusal returns the error of a query that had to end.
func (d *deadline) refusal() *fault.Error {
	switch allowance := allowanceOf(d.ctx); {
	case d.isEvicted():
		return d.eviction.Load()
	case d.lifted || d.hasTimedOut():
		return ErrTimeout
	case allowance > 0:
		return errAllowance(allowance)
	}
	return errTooLong
}

var errTooLong = withAdvice(refuseAs(sqlite3.INTERRUPT, "the statement takes too long"))

// supervise calls fn, which uses the connection of r, counts its memory, and ends it at the deadline. It recovers
// from panics of the engine. If the engine had to be halted, r has lost its connection.
func (r *Reader) supervise(d *deadline, fn func() error) error {
	grace := queryGrace
	if r.borrowed || r.internal {
		grace = transactionGrace
	}
	c, allowance := r.c, allowanceOf(d.ctx)
	d.seenRows = d.rows.Load()
	d.watchdog = c.watch(watchdog.Config{IsDue: d.isDue, Grace: grace, Precise: allowance > 0})
	stopCounting := r.countMemory(d)
	err := recovering(fn)
	stopCounting()
	r.spent += c.unwatch(d.watchdog)
	halted := c.host.IsHalted()
	d.interrupted = d.interrupted || halted || allowance > 0 && r.spent > allowance
	if r.c != nil && (halted || d.interrupted && isEnginePanic(err)) {
		r.drop()
	}
	if d.interrupted {
		// Whatever fn has returned is unreliable, because a virtual table may replace or ignore an interrupt.
		return d.refusal()
	}
	return err
}
