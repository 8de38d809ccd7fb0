package transfer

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
)

// Limits of a batch. batchRows is the nodes' maximum. batchBytes is far below their
// limit, and is exceeded only by a single large row.
const (
	batchRows  = 256
	batchBytes = 1 << 20
)

// Concurrency is how many requests are sent at once where each row needs its own.
const Concurrency = 32

// A batch is the writes of several rows, applied atomically: either transaction
// operations or SQL statements.
type batch struct {
	client.Tx
	statements []client.Statement

	keep bool // existing data must not be replaced
	// alone is set instead of an operation if each row needs a request of its own.
	alone func(context.Context, *client.Client) error
	// frame returns the statements that enclose those of the rows; nil = none.
	frame func(context.Context) (before, after []client.Statement, err error)

	results []client.Result // of statements, after the commit
}

// options adds the batch's condition to the options of a put.
func (b *batch) options(options []client.PutOption) []client.PutOption {
	if b.keep {
		return append(options, client.IfAbsent())
	}
	return options
}

func (b *batch) commit(ctx context.Context, c *client.Client) (err error) {
	var before, after []client.Statement
	switch {
	case b.alone != nil:
		return b.alone(ctx, c)
	case b.frame != nil:
		if before, after, err = b.frame(ctx); err != nil || len(before)+len(b.statements)+len(after) == 0 {
			return err
		}
	case b.statements == nil:
		return c.Commit(ctx, &b.Tx)
	}
	// Rows may reference later rows of the batch.
	before = slices.Insert(before, 0, client.Statement{SQL: "PRAGMA defer_foreign_keys=ON"})
	all := slices.Concat(before, b.statements, after)
	done, err := patient(c).ExecAll(ctx, all...)
	var refused *client.Error
	switch {
	case err == nil:
		b.results = done[len(before):][:len(b.statements)]
	case !errors.As(err, &refused) || refused.Operation < 0:
	case refused.Operation < len(before) || refused.Operation >= len(all)-len(after):
		return fmt.Errorf("%s: %s", clip(all[refused.Operation].SQL), refused.Message) // no row is at fault
	default:
		refused.Operation -= len(before)
	}
	return err
}

// A writer writes rows in batches.
type writer struct {
	*importer
	ids      idLines
	existing idSet // see dropExisting; nil = not read
	repeats  repeats

	rows     []row // not yet written
	bytes    int
	attempts int // transactions since the last checkpoint
}

// copy writes the rows that follow the checkpoint.
func (im *importer) copy(ctx context.Context, in rowReader) error {
	w := &writer{importer: im, ids: newIDLines(), repeats: repeats{}}
	defer w.repeats.report(im.notes, im.unit)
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
		if len(w.rows) == batchRows ||
			len(w.rows) > 0 && (w.bytes+size > batchBytes || r.needsOwnBatch() || w.rows[0].needsOwnBatch()) {
			if err := w.flush(ctx); err != nil {
				return err
			}
		}
		w.rows = append(w.rows, r)
		w.bytes += size
	}
}

// copyAll is copy for a sequence.
func (im *importer) copyAll(ctx context.Context, rows iter.Seq2[row, error]) error {
	next, stop := iter.Pull2(rows)
	defer stop()
	return im.copy(ctx, rowFunc(func() (row, error) {
		r, err, ok := next()
		if !ok {
			return r, io.EOF
		}
		return r, err
	}))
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
	if err := w.dropExisting(ctx); err != nil {
		return err
	}
	if err := w.write(ctx, w.rows); err != nil {
		if w.checkpoint.path != "" && (w.checkpoint.Rows > 0 || errors.Is(err, client.ErrUnknownOutcome)) {
			err = fmt.Errorf("%w; %s done, and --resume continues after them",
				err, results.Count(w.checkpoint.Rows, "row"))
		}
		return err
	}
	w.rows, w.bytes = w.rows[:0], 0
	w.checkpoint.Rows += rows
	w.progress()
	return w.checkpoint.save()
}

// dropExisting removes the pending rows that are known to exist. An existing row costs a request
// of its own, so once there were many, it lists what the cluster has.
func (w *writer) dropExisting(ctx context.Context) (err error) {
	if w.existing == nil && w.checkpoint.Skipped >= batchRows && w.model.ids() != nil && len(w.rows) > 0 {
		w.existing, err = readIDs(ctx, w.Client, w.model)
	}
	pending := len(w.rows)
	w.rows = slices.DeleteFunc(w.rows, func(r row) bool { return r.err == nil && w.existing.has(r.id) })
	w.checkpoint.Skipped += pending - len(w.rows)
	return err
}

// write writes rows in a transaction. If one is refused, the whole transaction is, so the
// others are sent again without it.
func (w *writer) write(ctx context.Context, rows []row) error {
	for {
		b := &batch{keep: w.SkipExisting}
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
		if b.alone != nil {
			return w.writeEach(ctx, rows)
		}
		// A resumed import repeats the interrupted transaction. The same idempotency key, or
		// the same generated ids, make it take effect once.
		c, key := w.Client, w.nextKey()
		if b.statements != nil {
			c = c.WithKey(key)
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
			for i := range rows {
				w.count(&rows[i], b.keep && b.results != nil && b.results[i].RowsAffected == 0)
			}
			return nil
		case wasAborted(err):
			w.checkpoint.Aborted = append(w.checkpoint.Aborted, key)
			return errors.Join(fmt.Errorf("%s: %w", w.where(&rows[0]), err), w.checkpoint.save())
		case b.keep && exists(err):
			return w.writeEach(ctx, rows)
		case !errors.As(err, &refused) || !isRowError(refused.Code):
			return fmt.Errorf("%s: %w", w.where(&rows[0]), err)
		case len(rows) == 1 && rows[0].required():
			return fmt.Errorf("%s: %s", w.where(&rows[0]), refused.Message)
		case refused.Operation >= 0 && refused.Operation < len(rows) && rows[refused.Operation].required():
			return fmt.Errorf("%s: %s", w.where(&rows[refused.Operation]), refused.Message)
		case refused.Operation >= 0 && refused.Operation < len(rows):
			rows[refused.Operation].err = errors.New(refused.Message)
		case len(rows) == 1:
			rows[0].err = errors.New(refused.Message)
		default: // the request is too large, or violates a deferred foreign key
			half := len(rows) / 2
			if err := w.write(ctx, rows[:half:half]); err != nil {
				return err
			}
			rows = rows[half:]
		}
	}
}

// nextKey counts an attempt, and returns its idempotency key.
func (w *writer) nextKey() string {
	for {
		w.attempts++
		key := fmt.Sprintf("%s-%d-%d", w.checkpoint.Key, w.checkpoint.Rows, w.attempts)
		if !slices.Contains(w.checkpoint.Aborted, key) {
			return key
		}
	}
}

// writeEach writes the rows that do not exist, each in a request of its own.
func (w *writer) writeEach(ctx context.Context, rows []row) error {
	outcomes, seen := make([]error, len(rows)), map[string]bool{}
	requests, ctx := errgroup.WithContext(ctx)
	requests.SetLimit(Concurrency)
	for i, r := range rows {
		b := &batch{keep: true}
		outcomes[i] = w.model.write(b, r)
		if seen[r.id] {
			outcomes[i] = client.ErrAlreadyExists
		}
		if outcomes[i] != nil {
			continue
		}
		seen[r.id] = true
		requests.Go(func() error {
			err := b.commit(ctx, w.Client)
			var refused *client.Error
			switch {
			case err == nil || exists(err):
				outcomes[i] = err
			case errors.As(err, &refused) && isRowError(refused.Code):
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

// where names a row in a message.
func (im *importer) where(r *row) string {
	if r.line == 0 {
		return im.unit + " " + strconv.Quote(r.id)
	}
	return im.unit + " " + strconv.Itoa(r.line)
}

// maxDuplicates limits the warnings about repeated ids.
const maxDuplicates = 100

// count adds a row that was written or skipped to the result.
func (w *writer) count(r *row, skipped bool) {
	if skipped {
		w.checkpoint.Skipped++
		return
	}
	line, replaces := w.ids.add(r)
	if !replaces {
		w.checkpoint.Written++
		return
	}
	w.checkpoint.Replaced++
	if w.checkpoint.Replaced <= maxDuplicates {
		fmt.Fprintf(w.notes, "warning: %s %d has the same id as %[1]s %[3]d, and replaces it: %s\n",
			w.unit, r.line, line, clip(r.id))
	}
}

func (w *writer) reject(r *row, err error) {
	if errors.Is(err, errExpired) {
		w.checkpoint.Expired++
		return
	}
	w.checkpoint.Rejected++
	if !w.repeats.add(r.line, err) {
		fmt.Fprintf(w.notes, "%s: %v\n", w.where(r), err)
	}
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
