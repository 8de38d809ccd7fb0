package transfer

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"iter"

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
	name   string // such as doc/books
	model  model
	size   int // number of rows
	rows   iter.Seq2[row, error]
	absent bool // the cluster does not have the collection or table
}

func (c *copier) copy(ctx context.Context, set *rowSet) (Result, error) {
	*c.bar = *newBar(c.bar.out, int64(set.size))
	defer c.bar.clear()
	if c.dryRun {
		return c.count(ctx, set)
	}
	im := &importer{
		Import: &Import{Client: c.Client, SkipExisting: !c.overwrite},
		model:  set.model, unit: set.name, notes: c.notes, checkpoint: &checkpoint{Key: keyPrefix + rand.Text()},
	}
	im.progress = func() { c.bar.show(int64(im.checkpoint.Rows), im.checkpoint.Rows) }
	err := im.copyAll(ctx, set.rows)
	return im.checkpoint.Result, err
}

// count compares the rows with those of the cluster.
func (c *copier) count(ctx context.Context, set *rowSet) (done Result, err error) {
	var existing idSet
	if !set.absent {
		if existing, err = readIDs(ctx, c.Client, set.model); err != nil {
			return done, err
		}
	}
	for r, err := range set.rows {
		switch {
		case err != nil || ctx.Err() != nil:
			return done, cmp.Or(err, ctx.Err())
		case errors.Is(set.model.write(&batch{}, r), errExpired):
			done.Expired++
		case existing.has(r.id):
			done.Skipped++
		default:
			done.Written++
		}
		rows := done.Written + done.Skipped + done.Expired
		c.bar.show(int64(rows), rows)
	}
	return done, nil
}
