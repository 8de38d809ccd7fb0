package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/kissvdb/kissvdb/api/client"
)

// The rows of a transaction. The nodes accept no more, and the size is far below what
// they accept, unless a single row is larger.
const (
	batchRows  = 256
	batchBytes = 1 << 20
)

// batch is the writes of some rows, which happen together or not at all: either
// operations, or statements of SQL.
type batch struct {
	client.Tx
	statements []client.Statement
}

func (b *batch) commit(ctx context.Context, c *client.Client) error {
	if b.statements == nil {
		return c.Commit(ctx, &b.Tx)
	}
	// Rows may refer to later ones of the batch.
	first := client.Statement{SQL: "PRAGMA defer_foreign_keys=ON"}
	_, err := c.ExecAll(ctx, append([]client.Statement{first}, b.statements...)...)
	var refused *client.Error
	if errors.As(err, &refused) && refused.Operation >= 0 {
		refused.Operation--
	}
	return err
}

// writer writes rows in transactions.
type writer struct {
	*importer
	ids idLines

	rows  []row // that are not written yet
	bytes int
	tries int // transactions since the last checkpoint
}

// copy writes the rows that are not done yet.
func (im *importer) copy(ctx context.Context, in rows) error {
	w := &writer{importer: im, ids: newIDLines()}
	for n := 0; ; n++ {
		r, err := in.next()
		if err != nil {
			if errors.Is(err, io.EOF) {
				err = nil
			}
			return errors.Join(w.flush(ctx), err)
		}
		if n < w.at.Rows {
			w.ids.add(&r)
			continue
		}
		size := r.size()
		if len(w.rows) == batchRows || len(w.rows) > 0 && (w.bytes+size > batchBytes || r.alone() || w.rows[0].alone()) {
			if err := w.flush(ctx); err != nil {
				return err
			}
		}
		w.rows = append(w.rows, r)
		w.bytes += size
	}
}

// alone reports whether a row is a transaction of its own.
func (r *row) alone() bool { return r.change != nil && r.change.then != nil }

// flush writes the batch.
func (w *writer) flush(ctx context.Context) error {
	rows := len(w.rows)
	w.tries = 0
	if err := w.model.prepare(ctx, w.Client, w.rows); err != nil {
		return err
	}
	if err := w.write(ctx, w.rows); err != nil {
		if w.at.path != "" && (w.at.Rows > 0 || errors.Is(err, client.ErrUnknownOutcome)) {
			err = fmt.Errorf("%w; %d rows are done, and --resume continues after them", err, w.at.Rows)
		}
		return err
	}
	w.rows, w.bytes = w.rows[:0], 0
	w.at.Rows += rows
	w.progress()
	return w.at.save()
}

// write writes some rows. Nothing of a transaction is written if one row is refused, so
// the others are sent again without it.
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
		// A resumed import repeats the transaction that was interrupted. With the same key,
		// or the same new ids, it happens once.
		c := w.Client
		if w.tries++; b.statements != nil {
			c = c.WithKey(fmt.Sprintf("%s-%d-%d", w.at.Key, w.at.Rows, w.tries))
		}
		if w.at.Rows == 0 && w.tries == 1 && (b.statements != nil || w.NewIDs) {
			if err := w.at.save(); err != nil {
				return err
			}
		}
		err := b.commit(ctx, c)
		var refused *client.Error
		switch {
		case err == nil:
			w.count(rows)
			return nil
		case !errors.As(err, &refused) || !ofRow(refused.Code):
			return fmt.Errorf("%s %d: %w", w.unit, rows[0].line, err)
		case len(rows) == 1 && rows[0].vital():
			return fmt.Errorf("%s %d: %s", w.unit, rows[0].line, refused.Message)
		case refused.Operation >= 0 && refused.Operation < len(rows) && rows[refused.Operation].vital():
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

// maxDuplicates is for how many repeated ids there is a warning.
const maxDuplicates = 100

// count counts rows that were written.
func (w *writer) count(rows []row) {
	for i := range rows {
		r := &rows[i]
		line, replaces := w.ids.add(r)
		if !replaces {
			w.at.Written++
		} else if w.at.Replaced++; w.at.Replaced <= maxDuplicates {
			fmt.Fprintf(w.notes, "warning: %s %d has the same id as %[1]s %[3]d, and replaces it: %s\n", w.unit, r.line, line, clip(r.id))
		}
	}
}

func (w *writer) reject(r *row, err error) {
	if errors.Is(err, errExpired) {
		w.at.Expired++
		return
	}
	w.at.Rejected++
	fmt.Fprintf(w.notes, "%s %d: %v\n", w.unit, r.line, err)
}

// ofRow reports whether a refusal is about the data, so that other rows can be written.
func ofRow(code client.Code) bool {
	switch code {
	case client.ErrInvalidArgument, client.ErrDimMismatch, client.ErrSQLite, client.ErrPayloadTooLarge,
		client.ErrUnprocessable, client.ErrAlreadyExists, client.ErrRevisionMismatch:
		return true
	}
	return false
}
