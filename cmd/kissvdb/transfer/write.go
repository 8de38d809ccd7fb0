package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/kissvdb/kissvdb/api/client"
)

// Limits of a batch. batchRows is the nodes' maximum. batchBytes is far below their
// limit, and is exceeded only by a single large row.
const (
	batchRows  = 256
	batchBytes = 1 << 20
)

// A batch is the writes of several rows, applied atomically: either transaction
// operations or SQL statements.
type batch struct {
	client.Tx
	statements []client.Statement
}

func (b *batch) commit(ctx context.Context, c *client.Client) error {
	if b.statements == nil {
		return c.Commit(ctx, &b.Tx)
	}
	// Rows may reference later rows of the batch.
	first := client.Statement{SQL: "PRAGMA defer_foreign_keys=ON"}
	_, err := c.ExecAll(ctx, append([]client.Statement{first}, b.statements...)...)
	var refused *client.Error
	if errors.As(err, &refused) && refused.Operation >= 0 {
		refused.Operation--
	}
	return err
}

// A writer writes rows in batches.
type writer struct {
	*importer
	ids idLines

	rows     []row // not yet written
	bytes    int
	attempts int // transactions since the last checkpoint
}

// copy writes the rows that follow the checkpoint.
func (im *importer) copy(ctx context.Context, in rowReader) error {
	w := &writer{importer: im, ids: newIDLines()}
	for n := 0; ; n++ {
		r, err := in.next()
		if err != nil {
			if errors.Is(err, io.EOF) {
				err = nil
			}
			return errors.Join(w.flush(ctx), err)
		}
		if n < w.checkpoint.Rows {
			w.ids.add(&r)
			continue
		}
		size := r.size()
		if len(w.rows) == batchRows || len(w.rows) > 0 && (w.bytes+size > batchBytes || r.needsOwnBatch() || w.rows[0].needsOwnBatch()) {
			if err := w.flush(ctx); err != nil {
				return err
			}
		}
		w.rows = append(w.rows, r)
		w.bytes += size
	}
}

// needsOwnBatch reports whether the row must be a transaction of its own.
func (r *row) needsOwnBatch() bool { return r.stmt != nil && r.stmt.then != nil }

// flush writes the pending rows and saves the checkpoint.
func (w *writer) flush(ctx context.Context) error {
	rows := len(w.rows)
	w.attempts = 0
	if err := w.model.prepare(ctx, w.Client, w.rows); err != nil {
		return err
	}
	if err := w.write(ctx, w.rows); err != nil {
		if w.checkpoint.path != "" && (w.checkpoint.Rows > 0 || errors.Is(err, client.ErrUnknownOutcome)) {
			err = fmt.Errorf("%w; %d rows are done, and --resume continues after them", err, w.checkpoint.Rows)
		}
		return err
	}
	w.rows, w.bytes = w.rows[:0], 0
	w.checkpoint.Rows += rows
	w.progress()
	return w.checkpoint.save()
}

// write writes rows in a transaction. If one is refused, the whole transaction is, so the
// others are sent again without it.
func (w *writer) write(ctx context.Context, rows []row) error {
	for {
		b := &batch{}
		rows = slices.DeleteFunc(rows, func(r row) bool {
			if r.err == nil {
				r.err = w.model.write(b, r)
			}
			if r.err != nil {
				w.reject(&r, r.err)
			}
			return r.err != nil
		})
		if len(rows) == 0 {
			return nil
		}
		// A resumed import repeats the interrupted transaction. The same idempotency key, or
		// the same generated ids, make it take effect once.
		c := w.Client
		w.attempts++
		if b.statements != nil {
			c = c.WithKey(fmt.Sprintf("%s-%d-%d", w.checkpoint.Key, w.checkpoint.Rows, w.attempts))
		}
		if w.checkpoint.Rows == 0 && w.attempts == 1 && (b.statements != nil || w.NewIDs) {
			if err := w.checkpoint.save(); err != nil {
				return err
			}
		}
		err := b.commit(ctx, c)
		var refused *client.Error
		switch {
		case err == nil:
			w.count(rows)
			return nil
		case !errors.As(err, &refused) || !isRowError(refused.Code):
			return fmt.Errorf("%s %d: %w", w.unit, rows[0].line, err)
		case len(rows) == 1 && rows[0].required():
			return fmt.Errorf("%s %d: %s", w.unit, rows[0].line, refused.Message)
		case refused.Operation >= 0 && refused.Operation < len(rows) && rows[refused.Operation].required():
			return fmt.Errorf("%s %d: %s", w.unit, rows[refused.Operation].line, refused.Message)
		case refused.Operation >= 0 && refused.Operation < len(rows):
			rows[refused.Operation].err = errors.New(refused.Message)
		case len(rows) == 1:
			rows[0].err = errors.New(refused.Message)
		default: // the request is too large
			half := len(rows) / 2
			if err := w.write(ctx, rows[:half:half]); err != nil {
				return err
			}
			rows = rows[half:]
		}
	}
}

// maxDuplicates limits the warnings about repeated ids.
const maxDuplicates = 100

// count adds written rows to the result.
func (w *writer) count(rows []row) {
	for i := range rows {
		r := &rows[i]
		line, replaces := w.ids.add(r)
		if !replaces {
			w.checkpoint.Written++
			continue
		}
		w.checkpoint.Replaced++
		if w.checkpoint.Replaced <= maxDuplicates {
			fmt.Fprintf(w.notes, "warning: %s %d has the same id as %[1]s %[3]d, and replaces it: %s\n", w.unit, r.line, line, clip(r.id))
		}
	}
}

func (w *writer) reject(r *row, err error) {
	if errors.Is(err, errExpired) {
		w.checkpoint.Expired++
		return
	}
	w.checkpoint.Rejected++
	fmt.Fprintf(w.notes, "%s %d: %v\n", w.unit, r.line, err)
}

// isRowError reports whether an error code concerns a row's data, so that the other rows
// can still be written.
func isRowError(code client.Code) bool {
	switch code {
	case client.ErrInvalidArgument, client.ErrDimMismatch, client.ErrSQLite, client.ErrPayloadTooLarge,
		client.ErrUnprocessable, client.ErrAlreadyExists, client.ErrRevisionMismatch:
		return true
	}
	return false
}
