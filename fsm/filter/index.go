package filter

import (
	"sync"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/fsm/cache"
	"github.com/kissvdb/kissvdb/fsm/text"
)

// Index evaluates filters over rows whose documents are immutable. It is safe for concurrent use, and takes
// no memory until the first query.
//
// It has one column for each path that filters have used. A column lists the distinct values at the path,
// each with its rows. The first filter on a path costs one pass over the documents; later filters read only
// the new rows. Equality is a lookup, and every other operator is evaluated on each distinct value as in
// Match, so an index always agrees with Match.
//
// Columns are cache entries. If the cache has no room to index some rows, those rows are scanned.
type Index struct {
	// Cache limits the memory of the index. Nil means no limit.
	Cache   *cache.Cache
	columns cache.Map[column]
	// words holds a word index for each path, and the index of terms under the key termsName.
	words text.Index
	// largest caches the result of largestBelow. It is nil until a row has been measured.
	largest atomic.Pointer[extent]

	// allByID and postingsByID hold rows sorted by id, for Selection.Page. allByID is exempt from the cache
	// limit: it takes four bytes per row, and without it every page would read all rows.
	allByID, postingsByID cache.Map[idOrder]
}

// Source returns the id and the document of a row. The document is valid JSON, or empty for null. A Source
// must not call the index.
type Source func(row uint32) (id, doc string)

// queryPool recycles query objects, so that their scratch bitmaps are reused.
var queryPool = sync.Pool{New: func() any { return new(query) }}

// Rows returns the rows below n whose documents match f, in dst's memory if it fits. Once a row has been
// included in a call, its document must never change. source is called for the rows that are not indexed
// yet.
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

// superset is like Rows, but does not scan the rows that the cache had no room to index. The returned bitmap
// is correct for the row range [0, exact). It can contain false positives among the later rows.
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

// extent records the size of the largest document in the row range [0, rows).
type extent struct {
	rows  uint32
	bytes int
}

// CheckWork returns the error of Filter.Check if f is too expensive to evaluate on any of the first n rows.
// It skips a row if sees(row) is false. The check does not use the cached columns, so the state of the cache
// cannot decide whether a request is refused.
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

// largestBelow returns an upper bound on the size of the documents in the rows below n.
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
