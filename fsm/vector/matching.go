package vector

import (
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Staged is a view of a collection's unexpired points that includes the uncommitted changes of the current
// log entry. Only the writer may use it, and only until the next change is staged.
type Staged struct {
	data *data // nil if the collection does not exist
	now  uint64
}

// Staged returns a view of a collection's points that includes uncommitted changes. The parameter now is the
// store's time, which determines which points have expired.
func (s *Store) Staged(collection string, now int64) Staged {
	s.begin()
	col, exists := s.latest([]byte(collection))
	if !exists {
		return Staged{}
	}
	return Staged{data: col.data.Load(), now: uint64(now)}
}

// Get returns the metadata of a point.
func (p Staged) Get(id string) (meta string, ok bool) {
	if p.data == nil {
		return "", false
	}
	row, exists := p.data.latest([]byte(id))
	if !exists || p.data.expired(row, p.now) {
		return "", false
	}
	return p.data.point(row).meta, true
}

// All yields the ids and the metadata, in an order that differs between nodes.
func (p Staged) All(yield func(id, meta string) bool) {
	if p.data == nil {
		return
	}
	for row := range p.data.rows {
		if p.data.diedAt(row) != 0 || p.data.expired(row, p.now) {
			continue
		}
		if point := p.data.point(row); !yield(point.id, point.meta) {
			return
		}
	}
}

// DeleteMatching stages a delete by filter. ids lists the matching points in order, truncated to
// r.Limit()+1 entries; the extra entry shows that more points match than may be deleted.
func (s *Store) DeleteMatching(c *record.Change, r *record.DocDelete, ids []string) record.Result {
	s.begin()
	res := record.Result{Kind: record.KindVectorDeleteMatching, Offset: c.Offset}
	col, exists := s.latest(r.Collection)
	if !exists {
		res.Fault = collectionNotFound()
		return res
	}
	more := len(ids) > r.Limit()
	if more && r.All {
		res.Fault = fault.New(fault.InvalidArgument,
			"more than %d vectors match, which is the most that a transaction deletes", r.Limit())
		return res
	}
	ids = ids[:min(len(ids), r.Limit())]
	c.Grow(len(ids))
	for _, id := range ids {
		key := []byte(id)
		row, _ := col.data.Load().latest(key)
		s.removeRow(c, col, row, key, 0)
	}
	res.Offset, res.Count, res.More = c.Offset, uint64(len(ids)), more
	return res
}
