package partial

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"

	"github.com/RoaringBitmap/roaring/v2/roaring64"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

// A copier writes rows to a cluster that may already have some of them. It needs no checkpoint file,
// because writing a row again changes nothing.
type copier struct {
	*client.Client
	// overwrite makes the copier replace existing rows with the same id instead of skipping them.
	overwrite bool
	// keepOrphans makes the copier write SQL rows even if they violate a foreign key.
	keepOrphans bool
	// dryRun makes the copier only count rows. Rows that already exist count as skipped.
	dryRun bool
	notes  io.Writer
	bar    *bulk.Bar
}

// A rowSet provides the rows to copy for one collection, table or range of keys.
type rowSet struct {
	name  string // the name shown to the user, such as doc/books
	model bulk.Model
	size  int // number of rows
	// rows yields the rows, in the same order each time it is iterated.
	rows iter.Seq2[row.Row, error]

	// The following fields are set by copier.compare.
	found    bulk.Result      // the counts that a dry run reports
	existing roaring64.Bitmap // the indexes of the rows that already exist in the cluster
}

// A match is the result of comparing a source row with the row that has the same id in the cluster.
type match int

const (
	absent match = iota
	equal
	different
)

// A matchedRow is a row that was compared with the cluster.
type matchedRow struct {
	row.Row
	match match
}

// compare determines which rows of the given set already exist in the cluster, and stores the result in
// set.existing and set.found. The iterator must yield the comparison of every row, in the same order as
// set.rows.
func (c *copier) compare(ctx context.Context, set *rowSet, matches iter.Seq2[matchedRow, error]) error {
	c.bar.Reset(int64(set.size))
	defer c.bar.Clear()
	position := 0
	for r, err := range matches {
		switch {
		case err != nil || ctx.Err() != nil:
			return cmp.Or(err, ctx.Err())
		case errors.Is(set.model.Write(&bulk.Batch{}, r.Row), bulk.ErrExpired):
			set.found.Expired++
		case r.match == absent:
			set.found.Written++
		default:
			set.found.Skipped++
			set.existing.AddInt(position)
			if r.match == different {
				set.found.Differing++
			}
		}
		position++
		c.bar.Show(int64(position), position)
	}
	return nil
}

// copy writes the rows of set to the cluster, using m to turn each row into a write. Unless c.overwrite is
// set, rows that already exist are skipped.
func (c *copier) copy(ctx context.Context, set *rowSet, m bulk.Model) (bulk.Result, error) {
	if c.dryRun {
		return set.found, nil
	}
	rows, kept := set.rows, 0
	if !c.overwrite {
		rows, kept = set.missing(), set.found.Skipped
	}
	c.bar.Reset(int64(set.size - kept))
	defer c.bar.Clear()
	w := &bulk.Writer{
		Client: c.Client, Model: m, Checkpoint: bulk.NewCheckpoint(), Unit: set.name, Notes: c.notes,
		SkipExisting: !c.overwrite, KeepOrphans: c.keepOrphans,
	}
	w.Progress = func() { c.bar.Show(int64(w.Checkpoint.Rows), w.Checkpoint.Rows) }
	err := w.CopyAll(ctx, rows)
	done := w.Checkpoint.Result
	// done.Skipped counts rows that the comparison did not find in the cluster, but that could not be
	// inserted. Count them as differing: either another client has written them since, or they conflict
	// with another row on a unique column.
	done.Differing = set.found.Differing + done.Skipped
	done.Skipped += kept
	return done, err
}

// missing yields the rows that copier.compare did not find in the cluster.
func (s *rowSet) missing() iter.Seq2[row.Row, error] {
	return func(yield func(row.Row, error) bool) {
		position := 0
		for r, err := range s.rows {
			if (err != nil || !s.existing.ContainsInt(position)) && !yield(r, err) {
				return
			}
			position++
		}
	}
}
