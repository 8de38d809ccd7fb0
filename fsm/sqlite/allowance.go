package sqlite

import (
	"context"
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
