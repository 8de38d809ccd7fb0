package filter

import (
	"sync"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/fsm/cache"
	"github.com/kissvdb/kissvdb/fsm/text"
)

// Index evaluates filters over rows whose documents are immutable. It is safe for
// concurrent use, and takes no memory until the first query.
//
// It has a column per path that filters have used: the distinct values at that path, each
// with its rows. The first filter on a path costs one pass over the documents, later ones
// only over new rows. Equality is a lookup; every other operator is evaluated as in
// Match, on each distinct value. So an index always agrees with Match.
//
// Columns are entries of a cache. Rows for which it has no room are scanned.
type Index struct {
	Cache   *cache.Cache // nil = no limit
	columns cache.Map[column]
	words   text.Index             // by path, and the terms under termsName
	largest atomic.Pointer[extent] // nil = no row was measured

	// Pages read these orders. The order of all rows is exempt from the limit of the cache: it takes
	// four bytes per row, and without it every page would read all rows.
	allByID, postingsByID cache.Map[idOrder]
}

// Source returns the id and the document of a row, which is valid JSON or empty for null. It
// must not use the index.
type Source func(row uint32) (id, doc string)

// queryPool reuses queries because of their bitmaps.
var queryPool = sync.Pool{New: func() any { return new(query) }}

// Rows returns the rows below n whose documents match f, in dst's memory if it
// fits. A row's document, once the row was below an n, must never change.
// source is called for the rows that a column does not cover.
func (x *Index) Rows(dst Bitmap, f *Filter, n uint32, source Source) Bitmap {
	if f == nil {
		return FullBitmap(dst, n)
	}
	dst, exact := x.superset(dst, f, n, source)
	for row := exact; row < n; row++ {
		if dst.Contains(row) && !f.Match(source(row)) {
			dst.Unset(row)
		}
	}
	return dst
}

// superset is like Rows, but uses only the columns. From the row exact on, the result may contain
// rows that do not match.
func (x *Index) superset(dst Bitmap, f *Filter, n uint32, source Source) (rows Bitmap, exact uint32) {
	dst = dst.sized(n)
	q := queryPool.Get().(*query)
	q.index, q.rows, q.source, q.exact = x, n, source, n
	q.add(dst, &f.root)
	exact = q.exact
	q.index, q.source = nil, nil
	queryPool.Put(q)
	return dst, exact
}

// extent is the size of the largest document among the first rows.
type extent struct {
	rows  uint32
	bytes int
}

// CheckWork returns the error of Filter.Check for any of the rows below n that a reader sees. So a
// request is refused whether or not its filter has columns.
func (x *Index) CheckWork(f *Filter, n uint32, source Source, sees func(row uint32) bool) error {
	if f == nil || f.Work(x.largestBelow(n, source)) <= MaxWork {
		return nil
	}
	for row := range n {
		id, doc := source(row)
		if f.Work(len(doc)) <= MaxWork || !sees(row) {
			continue
		}
		if _, err := f.Check(id, doc); err != nil {
			return err
		}
	}
	return nil
}

// largestBelow returns at least the size of the largest document among the rows below n.
func (x *Index) largestBelow(n uint32, source Source) int {
	var e extent
	if known := x.largest.Load(); known != nil {
		e = *known
	}
	if e.rows >= n {
		return e.bytes
	}
	for ; e.rows < n; e.rows++ {
		_, doc := source(e.rows)
		e.bytes = max(e.bytes, len(doc))
	}
	x.largest.Store(new(e))
	return e.bytes
}

// Bytes returns about how much memory the index takes.
func (x *Index) Bytes() int64 {
	return x.columns.Bytes() + x.words.Bytes() + x.allByID.Bytes() + x.postingsByID.Bytes()
}

// column returns a column, locked for reading. It covers the rows below n if the cache
// has room for them.
func (x *Index) column(key columnKey, n uint32, source Source) *column {
	var c *column
	if e := x.columns.Get(x.Cache, string(rune(key.facet))+key.path); e == nil {
		c = &column{}
	} else if c = &e.Value; c.rows.Load() < n {
		e.Build(func() (int64, bool) { return c.grow(key, n, source) })
	}
	c.mu.RLock()
	return c
}
