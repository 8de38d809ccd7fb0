package state

import "github.com/kissvdb/kissvdb/fsm/tree"

// expiryIndex holds the items that expire, sorted by deadline and then by key, so that every node deletes
// them in the same order.
type expiryIndex struct {
	byDeadline tree.Set[*Item]
}

func expiresBefore(a, b *Item) bool {
	if a.ExpiresAt != b.ExpiresAt {
		return a.ExpiresAt < b.ExpiresAt
	}
	return a.Key() < b.Key()
}

// replace removes old and adds item. Either may be nil or have no deadline.
func (x expiryIndex) replace(old, item *Item) {
	if old != nil && old.ExpiresAt != 0 {
		x.byDeadline.Delete(old)
	}
	if item != nil && item.ExpiresAt != 0 {
		x.byDeadline.Set(item)
	}
}

// next returns the item with the earliest deadline.
func (x expiryIndex) next() (*Item, bool) { return x.byDeadline.Min() }

// due returns up to limit items that have expired at now.
func (x expiryIndex) due(now int64, limit uint64) []*Item {
	var items []*Item
	x.byDeadline.Scan(func(item *Item) bool {
		if !item.Expired(now) || uint64(len(items)) >= limit {
			return false
		}
		items = append(items, item)
		return true
	})
	return items
}
