package hrana

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

const (
	// firstPause and maxPause bound the exponential backoff between retries.
	firstPause = 5 * time.Millisecond
	maxPause   = 250 * time.Millisecond
	// Retries stop some time before a request's deadline, because a retry that is cut off by the deadline could
	// turn a definite failure into an unknown outcome. This safety margin is a quarter of the available time,
	// but at most maxReserve.
	maxReserve = 2 * time.Second
)

// database wraps node.SQL for one request. Its methods retry temporary failures, because Hrana clients do
// not. Their tx parameter is the id of a transaction, or empty outside a transaction.
type database struct {
	Client
	totals Response
	open   *node.SQLTransaction // the most recently used transaction, or nil
	wrote  bool                 // true once a statement that writes has been attempted
}

// errDraftsLost replaces fault.DraftsMissing. That error asks the client to resend its statements, which
// Hrana clients cannot do.
var errDraftsLost = fault.New(fault.TransactionEnded,
	"statements of the transaction were lost when a node failed")

func (d *database) response(body []byte) *Response {
	d.totals.Body = body
	return &d.totals
}

func (d *database) transaction(tx string) *node.SQLTransaction {
	if d.open == nil || d.open.ID() != tx {
		d.open = d.DB.Transaction(tx, d.Principal)
	}
	return d.open
}

// flush replicates the statements of tx that so far have run only on this node, because the client's next
// request may reach another node. It returns the position of the transaction's last statement.
//
// flush ignores replication errors. The client sends the position back with its next request, and the node that
// serves that request detects any statements that are missing from the log.
func (d *database) flush(ctx context.Context, tx string) record.SQLPosition {
	t := d.transaction(tx)
	if t.Drafts > 0 {
		_ = d.retry(ctx, func() (uint64, error) { return t.Flush(ctx) })
	}
	return t.After
}

func (d *database) level() node.Read { return node.Read{Linearizable: true, Meter: d.Meter} }

// retry calls attempt until it returns anything but a temporary failure, or ctx is about to end.
func (d *database) retry(ctx context.Context, attempt func() (offset uint64, err error)) error {
	deadline, limited := ctx.Deadline()
	last := deadline.Add(-min(time.Until(deadline)/4, maxReserve))
	var unknown error // the error of an earlier attempt that may have taken effect
	for pause := firstPause; ; pause = min(2*pause, maxPause) {
		offset, err := attempt()
		if d.Meter != nil {
			d.Meter.EndScan()
		}
		d.totals.Offset = max(d.totals.Offset, offset)
		switch fault.CodeOf(err) {
		case fault.Timeout:
			unknown = err
		case fault.DraftsMissing:
			return errDraftsLost
		case fault.NoLeader, fault.StaleRead, fault.Overloaded:
		default:
			return err
		}
		if !limited || time.Now().Add(pause).Before(last) {
			select {
			case <-time.After(pause):
				continue
			case <-ctx.Done():
			}
		}
		// The first of the joined errors determines the error code. If an earlier attempt may have taken
		// effect, the client must learn that, so that attempt's error comes first.
		return errors.Join(unknown, err)
	}
}

// retryWrite is like retry, but gives all attempts the same idempotency key, so that the write takes effect
// at most once.
func (d *database) retryWrite(
	ctx context.Context, attempt func(context.Context, *node.Write) (offset uint64, err error),
) error {
	w := node.Write{Meter: d.Meter, SQLLimits: record.SQLLimits{Trusted: d.Trusted}}
	if err := w.SetIdempotencyKey(d.Principal, "hrana:"+rand.Text()); err != nil {
		return err
	}
	return d.retry(ctx, func() (uint64, error) { return attempt(ctx, &w) })
}

func (d *database) begin(ctx context.Context, mode record.SQLMode) (tx string, err error) {
	err = d.retryWrite(ctx, func(ctx context.Context, w *node.Write) (offset uint64, err error) {
		d.open, offset, err = d.DB.Begin(ctx, d.Principal, mode, node.DefaultSQLTimeout, w)
		return offset, err
	})
	if err != nil {
		return "", err
	}
	return d.open.ID(), nil
}

func (d *database) commit(ctx context.Context, tx string) error {
	return d.retryWrite(ctx, d.transaction(tx).Commit)
}

// rollback rolls back tx. It also succeeds if the transaction has already ended.
func (d *database) rollback(ctx context.Context, tx string) error {
	err := d.retry(ctx, func() (uint64, error) { return d.transaction(tx).Rollback(ctx, nil) })
	if fault.Is(err, fault.TransactionEnded) {
		return nil
	}
	return err
}

// ended reports whether a transaction is known to have ended.
func (d *database) ended(ctx context.Context, tx string) bool {
	return fault.Is(d.retry(ctx, func() (uint64, error) {
		_, offset, err := d.transaction(tx).Query(ctx, record.SQLStatement{SQL: []byte("SELECT 1")}, false)
		return offset, err
	}), fault.TransactionEnded)
}

// exec runs the statements atomically and returns a result for each.
func (d *database) exec(
	ctx context.Context, tx string, statements ...record.SQLStatement,
) (results []record.SQLResult, err error) {
	d.wrote = true
	x := record.NewSQLExec(statements...)
	run := d.DB.Exec
	if tx != "" {
		t := d.transaction(tx)
		run, t.MayDraft = t.Exec, true
	}
	err = d.retryWrite(ctx, func(ctx context.Context, w *node.Write) (uint64, error) {
		attempt := *x // Pass a copy, because run may rewrite the statements.
		res, err := run(ctx, &attempt, w)
		results = res.SQL
		return res.Offset, err
	})
	if d.Executed != nil {
		d.Executed(tx, x, err)
	}
	if err == nil && len(results) != len(statements) {
		return nil, fault.New(fault.Internal, "%d statements have %d results", len(statements), len(results))
	}
	d.totals.Writes += len(results)
	return results, err
}

// query runs a statement that reads, and adds its rows to out.
func (d *database) query(ctx context.Context, tx string, q record.SQLStatement, out *result) error {
	d.totals.Queries++
	empty := *out
	return d.retry(ctx, func() (offset uint64, err error) {
		*out = empty
		res, offset, err := d.collect(ctx, tx, q)
		if tx == "" && sqliteCode(err) == "SQLITE_TOOBIG" {
			// The result is too large for Query, so run the query again and stream its rows. Streaming is
			// not the default, because a node allows only a few streaming queries at a time.
			return d.stream(ctx, q, out)
		}
		if err != nil {
			return offset, err
		}
		if out.Head(res.Columns, res.Types); slices.ContainsFunc(res.Rows, out.Row) {
			return offset, errTooLarge
		}
		return offset, nil
	})
}

// collect makes one attempt at a query, and returns all rows.
func (d *database) collect(ctx context.Context, tx string, q record.SQLStatement) (record.SQLResult, uint64, error) {
	if tx != "" {
		return d.transaction(tx).Query(ctx, q, true)
	}
	return d.DB.Query(ctx, q, d.level())
}

func (d *database) stream(ctx context.Context, q record.SQLStatement, out *result) (offset uint64, err error) {
	rows, err := d.DB.Rows(ctx, q.SQL, d.level())
	if err != nil {
		return 0, err
	}
	defer rows.Close()
	return rows.Offset, rows.Stream(ctx, q, out)
}

func (d *database) columns(ctx context.Context, tx, sql string) (names, types []string, err error) {
	err = d.retry(ctx, func() (_ uint64, err error) {
		if tx != "" {
			names, types, err = d.transaction(tx).Columns(ctx, sql)
		} else {
			names, types, err = d.DB.Columns(ctx, sql, d.level())
		}
		return 0, err
	})
	return names, types, err
}

func sqliteCode(err error) string {
	if f, ok := errors.AsType[*fault.Error](err); ok {
		return f.SQLiteCode
	}
	return ""
}
