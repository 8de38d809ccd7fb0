package state

import (
	"slices"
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

	undoLog []tombstoneChange // since the first savepoint of the entry; nil = there is none
}

type tombstoneChange struct {
	key string
	tombstone
	removed bool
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
	c.byKey, c.order, c.undoLog = r.byKey.Copy(), r.order.Copy(), nil
	return c
}

// add adds a key without a tombstone, and removes the oldest ones if necessary.
func (r *tombstones) add(key string, revision uint64) {
	r.tail++
	// The clone does not keep the item's memory alive, which includes the value.
	r.insert(strings.Clone(key), tombstone{revision: revision, position: r.tail})
	for r.bytes > maxTombstoneBytes {
		_, key, _ := r.order.Min()
		oldest, _ := r.remove(key)
		r.evicted, r.floor = oldest.position, max(r.floor, oldest.revision)
	}
}

// take returns the revision above which a new item of key starts, and removes the
// tombstone.
func (r *tombstones) take(key string) uint64 {
	if old, ok := r.remove(key); ok {
		return old.revision
	}
	return r.floor
}

func (r *tombstones) insert(key string, t tombstone) {
	r.byKey.Set(key, t)
	r.order.Load(t.position, key)
	r.bytes += len(key) + tombstoneOverhead
	r.log(tombstoneChange{key, t, false})
}

func (r *tombstones) remove(key string) (tombstone, bool) {
	t, ok := r.byKey.Delete(key)
	if ok {
		key, _ = r.order.Delete(t.position)
		r.bytes -= len(key) + tombstoneOverhead
		r.log(tombstoneChange{key, t, true})
	}
	return t, ok
}

func (r *tombstones) log(c tombstoneChange) {
	if r.undoLog != nil {
		r.undoLog = append(r.undoLog, c)
	}
}

// savepoint returns a function that undoes all later changes, until commit. A copy of the trees
// would do the same, but then each transaction would copy the nodes that it visits.
func (r *tombstones) savepoint() (undo func()) {
	if r.undoLog == nil {
		r.undoLog = []tombstoneChange{}
	}
	before := *r
	return func() {
		for _, c := range slices.Backward(r.undoLog[len(before.undoLog):]) {
			if c.removed {
				r.insert(c.key, c.tombstone)
			} else {
				r.remove(c.key)
			}
		}
		*r = before
	}
}

// commit ends an entry.
func (r *tombstones) commit() { r.undoLog = nil }
