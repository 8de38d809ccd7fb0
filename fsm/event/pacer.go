package event

import (
	"context"
	"math"
	"time"

	"github.com/kissvdb/kissvdb/fsm/filter"
)

// Pacer decides when a stream may use the CPU. It is called by the stream's goroutine.
type Pacer interface {
	// Work is called before work that takes at most about this long. It may block. Its error is that
	// of ctx.
	Work(ctx context.Context, estimate time.Duration) error
	// Rest is called when the work has ended.
	Rest()
}

// Estimates of work.
const (
	// QuickWork is how long a filter is tried before it counts as slow.
	QuickWork = 5 * time.Millisecond
	// UnknownWork may take any time.
	UnknownWork time.Duration = math.MaxInt64 / 2
)

// Unpaced is the Pacer that never waits.
type Unpaced struct{}

// Work implements Pacer.
func (Unpaced) Work(context.Context, time.Duration) error { return nil }

// Rest implements Pacer.
func (Unpaced) Rest() {}

// matcher runs filters as a Pacer allows. After an error, nothing matches.
type matcher struct {
	ctx   context.Context
	pacer Pacer
	err   error
}

// match is f.Match. Unlike a request, a stream has no limit of work: it could not get past the item.
func (m *matcher) match(f *filter.Filter, id, item string) bool {
	if f == nil {
		return true
	}
	bound := time.Duration(f.Work(len(item)))
	if bound > QuickWork && m.allows(QuickWork) { // most filters stay far below their bound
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
