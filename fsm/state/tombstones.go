package state

import (
	"strings"

	"github.com/tidwall/btree"
)

const (
	// maxTombstoneBytes is the memory limit for tombstones. It affects revisions, so it
	// must be the same on every node.
	maxTombstoneBytes = 64 << 20
	// tombstoneOverhead is the approximate memory of a tombstone without its key.
	tombstoneOverhead = 128
)

// tombstones contains the last revisions of deleted keys. A key that is created again
// continues from there, so that a compare-and-set with an old revision fails. Memory is
// limited: the oldest tombstone is removed first, and floor, above which keys without a
// tombstone start, is raised to its revision.
type tombstones struct {
	byKey *btree.Map[string, tombstone]
	order *btree.Map[uint64, string] // position -> key, oldest first
	tail  uint64                     // the last used position
	bytes int                        // by tombstoneOverhead and the size of the keys
	floor uint64

	evicted uint64 // the newest position that was removed to limit the memory
}

type tombstone struct {
	revision uint64
	position uint64
}

func newTombstones() tombstones {
	return tombstones{byKey: &btree.Map[string, tombstone]{}, order: &btree.Map[uint64, string]{}}
}

// copy returns a copy in O(1).
func (r *tombstones) copy() tombstones {
	c := *r
	c.byKey, c.order = r.byKey.Copy(), r.order.Copy()
	return c
}

// add adds a key without a tombstone, and removes the oldest ones if necessary.
func (r *tombstones) add(key string, revision uint64) {
	key = strings.Clone(key) // do not keep the item's memory alive, which includes the value
	r.tail++
	r.byKey.Set(key, tombstone{revision: revision, position: r.tail})
	r.order.Load(r.tail, key)
	r.bytes += len(key) + tombstoneOverhead
	for r.bytes > maxTombstoneBytes {
		r.evictOldest()
	}
}

func (r *tombstones) evictOldest() {
	position, key, _ := r.order.PopMin()
	r.evicted = position
	old, _ := r.byKey.Delete(key)
	r.bytes -= len(key) + tombstoneOverhead
	r.floor = max(r.floor, old.revision)
}

// take returns the revision above which a new item of key starts, and removes the
// tombstone.
func (r *tombstones) take(key string) uint64 {
	old, ok := r.byKey.Delete(key)
	if !ok {
		return r.floor
	}
	r.order.Delete(old.position)
	r.bytes -= len(key) + tombstoneOverhead
	return old.revision
}
