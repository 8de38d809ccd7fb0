package node

import (
	"context"
	"time"

	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/admission"
)

// visitorTime is the processor time that a visitor's query may use, or one run of all statements of a live query.
const visitorTime = time.Second

// A Crowd admits the SQL queries of all visitors, so that they cannot take more of the node than one user. The caller must
// call leave with the running time of its query.
type Crowd func(ctx context.Context) (leave func(ran time.Duration), err error)

type crowdKey struct{}

// WithVisitorLimits returns a context for the queries of a client that anybody can be. They get little processor time, and
// wait for crowd before they run. Later runs of live queries wait in one line with the runs of all other visitors instead.
func WithVisitorLimits(ctx context.Context, crowd Crowd) context.Context {
	ctx = context.WithValue(ctx, crowdKey{}, crowd)
	return admission.InOneLine(sqlite.WithAllowance(ctx, visitorTime))
}

// joinCrowd waits for the Crowd of ctx, if it has any. The wait is not charged to m, which may be nil.
func joinCrowd(ctx context.Context, m Meter) (leave func(ran time.Duration), err error) {
	crowd, ok := ctx.Value(crowdKey{}).(Crowd)
	if !ok {
		return func(time.Duration) {}, nil
	}
	if m != nil {
		defer func(began time.Time) { m.Waited(time.Since(began)) }(time.Now())
	}
	leaveCrowd, err := crowd(ctx)
	if err != nil {
		return nil, err
	}
	// A query that has run for longer than visitorTime has spent the rest waiting, which other visitors do not pay for.
	return func(ran time.Duration) { leaveCrowd(min(ran, visitorTime)) }, nil
}
