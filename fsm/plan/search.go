package plan

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// workPerLookup is the work of finding an item by its id, in the units of filter.MaxWork.
const workPerLookup = 500

// meter limits a search. Its errors end the search.
type meter interface {
	match(f *filter.Filter, id, value string) (bool, error)
	spend(work int64) error
}

// search runs a query on items.
type search struct {
	*Query
	items Items
	meter meter
}

// matches holds the ids of the first matches of a query, in the query's sort order.
type matches struct {
	ids      []string
	complete bool // true if ids contains every match
}

// suffice reports whether m contains at least n matches, or all matches that exist.
func (m matches) suffice(n int) bool { return m.complete || len(m.ids) >= n }

// hit is a matching item with its position in the sort order.
type hit struct {
	id    string
	place filter.Place
}

func (s *search) compare(a, b hit) int {
	return cmp.Or(s.sort.Compare(a.place, b.place), strings.Compare(a.id, b.id))
}

// scan returns the first n matches, skipping the items whose ids are in the given set.
func (s *search) scan(n int, except idSet) (matches, error) {
	all := s.items.All
	if id, ok := s.Filter.ID(); ok {
		all = s.lookUp(idSet{id: true})
	}
	candidates := func(yield func(id, value string) bool) {
		all(func(id, value string) bool { return except[id] || yield(id, value) })
	}
	if s.sort == nil && s.Collection.Model == record.Documents {
		return s.take(candidates, n)
	}
	hits, complete, err := s.rank(candidates, n)
	return matches{appendIDs(nil, hits), complete}, err
}

// lookUp iterates over the items with the given ids in no particular order, and skips ids that do not
// exist.
func (s *search) lookUp(ids idSet) iter.Seq2[string, string] {
	return func(yield func(id, value string) bool) {
		for id := range ids {
			if value, ok := s.items.Get(id); ok && !yield(id, value) {
				return
			}
		}
	}
}

// take returns the first n matches among candidates, which must already be in the query's sort order.
func (s *search) take(candidates iter.Seq2[string, string], n int) (found matches, err error) {
	for id, value := range candidates {
		ok, err := s.meter.match(s.Filter, id, value)
		if err != nil {
			return matches{}, err
		}
		if ok {
			found.ids = append(found.ids, id)
		}
		if len(found.ids) == n {
			return found, nil
		}
	}
	found.complete = true
	return found, nil
}

// rank filters and sorts candidates, and returns the first n matches. The candidates may come in any order,
// and the work charged to the meter does not depend on that order.
func (s *search) rank(candidates iter.Seq2[string, string], n int) (hits []hit, complete bool, err error) {
	complete = true
	trim := func() {
		slices.SortFunc(hits, s.compare)
		if len(hits) > n {
			hits, complete = hits[:n], false
		}
	}
	for id, value := range candidates {
		ok, err := s.meter.match(s.Filter, id, value)
		if err == nil && ok {
			err = s.meter.spend(workPerLookup + s.sort.Work(len(value)))
		}
		if err != nil {
			return nil, false, err
		}
		if !ok {
			continue
		}
		h := hit{id, s.sort.AppendPlace(nil, id, value)}
		if !complete && s.compare(h, hits[n-1]) > 0 {
			continue
		}
		if hits = append(hits, h); len(hits) > 2*n {
			trim()
		}
	}
	trim()
	return hits, complete, nil
}

// revise updates the matches that an earlier search has found. It returns the first n matches, or fewer if
// the rest cannot be determined without a scan. The given set of ids must contain every item that was
// written since the earlier search, but need not contain deleted items.
func (s *search) revise(old matches, changed idSet, n int) (found matches, err error) {
	candidates := changed
	if id, ok := s.Filter.ID(); ok && len(changed) > 0 {
		candidates = nil
		if changed[id] {
			candidates = idSet{id: true}
		}
	}
	if err := s.meter.spend(workPerLookup * int64(len(candidates))); err != nil {
		return matches{}, err
	}
	fresh, complete, err := s.rank(s.lookUp(candidates), n)
	if err != nil {
		return matches{}, err
	}
	for _, id := range old.ids {
		if len(found.ids) >= n {
			return matches{ids: found.ids[:n]}, nil
		}
		value, exists := s.items.Get(id)
		if !exists || changed[id] {
			continue
		}
		if len(fresh) > 0 {
			before, _ := slices.BinarySearchFunc(fresh, hit{id, s.sort.AppendPlace(nil, id, value)}, s.compare)
			found.ids, fresh = appendIDs(found.ids, fresh[:before]), fresh[before:]
		}
		found.ids = append(found.ids, id)
	}
	// The remaining new matches sort after all old matches. Append them only if the old list was complete.
	// Otherwise, a match that the old list omitted might belong before them.
	if old.complete {
		found.ids = appendIDs(found.ids, fresh)
	}
	found.complete = old.complete && complete && len(found.ids) <= n
	found.ids = found.ids[:min(len(found.ids), n)]
	return found, nil
}

func appendIDs(ids []string, hits []hit) []string {
	for i := range hits {
		ids = append(ids, hits[i].id)
	}
	return ids
}
