package vector

import (
	"cmp"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/tree"
)

// deadline is when a point expires.
type deadline struct {
	at uint64 // expiry time in Unix milliseconds
	id string
}

// newDeadlines returns an empty list of deadlines. They are ordered by time, and by id
// for equal times, so that every node deletes the points in the same order.
func newDeadlines() tree.Set[deadline] {
	return tree.NewSet(func(a, b deadline) bool {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.id, b.id)) < 0
	})
}

// newExpiring returns an empty list of collections, ordered by their earliest deadlines.
func newExpiring() tree.Set[*collection] {
	return tree.NewSet(func(a, b *collection) bool {
		return cmp.Or(cmp.Compare(a.earliest, b.earliest), cmp.Compare(a.incarnation, b.incarnation)) < 0
	})
}

// replaceDeadlines replaces the deadlines of the points that the current entry has
// changed. It is called before these changes become visible.
func (c *collection) replaceDeadlines(d *data) {
	if !d.expiring {
		return
	}
	for id, change := range d.changed {
		if old, existed := d.ids[id]; existed {
			c.deadlines.Delete(deadline{d.expiresAt(old), id})
		}
		if change.live {
			c.addDeadline(d.expiresAt(change.row), id)
		}
	}
}

// addDeadline records that the point id expires at the given time. It does nothing if at is zero.
func (c *collection) addDeadline(at uint64, id string) {
	if at != 0 {
		c.deadlines.Set(deadline{at, id})
	}
}

// scheduleExpiry updates the position of a collection in s.expiring.
func (s *Store) scheduleExpiry(c *collection) {
	next, _ := c.deadlines.Min()
	if next.at == c.earliest {
		return
	}
	s.unscheduleExpiry(c)
	if c.earliest = next.at; c.earliest != 0 {
		s.expiring.Set(c)
	}
}

// unscheduleExpiry removes a collection from s.expiring.
func (s *Store) unscheduleExpiry(c *collection) {
	if c.earliest != 0 {
		s.expiring.Delete(c)
		c.earliest = 0
	}
}

// NextExpiry returns when the next point expires, in Unix milliseconds. Only the writer may call it.
func (s *Store) NextExpiry() (ms int64, ok bool) {
	c, ok := s.expiring.Min()
	if !ok {
		return 0, false
	}
	return int64(c.earliest), true
}

// Expire stages the deletion of up to limit expired points, and returns how many it deleted. Only the
// writer may call it.
func (s *Store) Expire(c *record.Change, limit uint64) (deleted uint64) {
	s.loadExpired(c.Time)
	if next, ok := s.NextExpiry(); !ok || next > c.Time {
		return 0
	}
	s.begin()
	now := uint64(c.Time)
	s.expiring.Scan(func(col *collection) bool {
		if latest, exists := s.latest(col.key); !exists || latest != col {
			// An earlier record of the same log entry has dropped the collection.
			return true
		}
		d := col.data.Load()
		col.deadlines.Scan(func(due deadline) bool {
			if due.at > now || deleted == limit {
				return false
			}
			id := []byte(due.id)
			if row, exists := d.latest(id); exists && d.expired(row, now) {
				s.removeRow(c, col, row, id, record.TTL)
				deleted++
			}
			return true
		})
		return col.earliest <= now && deleted < limit
	})
	return deleted
}
