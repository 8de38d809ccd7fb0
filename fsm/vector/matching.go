package vector

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// DeleteMatching stages the deletion of the points whose metadata matches a filter. It scans
// all points and uses no index, because the result must not depend on what a node has indexed.
// An error is fatal: a newer version wrote the filter.
func (s *Store) DeleteMatching(c *record.Change, r *record.VectorDeleteMatching) (record.Result, error) {
	s.begin()
	res := record.Result{Kind: record.KindVectorDeleteMatching, Offset: c.Offset}
	col, exists := s.latest(r.Collection)
	if !exists {
		res.Fault = collectionNotFound()
		return res, nil
	}
	f, err := filter.ParseStored(r.Filter, c.Format < record.FormatWords)
	if err != nil {
		return res, fmt.Errorf("filter of a delete: %w", err)
	}
	del := (*record.DocDelete)(r)
	c.Examined += col.stagedStats.live
	return s.deleteFirst(c, col, del, col.data.Load().matching(f, del.Limit()+1, uint64(c.Time))), nil
}

// DeleteSelected is DeleteMatching for a filter whose matches are known. ids has the lowest ones in
// order, or all if complete is set; they may have expired. If they are too few to decide the
// result, or the collection does not exist, ok is false and nothing is staged.
func (s *Store) DeleteSelected(c *record.Change, r *record.DocDelete, ids []string, complete bool) (_ record.Result, ok bool) {
	s.begin()
	col, exists := s.latest(r.Collection)
	if !exists {
		return record.Result{}, false
	}
	d := col.data.Load()
	var found []uint32
	for i := 0; i < len(ids) && len(found) <= r.Limit(); i++ {
		if row, exists := d.latest([]byte(ids[i])); exists && !d.expired(row, uint64(c.Time)) {
			found = append(found, row)
		}
	}
	if !complete && len(found) <= r.Limit() {
		return record.Result{}, false
	}
	return s.deleteFirst(c, col, r, found), true
}

// deleteFirst stages the deletion of as many of the first matches as a record may delete.
func (s *Store) deleteFirst(c *record.Change, col *collection, r *record.DocDelete, found []uint32) record.Result {
	res := record.Result{Kind: record.KindVectorDeleteMatching, Offset: c.Offset}
	if res.More = len(found) > r.Limit(); res.More && r.All {
		res.More = false
		res.Fault = fault.New(fault.InvalidArgument, "more than %d vectors match, which is the most that a transaction deletes", r.Limit())
		return res
	}
	found = found[:min(len(found), r.Limit())]
	c.Grow(len(found))
	for _, row := range found {
		s.removeRow(c, col, row, []byte(col.data.Load().point(row).id), 0)
	}
	res.Offset, res.Count = c.Offset, uint64(len(found))
	return res
}

// matching returns the rows of the first points that match, in the order of their ids,
// including changes by earlier records of the entry.
func (d *data) matching(f *filter.Filter, limit int, now uint64) []uint32 {
	var found []uint32
	sort := func() {
		slices.SortFunc(found, func(a, b uint32) int { return cmp.Compare(d.point(a).id, d.point(b).id) })
		found = found[:min(len(found), limit)]
	}
	last := "" // highest id among the best limit matches; empty until there are enough
	for row := range d.rows {
		p := d.point(row)
		if d.diedAt(row) != 0 || d.expired(row, now) || last != "" && p.id > last || !f.Match(p.id, p.meta) {
			continue
		}
		if found = append(found, row); len(found) == 2*limit {
			sort()
			last = d.point(found[limit-1]).id
		}
	}
	sort()
	return found
}
