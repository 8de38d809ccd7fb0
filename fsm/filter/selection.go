package filter

import (
	"context"
	"fmt"
	"slices"
)

// maxProbes is the number of documents that a Selection matches one by one. After that, it is cheaper to
// evaluate the filters for all rows at once, with the inverted index.
const maxProbes = 512

// Selection pages through and counts the live rows that match a set of filters. It examines only candidate
// rows: if the filters require particular values, the candidates are the rows with the rarest of these
// values, and otherwise all rows are candidates. It is not safe for concurrent use.
type Selection struct {
	index  *Index
	rows   uint32
	source Source
	alive  func(row uint32) bool
	// filters holds the filters that each candidate must still be checked against.
	filters []*Filter

	// column is the column that supplies the candidates, or nil if all rows are candidates.
	column *column
	// posting is the index in column.postings of the posting that lists the candidates.
	posting uint32
	// name is the posting's key in Index.postingsByID.
	name string
	// size is an upper bound on the number of candidates.
	size int

	probes int
	// matches holds all rows that match the filters. It is nil until maxProbes documents have been matched
	// one by one.
	matches Bitmap
}

// Select returns a Selection of the live rows in [0, n) that match all filters. Nil filters are ignored. A
// row is live if alive(row) is true, and live rows must have distinct ids. n and source are as in Rows.
func (x *Index) Select(n uint32, source Source, alive func(row uint32) bool, filters ...*Filter) *Selection {
	s := &Selection{index: x, rows: n, source: source, alive: alive, size: int(n)}
	var chosen *node
	for _, f := range filters {
		if f == nil {
			continue
		}
		for nd := range f.root.conjuncts {
			if s.narrow(nd) {
				chosen = nd
			}
		}
	}
	for _, f := range filters {
		if f != nil && !f.followsFrom(chosen) {
			s.filters = append(s.filters, f)
		}
	}
	return s
}

// followsFrom reports whether f requires nothing but condition, so that every document that satisfies
// condition matches f. condition may be nil.
func (f *Filter) followsFrom(condition *node) bool {
	for nd := range f.root.conjuncts {
		if nd != condition {
			return false
		}
	}
	return true
}

// narrow replaces the candidates with the rows that satisfy nd, provided that nd requires one particular
// value and that fewer rows have this value than there are candidates. It reports whether it did so.
func (s *Selection) narrow(nd *node) bool {
	if nd.op != opEqual && nd.op != opIn && nd.op != opContains || len(nd.values) != 1 || s.size == 0 {
		return false
	}
	key := columnOf(nd)
	c := s.index.column(key, s.rows, s.source)
	defer c.mu.RUnlock()
	if c.rows.Load() < s.rows {
		return false
	}
	posting, found := c.ids[nd.values[0]]
	if !found {
		s.rows, s.size = 0, 0
		return true
	}
	size := c.postings[posting].count()
	if size >= s.size {
		return false
	}
	s.column, s.posting, s.size = c, posting, size
	s.name = fmt.Sprintf("%d%q%s", key.facet, key.path, nd.values[0])
	return true
}

// candidates appends the candidate rows in [from, end) to dst. It chooses end so that the range has at most
// rangeRows rows.
func (s *Selection) candidates(dst []uint32, from uint32) (rows []uint32, end uint32) {
	end = from + min(s.rows-from, rangeRows)
	if s.column == nil {
		dst = slices.Grow(dst, int(end-from))
		for row := from; row < end; row++ {
			dst = append(dst, row)
		}
		return dst, end
	}
	s.column.mu.RLock()
	defer s.column.mu.RUnlock()
	return s.column.postings[s.posting].appendRange(dst, from, end), end
}

// scan calls visit for each candidate, starting at row from. It stops early if ctx is done.
func (s *Selection) scan(ctx context.Context, from uint32, visit func(row uint32)) {
	var rows []uint32
	for from < s.rows && ctx.Err() == nil {
		rows, from = s.candidates(rows[:0], from)
		for _, row := range rows {
			visit(row)
		}
	}
}

// contains reports whether a candidate is selected. The result is meaningless once ctx has ended.
func (s *Selection) contains(ctx context.Context, row uint32) bool {
	switch {
	case s.matches != nil:
		return s.matches.Contains(row) && s.alive(row)
	case len(s.filters) == 0:
		return s.alive(row)
	case !s.alive(row) || ctx.Err() != nil:
		return false
	}
	if s.probes++; s.probes == maxProbes {
		s.evaluate()
	}
	id, doc := s.source(row)
	return !slices.ContainsFunc(s.filters, func(f *Filter) bool { return !f.Match(id, doc) })
}

// evaluate computes s.matches from the inverted index. If the cache has no room to index all rows, it
// leaves s.matches nil, and the candidates continue to be matched one by one. Computing s.matches without
// the index would read all documents just to fetch one page.
func (s *Selection) evaluate() {
	matches := FullBitmap(nil, s.rows)
	for _, f := range s.filters {
		rows, exact := s.index.superset(nil, f, s.rows, s.source)
		if exact < s.rows {
			return
		}
		matches.And(rows)
	}
	s.matches = matches
}

// Count returns the number of selected rows, or the error of ctx.
func (s *Selection) Count(ctx context.Context) (n int, err error) {
	s.scan(ctx, 0, func(row uint32) {
		if s.contains(ctx, row) {
			n++
		}
	})
	return n, ctx.Err()
}

// Page returns up to limit selected rows whose ids are greater than after, in byte order of their ids.
// limit must be at least 1. The only possible error is ctx.Err().
func (s *Selection) Page(ctx context.Context, after string, limit int) ([]uint32, error) {
	var page []uint32
	sorted := s.sorted(ctx)
	for i := s.seek(sorted.rows, after); i < len(sorted.rows) && len(page) < limit; i++ {
		if s.contains(ctx, sorted.rows[i]) {
			page = append(page, sorted.rows[i])
		}
	}
	s.scan(ctx, sorted.end, func(row uint32) {
		id := s.id(row)
		if id > after && (len(page) < limit || id < s.id(page[limit-1])) && s.contains(ctx, row) {
			page = page[:min(len(page), limit-1)]
			page = slices.Insert(page, s.seek(page, id), row)
		}
	})
	return page, ctx.Err()
}
