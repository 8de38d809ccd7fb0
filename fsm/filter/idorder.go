package filter

import (
	"context"
	"slices"
	"sort"
	"strings"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/fsm/cache"
)

const (
	// maxUnsorted is how many candidate rows may be missing from the cached list of rows sorted by id
	// (see idOrder). Selection.Page scans the missing rows one by one. If more rows are missing, Page
	// first adds them to the list.
	maxUnsorted = 512
	// rangeRows is the size of the row ranges in which a Selection reads and sorts its candidates.
	rangeRows = 1 << 16
)

// idOrder caches a list of rows sorted by id: either all rows, or the rows that have one particular value.
// Reads extend the list on demand, so writes need not maintain it.
type idOrder struct{ current atomic.Pointer[sortedRows] }

// sortedRows is an immutable version of an idOrder. It covers the rows below end.
type sortedRows struct {
	rows []uint32
	end  uint32
}

func (o *idOrder) load() sortedRows {
	if sorted := o.current.Load(); sorted != nil {
		return *sorted
	}
	return sortedRows{}
}

// sorted returns the candidate rows sorted by id. The result may cover only the first rows, or none, if the
// rest are too few to be worth sorting or the cache has no room.
func (s *Selection) sorted(ctx context.Context) sortedRows {
	var e *cache.Entry[idOrder]
	switch {
	case s.size <= maxUnsorted:
	case s.column == nil:
		e = s.index.allByID.Get(nil, "")
	default:
		e = s.index.postingsByID.Get(s.index.Cache, s.name)
	}
	if e == nil {
		return sortedRows{}
	}
	if s.size-len(e.Value.load().rows) > maxUnsorted {
		e.Build(func() (int64, bool) {
			bytes, done := s.extend(&e.Value)
			return bytes, done || ctx.Err() != nil
		})
	}
	sorted := e.Value.load()
	// The sorted list is shared, and a newer reader has added rows that did not exist when s was created.
	// Leave these rows out.
	if sorted.end > s.rows {
		isLater := func(row uint32) bool { return row >= s.rows }
		return sortedRows{slices.DeleteFunc(slices.Clone(sorted.rows), isLater), s.rows}
	}
	return sorted
}

// extend is a step of cache.Entry.Build that adds the next range of candidates to o.
func (s *Selection) extend(o *idOrder) (bytes int64, done bool) {
	old := o.load()
	if old.end >= s.rows {
		return 0, true
	}
	added, end := s.candidates(nil, old.end)
	s.sortByID(added)
	o.current.Store(&sortedRows{s.merge(old.rows, added), end})
	return 4 * int64(len(added)), end == s.rows
}

// merge merges two lists that are sorted by id. It uses exponential search, because old is
// usually much longer than added.
func (s *Selection) merge(old, added []uint32) []uint32 {
	if len(added) == 0 {
		return old
	}
	merged := make([]uint32, 0, len(old)+len(added))
	for _, row := range added {
		id, bound := s.id(row), 1
		for bound < len(old) && s.id(old[bound-1]) <= id {
			bound *= 2
		}
		n := bound/2 + s.seek(old[bound/2:min(bound, len(old))], id)
		merged, old = append(append(merged, old[:n]...), row), old[n:]
	}
	return append(merged, old...)
}

// seek returns the index of the first of the sorted rows whose id is greater than after.
func (s *Selection) seek(sorted []uint32, after string) int {
	return sort.Search(len(sorted), func(i int) bool { return s.id(sorted[i]) > after })
}

func (s *Selection) sortByID(rows []uint32) {
	slices.SortFunc(rows, func(a, b uint32) int { return strings.Compare(s.id(a), s.id(b)) })
}

func (s *Selection) id(row uint32) string {
	id, _ := s.source(row)
	return id
}
