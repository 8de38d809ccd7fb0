package sqlite

import (
	"context"
	"errors"
	"math"
	"strings"

	"github.com/ncruces/go-sqlite3"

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
