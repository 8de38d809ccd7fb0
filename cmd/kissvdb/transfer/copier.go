package transfer

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"iter"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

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
	size  int // number of rows
	rows  iter.Seq2[row, error]
	// find returns client.ErrNotFound if the cluster lacks a row; nil = it lacks all.
	find func(context.Context, row) error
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

// count looks up each row in the cluster.
func (c *copier) count(ctx context.Context, set *rowSet) (done Result, err error) {
	var found atomic.Int64
	requests, ctx := errgroup.WithContext(ctx)
	requests.SetLimit(Concurrency)
	for r, err := range set.rows {
		if err != nil || ctx.Err() != nil {
			return Result{}, cmp.Or(requests.Wait(), err, ctx.Err())
		}
		if errors.Is(set.model.write(&batch{}, r), errExpired) {
			done.Expired++
			continue
		}
		done.Written++
		c.bar.show(int64(done.Written), done.Written)
		if set.find == nil {
			continue
		}
		requests.Go(func() error {
			err := set.find(ctx, r)
			if errors.Is(err, client.ErrNotFound) {
				return nil
			}
			found.Add(1)
			return err
		})
	}
	err = requests.Wait()
	done.Skipped = int(found.Load())
	done.Written -= done.Skipped
	return done, err
}
