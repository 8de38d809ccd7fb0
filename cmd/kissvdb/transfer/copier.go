package transfer

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"iter"

	"github.com/RoaringBitmap/roaring/v2/roaring64"

	"github.com/kissvdb/kissvdb/api/client"
)

// A copier writes rows to a cluster that may have some of them. It needs no checkpoint: writing
// a row again changes nothing.
type copier struct {
	*client.Client
	overwrite bool // rows replace those with the same id
	dryRun    bool // nothing is written, and rows that exist count as skipped
	notes     io.Writer
	bar       *bar
}

// A rowSet is the rows of a collection, a table or a range of keys.
type rowSet struct {
	name  string // such as doc/books
	model model
	size  int                   // number of rows
	rows  iter.Seq2[row, error] // always in the same order

	// Set by copier.compare.
	found    Result           // what a dry run reports
	existing roaring64.Bitmap // the positions of the rows that the cluster has
}

// A match is how a row compares with the cluster's row of the same id.
type match int

const (
	absent match = iota
	equal
	different
)

// A matchedRow is a row that was compared with the cluster.
type matchedRow struct {
	row
	match match
}

// compare records which rows of a set the cluster has. matches yields them all, in their order.
func (c *copier) compare(ctx context.Context, set *rowSet, matches iter.Seq2[matchedRow, error]) error {
	*c.bar = *newBar(c.bar.out, int64(set.size))
	defer c.bar.clear()
	position := 0
	for r, err := range matches {
		switch {
		case err != nil || ctx.Err() != nil:
			return cmp.Or(err, ctx.Err())
		case errors.Is(set.model.write(&batch{}, r.row), errExpired):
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
		c.bar.show(int64(position), position)
	}
	return nil
}

// copy writes the rows of a set with a model.
func (c *copier) copy(ctx context.Context, set *rowSet, m model) (Result, error) {
	if c.dryRun {
		return set.found, nil
	}
	rows, kept := set.rows, 0
	if !c.overwrite {
		rows, kept = set.missing(), set.found.Skipped
	}
	*c.bar = *newBar(c.bar.out, int64(set.size-kept))
	defer c.bar.clear()
	im := &importer{
		Import: &Import{Client: c.Client, SkipExisting: !c.overwrite},
		model:  m, unit: set.name, notes: c.notes, checkpoint: &checkpoint{Key: keyPrefix + rand.Text()},
	}
	im.progress = func() { c.bar.show(int64(im.checkpoint.Rows), im.checkpoint.Rows) }
	err := im.copyAll(ctx, rows)
	done := im.checkpoint.Result
	// The writer skips rows that were written since the comparison, or whose unique values others have.
	done.Differing = set.found.Differing + done.Skipped
	done.Skipped += kept
	return done, err
}

// missing returns the rows that the cluster is not known to have.
func (s *rowSet) missing() iter.Seq2[row, error] {
	return func(yield func(row, error) bool) {
		position := 0
		for r, err := range s.rows {
			if (err != nil || !s.existing.ContainsInt(position)) && !yield(r, err) {
				return
			}
			position++
		}
	}
}
