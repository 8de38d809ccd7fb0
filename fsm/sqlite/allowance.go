package sqlite

import (
	"context"
	"runtime"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/internal/fault"
)

type allowanceKey struct{}

// WithAllowance returns a context in which all calls of Query on one Reader may use the given processor time together. It
// is for clients that can neither lift that limit nor stream their rows.
func WithAllowance(ctx context.Context, processorTime time.Duration) context.Context {
	return context.WithValue(ctx, allowanceKey{}, processorTime)
}

// allowanceOf returns the processor time of WithAllowance, or 0 if ctx has none.
func allowanceOf(ctx context.Context) time.Duration {
	allowance, _ := ctx.Value(allowanceKey{}).(time.Duration)
	return allowance
}

var errTooLargeForAllowance = refuseAs(sqlite3.TOOBIG, "the query returns more than %d rows or %d MiB: "+
	"ask for fewer rows with LIMIT", maxRows, maxRowBytes>>20)

func errAllowance(allowance time.Duration) *fault.Error {
	return refuseAs(sqlite3.INTERRUPT, "the statement takes too long: this request may use %v of processor time", allowance)
}

// useAllowance limits the query whose budget is left to the rest of the allowance. The caller must call done on the same
// goroutine when the query has ended.
func (r *Reader) useAllowance(left *budget, allowance time.Duration) (done func()) {
	runtime.LockOSThread() // The budget releases its own lock before done is called.
	began, host := threadTime(), &r.c.host
	left.pin(time.Now(), allowance-r.spent)
	// A thousand steps can take seconds if they call functions with long arguments.
	host.Overdue = func() bool {
		left.timedOut = left.timedOut || left.isLate()
		return left.timedOut
	}
	return func() {
		host.Overdue = nil
		r.spent += threadTime() - began
		runtime.UnlockOSThread()
	}
}
