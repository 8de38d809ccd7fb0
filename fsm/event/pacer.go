package event

import (
	"context"
	"math"
	"time"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// Pacer decides when a stream may use the CPU. It is called by the stream's goroutine.
type Pacer interface {
	// Work blocks until the stream may start work whose duration is at most about estimate. It fails only
	// with ctx.Err(). If ctx has ended already, Work still succeeds if it has no need to wait.
	Work(ctx context.Context, estimate time.Duration) error
	// CatchUp blocks until a stream that is far behind may read and filter its next batch. It fails only with
	// ctx.Err().
	CatchUp(ctx context.Context) error
	// Rest is called when the work has ended.
	Rest()
}

// Common estimates for Pacer.Work.
const (
	// BatchWork is about how long it takes to read and render a batch, without evaluating filters.
	BatchWork = 100 * time.Microsecond
	// QuickWork is the time budget for a first attempt to evaluate a filter. A filter that needs longer is
	// evaluated again, with its worst-case duration as the estimate.
	QuickWork = 5 * time.Millisecond
	// UnknownWork is the estimate for work that may take arbitrarily long.
	UnknownWork time.Duration = math.MaxInt64 / 2
)

// Unpaced is the Pacer that never waits.
type Unpaced struct{}

// Work implements Pacer.
func (Unpaced) Work(context.Context, time.Duration) error { return nil }

// CatchUp implements Pacer.
func (Unpaced) CatchUp(context.Context) error { return nil }

// Rest implements Pacer.
func (Unpaced) Rest() {}

// matcher evaluates filters, and waits for a Pacer before each evaluation. Once the Pacer has failed, no
// filter matches.
type matcher struct {
	ctx   context.Context
	pacer Pacer
	// previous finds the previous values that events do not hold themselves. It may be nil.
	previous *previousReader
	// shares is set if the values that filters look up in an item are kept in its event, for other streams.
	shares bool
	err    error
}

// old returns the value that e has replaced, and the memo for that value. The memo is nil unless e holds the
// value, because the memo would keep it in memory.
func (m *matcher) old(e *Event) (record.Old, *filter.Memo) {
	if e.Old.Known || m.previous == nil {
		return e.Old, &e.oldValues
	}
	return m.previous.lookUp(e), nil
}

// match waits for the pacer, and then reports whether f matches item. An ordinary request fails if its
// filter is too expensive for an item, but match has no such limit. With a limit, a stream would fail at the
// same event after every reconnect. memo belongs to item, and may be nil.
func (m *matcher) match(f *filter.Filter, id, item string, memo *filter.Memo) bool {
	if f == nil {
		return true
	}
	bound := time.Duration(f.Work(len(item)))
	if m.shares && memo != nil && bound <= QuickWork {
		if values := memo.Find(f); values != nil {
			return m.allows(time.Duration(values.Work(f))) && values.Match(f)
		}
		return m.allows(bound) && memo.Match(f, id, item)
	}
	// Most filters need far less than their worst case, so first try with a small budget.
	if bound > QuickWork && m.allows(QuickWork) {
		if matches, work := f.MatchWithin(id, item, int64(QuickWork)); work <= int64(QuickWork) {
			return matches
		}
	}
	return m.allows(bound) && f.Match(id, item)
}

func (m *matcher) allows(estimate time.Duration) bool {
	if m.err == nil {
		m.err = m.pacer.Work(m.ctx, estimate)
	}
	return m.err == nil
}
