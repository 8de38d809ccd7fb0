package doc

import (
	"cmp"
	"context"
	"math/bits"
	"slices"
	"sync"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/search"
	"github.com/kissvdb/kissvdb/fsm/text"
)

// Reader is the documents of a collection at one offset.
type Reader struct {
	name      string     // with a colon
	segments  []*segment // of the last one, only the rows in last are visible
	last      []row
	documents int // including expired ones, and those outside its scope
	live      int // the number of documents; -1 = they must be counted
	offset    uint64
	now       int64
	where     *filter.Filter // of the documents that exist for the reader
	order     *order         // nil = its finds have none

	vocabulary *search.Vocabulary
}

// Name returns the name of the collection.
func (r *Reader) Name() string { return r.name[:len(r.name)-1] }

// Readers returns a Reader for each collection, in byte order of their names.
func (x *Index) Readers(offset uint64, now int64) []*Reader {
	readers := make([]*Reader, 0, x.collections.Len())
	x.collections.Scan(func(name string, c *collection) bool {
		readers = append(readers, c.reader(name, offset, now))
		return true
	})
	slices.SortFunc(readers, func(a, b *Reader) int { return cmp.Compare(a.Name(), b.Name()) })
	return readers
}

// Reader returns the documents of a collection. offset and now are the current offset
// and time of the store.
func (x *Index) Reader(collection string, offset uint64, now int64) *Reader {
	name := collection + ":"
	c, ok := x.collections.Get(name)
	if !ok {
		return &Reader{name: name, offset: offset, now: now}
	}
	return c.reader(name, offset, now)
}

func (c *collection) reader(name string, offset uint64, now int64) *Reader {
	live := c.live
	if c.expiring > 0 {
		live = -1
	}
	return &Reader{name: name, segments: c.segments, last: c.segments[len(c.segments)-1].rows, live: live,
		documents: c.live, offset: offset, now: now, vocabulary: &c.vocabulary}
}

// Within limits r to the documents in a scope, and returns it.
func (r *Reader) Within(scope *filter.Scope) *Reader {
	if r.where = scope.Of(record.Documents, r.Name()); r.where != nil {
		r.live = -1
	}
	return r
}

// rows returns the visible rows of a segment.
func (r *Reader) rows(i int) []row {
	if i == len(r.segments)-1 {
		return r.last
	}
	return r.segments[i].rows
}

// source returns the documents of a segment.
func (r *Reader) source(i int) filter.Source {
	rows, idStart := r.rows(i), len(record.DocumentPrefix)+len(r.name)
	return func(row uint32) (id, doc string) { return rows[row].item.Key()[idStart:], rows[row].item.Value() }
}

// liveRows returns the rows of a segment that exist for the reader, in the memory of dst.
func (r *Reader) liveRows(dst filter.Bitmap, i int) filter.Bitmap {
	rows := r.rows(i)
	live := r.segments[i].index.Rows(dst, r.where, uint32(len(rows)), r.source(i))
	for w := range live {
		for mortal := live[w] & r.segments[i].mortal[w].Load(); mortal != 0; mortal &= mortal - 1 {
			if row := w*64 + bits.TrailingZeros64(mortal); !rows[row].alive(r.offset, r.now) {
				live.Unset(uint32(row))
			}
		}
	}
	return live
}

// Count returns the number of documents that match. The errors are those of Find.
func (r *Reader) Count(ctx context.Context, f *filter.Filter) (n int, err error) {
	if f == nil && r.live >= 0 {
		return r.live, ctx.Err()
	}
	var matches filter.Bitmap
	for i := range r.segments {
		if err := r.check(ctx, f, i); err != nil {
			return 0, err
		}
		rows := r.rows(i)
		matches = r.matches(matches, f, i)
		for row := range matches.All {
			if rows[row].alive(r.offset, r.now) {
				n++
			}
		}
	}
	return n, nil
}

// matches returns the visible rows of a segment that match, dead ones included, in the memory of dst.
func (r *Reader) matches(dst filter.Bitmap, f *filter.Filter, i int) filter.Bitmap {
	n, source, index := uint32(len(r.rows(i))), r.source(i), &r.segments[i].index
	dst = index.Rows(dst, cmp.Or(f, r.where), n, source)
	if f != nil {
		index.Restrict(dst, r.where, n, source)
	}
	return dst
}

// bitmapPool reuses two bitmaps for each segment.
var bitmapPool = sync.Pool{New: func() any { return new([][2]text.Set) }}

// takeBitmaps returns the bitmaps of some segments from bitmapPool.
func takeBitmaps(segments int) *[][2]text.Set {
	buffers := bitmapPool.Get().(*[][2]text.Set)
	*buffers = slices.Grow((*buffers)[:0], segments)[:segments]
	return buffers
}

// CheckWork returns the error with which Find would refuse a filter for its work, or that of ctx.
func (r *Reader) CheckWork(ctx context.Context, f *filter.Filter) error {
	for i := range r.segments {
		if err := r.check(ctx, f, i); err != nil {
			return err
		}
	}
	return nil
}

// check returns the error of ctx, or that of a filter which takes too much work on a document of a
// segment.
func (r *Reader) check(ctx context.Context, f *filter.Filter, i int) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	rows, source := r.rows(i), r.source(i)
	sees := func(row uint32) bool { return rows[row].alive(r.offset, r.now) && r.where.Match(source(row)) }
	return r.segments[i].index.CheckWork(f, uint32(len(rows)), source, sees)
}
