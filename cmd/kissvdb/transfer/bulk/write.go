// Package bulk writes many rows to a cluster. A [Writer] sends them in batches, a [Model] turns each row into a write,
// and a [Checkpoint] lets an interrupted import continue.
//
//	write.go, batch.go       forming batches, and finding the rows that the cluster refuses; one transaction
//	model.go, vectors.go     what a row means for keys, documents, SQL statements and vectors
//	checkpoint.go            the counts of an import, and the file from which it resumes
//	knownids.go, repeats.go  ids that repeat or already exist; errors that repeat
//	orphans.go               the pragmas that decide when foreign keys are checked
//	progress.go              the progress bar
package bulk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strconv"

	"golang.org/x/sync/errgroup"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
	"github.com/kissvdb/kissvdb/internal/sqltext"
)

// Concurrency is the number of concurrent requests when each row has to be written in a separate request.
const Concurrency = 32

// A Writer writes rows to a cluster in batches. It reports the rows that the cluster rejects, and writes the others.
type Writer struct {
	Client     *client.Client
	Model      Model
	Checkpoint *Checkpoint // receives the counts, and tells which rows an earlier run has written
	// Unit is the word that precedes a row's position in messages, such as "line", "row" or "statement".
	Unit     string
	Notes    io.Writer // receives warnings, and a line for each rejected row
	Progress func()    // is called after each batch

	SkipExisting bool // whether to skip rows whose id or key already exists
	KeepOrphans  bool // whether to write SQL rows even if they violate a foreign key
	NewIDs       bool // whether the ids of the rows are generated from the checkpoint
	// ChecksAtOnce is true if a deferred check of foreign keys could let a deletion cascade that SQLite refuses.
	ChecksAtOnce bool
}

// A batcher is the state of one call of Writer.Copy.
type batcher struct {
	*Writer
	ids      idLines
	existing idSet // the ids in the cluster, or nil until dropExisting has fetched them
	repeats  repeats
	rows     []row.Row // the buffered rows that have not been written yet
	bytes    int
	attempts int // the number of transactions attempted since the last checkpoint
}

// Copy writes all rows from the reader to the cluster in batches, skipping the rows that the checkpoint
// records as done.
func (w *Writer) Copy(ctx context.Context, in row.Reader) error {
	b := &batcher{Writer: w, ids: newIDLines(), repeats: repeats{}}
	defer b.repeats.report(w.Notes, w.Unit)
	for n := 0; ; n++ {
		r, err := in.Next()
		if err != nil {
			if errors.Is(err, io.EOF) {
				err = nil
			}
			return errors.Join(b.flush(ctx), err)
		}
		if n < b.Checkpoint.Rows {
			b.ids.add(&r)
			continue
		}
		size := r.Size()
		if len(b.rows) == BatchRows ||
			len(b.rows) > 0 && (b.bytes+size > BatchBytes || r.BeginsBatch() || b.rows[0].NeedsOwnBatch()) {
			if err := b.flush(ctx); err != nil {
				return err
			}
		}
		b.rows = append(b.rows, r)
		b.bytes += size
	}
}

// CopyAll is like copy, but takes the rows from an iterator.
func (w *Writer) CopyAll(ctx context.Context, rows iter.Seq2[row.Row, error]) error {
	next, stop := iter.Pull2(rows)
	defer stop()
	return w.Copy(ctx, row.ReaderFunc(func() (row.Row, error) {
		r, err, ok := next()
		if !ok {
			return r, io.EOF
		}
		return r, err
	}))
}

// flush writes the pending rows and saves the checkpoint.
func (w *batcher) flush(ctx context.Context) error {
	rows := len(w.rows)
	w.attempts = 0
	if err := w.Model.Prepare(ctx, w.Client, w.rows); err != nil {
		return err
	}
	if err := w.dropExisting(ctx); err != nil {
		return err
	}
	if err := w.write(ctx, w.rows); err != nil {
		if w.Checkpoint.path != "" && (w.Checkpoint.Rows > 0 || errors.Is(err, client.ErrUnknownOutcome)) {
			err = fmt.Errorf("%w; %s done, and --resume continues after them",
				err, results.Count(w.Checkpoint.Rows, "row"))
		}
		return err
	}
	w.rows, w.bytes = w.rows[:0], 0
	w.Checkpoint.Rows += rows
	w.Progress()
	return w.Checkpoint.save()
}

// dropExisting removes the buffered rows that are known to exist in the cluster. Discovering an existing
// row by trying to write it costs one request, so after BatchRows rows have been skipped, dropExisting
// fetches all existing ids once.
func (w *batcher) dropExisting(ctx context.Context) (err error) {
	hasID := func(r row.Row) bool { return r.ID != "" }
	if m, ok := w.Model.(Lister); ok && w.existing == nil && w.Checkpoint.Skipped >= BatchRows && slices.ContainsFunc(w.rows, hasID) {
		w.existing, err = readIDs(ctx, w.Client, m)
	}
	pending := len(w.rows)
	w.rows = slices.DeleteFunc(w.rows, func(r row.Row) bool { return r.Err == nil && w.existing.has(r.ID) })
	w.Checkpoint.Skipped += pending - len(w.rows)
	return err
}

// write writes rows in one transaction. A refused row fails the whole transaction, so write rejects that
// row and retries with the remaining rows.
func (w *batcher) write(ctx context.Context, rows []row.Row) error {
	for {
		b := &Batch{Keep: w.SkipExisting, KeepOrphans: w.KeepOrphans, checksAtOnce: w.ChecksAtOnce}
		rows = slices.DeleteFunc(rows, func(r row.Row) bool {
			if r.Err == nil {
				r.Err = w.Model.Write(b, r)
			}
			if r.Err != nil {
				w.reject(&r, r.Err)
			}
			return r.Err != nil
		})
		if len(rows) == 0 {
			return nil
		}
		if b.alone != nil {
			return w.writeEach(ctx, rows)
		}
		// A resumed import sends the interrupted transaction again. Reusing the same idempotency key, or
		// the same generated ids, ensures that it takes effect only once.
		c, key := w.Client, w.nextKey()
		if b.Statements != nil {
			c = c.WithKey(key)
		}
		if w.Checkpoint.Rows == 0 && w.attempts == 1 && (b.Statements != nil || w.NewIDs) {
			if err := w.Checkpoint.save(); err != nil {
				return err
			}
		}
		err := b.Commit(ctx, c)
		var refused *client.Error
		switch {
		case err == nil:
			for i := range rows {
				w.count(&rows[i], b.Keep && b.Results != nil && b.Results[i].RowsAffected == 0)
			}
			return nil
		case sqldb.WasAborted(err), rows[0].NeedsOwnBatch() && sqltext.IsKeyError(err):
			w.Checkpoint.Aborted = append(w.Checkpoint.Aborted, key)
			return errors.Join(fmt.Errorf("%s: %w", w.where(&rows[0]), err), w.Checkpoint.save())
		case b.Keep && exists(err):
			return w.writeEach(ctx, rows)
		case !errors.As(err, &refused) || !IsRowError(refused.Code):
			return fmt.Errorf("%s: %w", w.where(&rows[0]), err)
		case len(rows) == 1 && rows[0].Required():
			return fmt.Errorf("%s: %s", w.where(&rows[0]), refused.Message)
		case refused.Operation >= 0 && refused.Operation < len(rows) && rows[refused.Operation].Required():
			return fmt.Errorf("%s: %s", w.where(&rows[refused.Operation]), refused.Message)
		case refused.Operation >= 0 && refused.Operation < len(rows):
			rows[refused.Operation].Err = errors.New(refused.Message)
		case len(rows) == 1:
			rows[0].Err = errors.New(refused.Message)
		// No single row is to blame: the request is too large, or violates a deferred foreign key. Retry
		// each half separately.
		default:
			half := len(rows) / 2
			if err := w.write(ctx, rows[:half:half]); err != nil {
				return err
			}
			rows = rows[half:]
		}
	}
}

// nextKey increments w.attempts and returns the idempotency key for the next transaction. It skips the keys
// in Checkpoint.Aborted.
func (w *batcher) nextKey() string {
	for {
		w.attempts++
		key := fmt.Sprintf("%s-%d-%d", w.Checkpoint.Key, w.Checkpoint.Rows, w.attempts)
		if !slices.Contains(w.Checkpoint.Aborted, key) {
			return key
		}
	}
}

// writeEach writes each row in a separate request, concurrently. Rows that already exist count as skipped.
func (w *batcher) writeEach(ctx context.Context, rows []row.Row) error {
	outcomes, seen := make([]error, len(rows)), map[string]bool{}
	requests, ctx := errgroup.WithContext(ctx)
	requests.SetLimit(Concurrency)
	for i, r := range rows {
		b := &Batch{Keep: true, KeepOrphans: w.KeepOrphans}
		outcomes[i] = w.Model.Write(b, r)
		if seen[r.ID] {
			outcomes[i] = client.ErrAlreadyExists
		}
		if outcomes[i] != nil {
			continue
		}
		seen[r.ID] = true
		requests.Go(func() error {
			err := b.Commit(ctx, w.Client)
			var refused *client.Error
			switch {
			case err == nil || exists(err):
				outcomes[i] = err
			case errors.As(err, &refused) && IsRowError(refused.Code):
				outcomes[i] = errors.New(refused.Message)
			default:
				return fmt.Errorf("%s: %w", w.where(&r), err)
			}
			return nil
		})
	}
	if err := requests.Wait(); err != nil {
		return err
	}
	for i, err := range outcomes {
		if err == nil || exists(err) {
			w.count(&rows[i], err != nil)
		} else {
			w.reject(&rows[i], err)
		}
	}
	return nil
}

// exists reports whether a write was refused because its item exists.
func exists(err error) bool {
	return errors.Is(err, client.ErrRevisionMismatch) || errors.Is(err, client.ErrAlreadyExists)
}

// where describes the position of r for a message, such as "line 12".
func (w *Writer) where(r *row.Row) string {
	if r.Line == 0 {
		return w.Unit + " " + strconv.Quote(r.ID)
	}
	return w.Unit + " " + strconv.Itoa(r.Line)
}

// maxDuplicates limits the warnings about repeated ids.
const maxDuplicates = 100

// count adds a row that was written or skipped to the result.
func (w *batcher) count(r *row.Row, skipped bool) {
	if skipped {
		w.Checkpoint.Skipped++
		return
	}
	if m, ok := w.Model.(RowChecker); ok {
		m.CheckWritten(r)
	}
	line, replaces := w.ids.add(r)
	if !replaces {
		w.Checkpoint.Written++
		return
	}
	w.Checkpoint.Replaced++
	if w.Checkpoint.Replaced <= maxDuplicates {
		fmt.Fprintf(w.Notes, "warning: %s %d has the same id as %[1]s %[3]d, and replaces it: %s\n",
			w.Unit, r.Line, line, row.Clip(r.ID))
	}
}

func (w *batcher) reject(r *row.Row, err error) {
	if errors.Is(err, ErrExpired) {
		w.Checkpoint.Expired++
		return
	}
	w.Checkpoint.Rejected++
	if !w.repeats.add(r.Line, err) {
		fmt.Fprintf(w.Notes, "%s: %v\n", w.where(r), w.SuggestKeepOrphans(err))
	}
}

// IsRowError reports whether an error code concerns a row's data, so that the other rows
// can still be written.
func IsRowError(code client.Code) bool {
	switch code {
	case client.ErrInvalidArgument, client.ErrDimMismatch, client.ErrSQLite, client.ErrPayloadTooLarge,
		client.ErrUnprocessable, client.ErrAlreadyExists, client.ErrRevisionMismatch:
		return true
	}
	return false
}
