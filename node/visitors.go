package node

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/admission"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// visitorTime is the processor time that a visitor's query may use, or one run of all statements of a live query. It is
// also the time after which a visitor's scan of documents ends.
const visitorTime = time.Second

var errVisitorTime = fault.New(fault.Overloaded,
	"a read of documents without a credential ends after %v: try again, narrow it, or sign in", visitorTime)

// A Crowd admits the queries and scans of all visitors, so that they cannot take more of the node than one user. The caller
// must call leave with its running time.
type Crowd func(ctx context.Context) (leave func(ran time.Duration), err error)

type crowdKey struct{}

// WithVisitorLimits returns a context for the reads of a client that anybody can be. They get little processor time, and
// wait for crowd before they run. Later runs of live queries wait in one line with the runs of all other visitors instead.
func WithVisitorLimits(ctx context.Context, crowd Crowd) context.Context {
	ctx = context.WithValue(ctx, crowdKey{}, crowd)
	return admission.InOneLine(sqlite.WithAllowance(ctx, visitorTime))
}

// A scanTurn is the permission to search the data, and the context for that work, like an admission.Turn.
type scanTurn interface {
	context.Context
	// End may be called more than once.
	End()
}

// awaitScanTurn is like awaitTurn, and applies the limits of a visitor if ctx has any.
func (n *Node) awaitScanTurn(ctx context.Context, kind admission.Kind, m Meter) (scanTurn, error) {
	turn, leaveCrowd, err := n.awaitCrowdAndTurn(ctx, kind, m)
	switch {
	case err != nil:
		return nil, err
	case leaveCrowd == nil:
		return turn, nil
	}
	limited, cancel := context.WithTimeoutCause(ctx, visitorTime, errVisitorTime)
	return &visitorTurn{Context: limited, cancel: cancel, turn: turn, leaveCrowd: leaveCrowd}, nil
}

// awaitBuild waits for an index that the read in turn needs, and returns the turn in which that read continues. A visitor
// keeps its turn, because anybody can start a build, and only the time of a turn counts for the Crowd.
func (n *Node) awaitBuild(
	ctx context.Context, turn scanTurn, built <-chan struct{}, kind admission.Kind, m Meter,
) (scanTurn, error) {
	if _, isVisitor := turn.(*visitorTurn); !isVisitor {
		turn.End()
		awaitIndex(ctx, built)
		return n.awaitScanTurn(ctx, kind, m)
	}
	select {
	case <-built:
		return turn, nil
	case <-turn.Done():
		return nil, scanFault(explainEnd(turn, turn.Err()))
	}
}

// awaitCrowdAndTurn waits for the Crowd of ctx, and then like awaitTurn. If ctx has a Crowd, the caller must call leaveCrowd
// once, when its work has ended. Otherwise, leaveCrowd is nil.
func (n *Node) awaitCrowdAndTurn(
	ctx context.Context, kind admission.Kind, m Meter,
) (turn *admission.Turn, leaveCrowd func(), err error) {
	crowd, ok := ctx.Value(crowdKey{}).(Crowd)
	if !ok {
		turn, err = n.awaitTurn(ctx, kind, m)
		return turn, nil, err
	}
	arrived := time.Now()
	leave, err := crowd(ctx)
	if m != nil {
		m.Waited(time.Since(arrived))
	}
	if err != nil {
		return nil, nil, err
	}
	if turn, err = n.awaitTurn(ctx, kind, m); err != nil {
		leave(0)
		return nil, nil, err
	}
	began := time.Now()
	// Work that has run for longer than visitorTime has spent the rest waiting, which other visitors do not pay for.
	return turn, func() { leave(min(time.Since(began), visitorTime)) }, nil
}

// visitorTurn is the scanTurn of a visitor. Its time limit is not a part of the admission.Turn, which would take the end of
// that time for a sign of overload.
type visitorTurn struct {
	context.Context
	cancel     context.CancelFunc
	turn       *admission.Turn
	leaveCrowd func()
}

// Err implements context.Context.
func (t *visitorTurn) Err() error { return cmp.Or(t.turn.Err(), t.Context.Err()) }

// End implements scanTurn.
func (t *visitorTurn) End() {
	if t.leaveCrowd == nil {
		return
	}
	t.turn.End()
	t.cancel()
	t.leaveCrowd()
	t.leaveCrowd = nil
}

// visitorTimeIsUp reports whether ctx is the turn of a visitor, and has ended after visitorTime.
func visitorTimeIsUp(ctx context.Context) bool { return errors.Is(context.Cause(ctx), errVisitorTime) }

// explainEnd returns the cause of err, with which the work in turn has failed.
func explainEnd(turn scanTurn, err error) error {
	if errors.Is(err, context.DeadlineExceeded) && visitorTimeIsUp(turn) {
		return errVisitorTime
	}
	return err
}
