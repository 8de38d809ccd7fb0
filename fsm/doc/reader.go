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

// Reader is a read-only view of the documents of a collection at one offset.
type Reader struct {
	name string // the collection's name followed by a colon
	// segments holds the collection's segments. The writer can still append rows to the final segment, and
	// the Reader must not see them. Reader.last therefore holds the final segment's rows as of the Reader's
	// creation.
	segments  []*segment
	last      []row
	documents int // the number of documents, including expired and out-of-scope documents
	live      int // the number of visible documents, or -1 if they must be counted
	offset    uint64
	now       int64
	where     *filter.Filter // the filter for the documents that the reader may see; nil allows all
	order     *order         // the ordered index that Prepare has chosen, or nil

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

// Within limits r to the documents in scope, in place of any earlier scope, and returns r. It undoes Prepare, whose choice
// of an index depends on the scope.
func (r *Reader) Within(scope *filter.Scope) *Reader {
	r.order = nil
	if r.where = scope.Of(record.Documents, r.Name()); r.where != nil {
		r.live = -1
	}
	return r
}

// rows returns the rows that segment i had when the reader was created.
func (r *Reader) rows(i int) []row {
	if i == len(r.segments)-1 {
		return r.last
	}
	return r.segments[i].rows
}

// source returns a function that looks up the id and the document in a row of segment i.
func (r *Reader) source(i int) filter.Source {
	rows, idStart := r.rows(i), len(record.DocumentPrefix)+len(r.name)
	return func(row uint32) (id, doc string) { return rows[row].item.Key()[idStart:], rows[row].item.Value() }
}

// liveRows returns the rows of segment i that are alive and within the reader's scope. It reuses the memory
// of dst.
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

// Count returns the number of documents that match f. It returns the same errors as Find.
func (r *Reader) Count(ctx context.Context, f *filter.Filter) (n int, err error) {
	if f == nil && r.live >= 0 {
		return r.live, ctx.Err()
	}
	if err := r.CheckWork(ctx, f); err != nil {
		return 0, err
	}
	r.prefillWords(ctx, f.AppendWordPaths(nil))
	var matches filter.Bitmap
	for i := range r.segments {
		if err := ctx.Err(); err != nil {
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

// matches returns the rows of segment i that match f and are within the reader's scope, including dead
// rows. It reuses the memory of dst.
func (r *Reader) matches(dst filter.Bitmap, f *filter.Filter, i int) filter.Bitmap {
	n, source, index := uint32(len(r.rows(i))), r.source(i), &r.segments[i].index
	dst = index.Rows(dst, cmp.Or(f, r.where), n, source)
	if f != nil {
		index.Restrict(dst, r.where, n, source)
	}
	return dst
}

// bitmapPool holds scratch buffers for searches. Each buffer has two bitmaps per segment.
var bitmapPool = sync.Pool{New: func() any { return new([][2]text.Set) }}

// takeBitmaps returns a buffer from bitmapPool that is sized for the given number of segments.
func takeBitmaps(segments int) *[][2]text.Set {
	buffers := bitmapPool.Get().(*[][2]text.Set)
	*buffers = slices.Grow((*buffers)[:0], segments)[:segments]
	return buffers
}

// CheckWork returns the error that Find would return if f is too expensive to evaluate on some document. It
// also fails if ctx ends.
func (r *Reader) CheckWork(ctx context.Context, f *filter.Filter) error {
	for i := range r.segments {
		if err := r.check(ctx, f, i); err != nil {
			return err
		}
	}
	return nil
}

// check returns an error if ctx has ended, or if f is too expensive to evaluate on a document in segment i.
func (r *Reader) check(ctx context.Context, f *filter.Filter, i int) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	rows, source := r.rows(i), r.source(i)
	sees := func(row uint32) bool { return rows[row].alive(r.offset, r.now) && r.where.Match(source(row)) }
	return r.segments[i].index.CheckWork(f, uint32(len(rows)), source, sees)
}
