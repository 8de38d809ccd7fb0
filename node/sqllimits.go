package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/sqltx"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// longStatement is the time after which a running statement appears in the health checks.
const longStatement = time.Second

// WithQueryLimits returns a context in which SQL queries use the given limits instead of the defaults.
func WithQueryLimits(ctx context.Context, limits record.SQLLimits) context.Context {
	return sqlite.WithQueryLimits(ctx, limits)
}

// Abort rolls back the statement or transaction that holds the SQL write lock. It reports whether anything
// was aborted.
func (s *SQL) Abort(ctx context.Context) (aborted bool, offset uint64, err error) {
	n := s.n
	if err := n.Await(ctx, Read{Linearizable: true}); err != nil {
		return false, 0, err
	}
	holder := n.fsm.SQLTransactions().Holder(n.fsm.Now())
	if holder.ID == 0 {
		return false, n.fsm.Offset(), nil
	}
	offset, err = s.proposeAbort(ctx, sqltx.NewAbort(holder.ID, sqlite.ErrAborted))
	if fault.Is(err, fault.TransactionEnded) {
		return false, offset, nil
	}
	return err == nil, offset, err
}

// Limit sets the SQL limits for the following requests of the transaction, and returns the limits that are in
// effect. The parameter own holds the limits that the caller asks for. If the transaction was begun with a
// timeout, a request gets at most the remaining time.
func (t *SQLTransaction) Limit(own record.SQLLimits) record.SQLLimits {
	now := t.s.n.fsm.Now()
	t.limits, t.end = t.local().Limits(own, now), 0
	if end, open := t.local().End(); open && now < end && t.limits.TimeoutMS > 0 {
		t.end = end
	}
	return t.limits
}

// timed returns a context that also ends when the statement timeout expires. Use timedOut to detect that
// case.
func (t *SQLTransaction) timed(ctx context.Context) (context.Context, context.CancelFunc) {
	if t.limits.TimeoutMS == 0 {
		return ctx, func() {}
	}
	return context.WithTimeoutCause(ctx, t.limits.Timeout(), sqlite.ErrTimeout)
}

func timedOut(ctx context.Context) bool { return errors.Is(context.Cause(ctx), sqlite.ErrTimeout) }

// outlived reports whether the transaction has reached the end of its lifetime during a request that has a timeout. The
// leader then rolls the transaction back, possibly before the request's own timer fires.
func (t *SQLTransaction) outlived() bool { return t.end != 0 && t.s.n.fsm.Now() >= t.end }

// result waits for the answer to a step (a statement of the transaction) that is already in the log. If the
// statement timeout expires first, it rolls the transaction back.
func (t *SQLTransaction) result(ctx context.Context, step *record.Result) (sqltx.Answer, error) {
	running, cancel := t.timed(ctx)
	defer cancel()
	a, err := t.local().Result(running, step)
	if err != nil && timedOut(running) {
		if err = t.logExcess(ctx); err == nil {
			return a, sqlite.ErrTimeout.At(step.Offset)
		}
	}
	return a, err
}

// checkSQL reports a statement that has been running for a long time, or for which this node lacks disk
// space. It does not quote the statement, because health checks can be read without credentials.
func (h *Health) checkSQL() []Check {
	switch holder := h.store.SQLTransactions().Holder(h.store.Now()); {
	case holder.NoRoom != nil:
		return []Check{{Name: "sql", Err: fmt.Errorf("%s; if the cluster completes the statement, this node waits for room",
			holder.NoRoom.Message)}}
	case holder.Running >= longStatement:
		return []Check{{Name: "sql", Warning: fmt.Sprintf("an SQL statement has been running for %v, and other SQL "+
			"writes wait for it; kissvdb sql --abort ends it", holder.Running.Round(time.Second))}}
	}
	return nil
}
