package sqlite

import (
	"context"
	"errors"
	"math"
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ncruces/go-sqlite3"
	"golang.org/x/sys/unix"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// This file implements record.SQLLimits. Nodes do not enforce the timeout of a write independently.
// Instead, one node watches the timeout and proposes a record that ends the request on all nodes. See
// docs/decisions/0047-schedules.md.

// endlessSteps is a number of steps that no statement reaches.
const endlessSteps = math.MaxInt / 2

// ErrAborted refuses a statement that an operator has aborted.
var ErrAborted = refuseAs(sqlite3.INTERRUPT, "an operator has aborted the statement")

// ErrTimeout refuses a statement whose record.SQLLimits.TimeoutMS has passed.
var ErrTimeout = refuseAs(sqlite3.INTERRUPT, "the statement has not finished within its Kiss-Statement-Timeout")

const timeoutAdvice = "; unless the request has a token, the header Kiss-Statement-Timeout " +
	"(statement_timeout in the drivers, kissvdb sql --timeout) replaces this limit"

// withAdvice appends a hint on how to lift the limit, if f reports too many steps, too much time or too
// much space. It returns other faults unchanged.
func withAdvice(f *fault.Error) *fault.Error {
	if f.SQLiteCode != errSteps.SQLiteCode && !mentions(f, errGrowth) && !mentions(f, errScratch) {
		return f
	}
	advised := *f
	advised.Message = f.Message + timeoutAdvice
	return &advised
}

// withoutAdvice removes the hint of withAdvice, for a query whose limits cannot be lifted.
func withoutAdvice(err error) error {
	f, ok := errors.AsType[*fault.Error](err)
	if !ok {
		return err
	}
	plain := *f
	plain.Message = strings.TrimSuffix(f.Message, timeoutAdvice)
	return &plain
}

// mentions reports whether the message of f contains the message of cause. The two need not be equal,
// because f may also name the failed statement.
func mentions(f, cause *fault.Error) bool { return strings.Contains(f.Message, cause.Message) }

// isExempt reports whether a statement is exempt from the limits on VM steps and on database growth.
func isExempt(limits record.SQLLimits, sql []byte) bool {
	if !limits.Trusted || limits.Lifted() {
		return limits.Trusted
	}
	// The following statements are safe to exempt, because they run no triggers, and their work is bounded
	// by the size of the tables.
	switch text := string(sql); syntax.FirstWord(text) {
	case "REINDEX", "ANALYZE", "ALTER":
		return true
	default:
		return syntax.CreatesIndex(text)
	}
}

// exempt lifts the limits on VM steps and database growth for one statement, until restore is called. The
// statement's steps and growth do not count against later statements either. An in-memory database keeps
// its size limits, because there is no check of free space that would stop it from growing.
func (w *writer) exempt(left *budget) (restore func()) {
	c, steps := w.c, left.steps
	left.setSteps(endlessSteps)
	if w.location.Path == "" {
		return func() { left.setSteps(steps) }
	}
	restoreGrowth, unlimited := w.growth.exempt(), c.scratch.unlimited
	c.scratch.unlimited = true
	return func() {
		left.setSteps(steps)
		c.scratch.unlimited = unlimited
		restoreGrowth()
	}
}

type queryLimitsKey struct{}

// WithQueryLimits returns a context that applies the timeout in limits to the queries that run with it.
func WithQueryLimits(ctx context.Context, limits record.SQLLimits) context.Context {
	if limits.TimeoutMS == 0 {
		return ctx
	}
	return context.WithValue(ctx, queryLimitsKey{}, limits)
}

// queryBudget returns the budget of a query.
func queryBudget(ctx context.Context) *budget {
	left, now := newBudget(), time.Now()
	left.Context, left.evicted = ctx, new(atomic.Bool)
	if limits, ok := ctx.Value(queryLimitsKey{}).(record.SQLLimits); ok {
		left.end, left.lifted = now.Add(limits.Timeout()), limits.Lifted()
	}
	left.renew(now)
	return left
}

// renew resets the step limit and the deadline of a query. It is called when the query starts, and before
// each row of a stream.
func (b *budget) renew(now time.Time) {
	if b.lifted {
		b.setSteps(endlessSteps)
		b.deadline = b.end
		return
	}
	b.setSteps(maxSteps)
	b.unpin()
	b.setDeadline(now.Add(unpinnedTime))
}

// setDeadline sets the deadline, but not beyond the request's own timeout.
func (b *budget) setDeadline(deadline time.Time) {
	b.deadline = deadline
	if !b.end.IsZero() && b.end.Before(b.deadline) {
		b.deadline = b.end
	}
}

// isLate reports whether a query has run out of time. After unpinnedTime, only the processor time of the query counts
// against QueryTime. To measure that time, isLate pins the goroutine to its thread until unpin is called.
func (b *budget) isLate() bool {
	if time.Until(b.deadline) >= 0 {
		return false
	}
	now := time.Now()
	switch {
	case b.deadline.Equal(b.end):
	case b.pinned:
		b.setDeadline(now.Add(b.threadEnd - threadTime()))
	default:
		b.pin(now, QueryTime-unpinnedTime)
	}
	return now.After(b.deadline)
}

// pin pins the goroutine to its thread, and gives the query so much more processor time.
func (b *budget) pin(now time.Time, processorTime time.Duration) {
	runtime.LockOSThread()
	b.pinned, b.threadEnd = true, threadTime()+processorTime
	b.setDeadline(now.Add(processorTime))
}

// unpin releases the thread to which isLate has pinned the goroutine, if any.
func (b *budget) unpin() {
	if b.pinned {
		runtime.UnlockOSThread()
		b.pinned = false
	}
}

// threadTime returns the processor time that the current thread has used.
func threadTime() time.Duration {
	var used unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &used) // Linux and macOS always have this clock.
	return time.Duration(used.Nano())
}

// errLate returns the refusal of a query that has timed out.
func (b *budget) errLate() *fault.Error {
	if b.deadline.Equal(b.end) {
		return ErrTimeout
	}
	if allowance := allowanceOf(b.Context); allowance > 0 {
		return errAllowance(allowance)
	}
	return withAdvice(refuseAs(sqlite3.INTERRUPT, "the statement takes too long"))
}
