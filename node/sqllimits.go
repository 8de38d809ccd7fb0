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
	abort := record.Encode(sqltx.NewAbort(holder.ID, sqlite.ErrAborted))
	res, err := n.replicate(ctx, record.Wrap(record.Header{Format: record.FormatSQLLimits}, abort).Encoded)
	if fault.Is(err, fault.TransactionEnded) {
		return false, res.Offset, nil
	}
	return err == nil, res.Offset, err
}

// Limit sets the SQL limits for the following requests of the transaction, and returns the limits that are in
// effect. The parameter own holds the limits that the caller asks for. If the transaction was begun with a
// timeout, a request gets at most the remaining time.
func (t *SQLTransaction) Limit(own record.SQLLimits) record.SQLLimits {
	t.limits = t.local().Limits(own, t.s.n.fsm.Now())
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

// result waits for the answer to a step (a statement of the transaction) that is already in the log. If the
// statement timeout expires first, it rolls the transaction back.
func (t *SQLTransaction) result(ctx context.Context, step *record.Result) (sqltx.Answer, error) {
	end, open := t.local().End()
	running, cancel := t.timed(ctx)
	defer cancel()
	a, err := t.local().Result(running, step)
	if err != nil && timedOut(running) {
		if err = t.logExcess(ctx); err == nil {
			return a, sqlite.ErrTimeout.At(step.Offset)
		}
	}
	if fault.Is(err, fault.TransactionEnded) && open && t.limits.TimeoutMS > 0 && t.s.n.fsm.Now() >= end {
		// The leader ended the transaction because the timeout given to Begin expired.
		return a, sqlite.ErrTimeout.At(step.Offset)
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
