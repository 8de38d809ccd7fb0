package state

import (
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/spill"
	"github.com/kissvdb/kissvdb/fsm/tree"
)

const (
	// MaxTombstoneBytes is the memory limit for tombstones, unless a record lowers it. It affects
	// revisions, so it must be the same on every node.
	MaxTombstoneBytes = 64 << 20
	// maxEvictedBytes is about how many bytes of tombstones one call of LimitTombstones may evict.
	maxEvictedBytes = 1 << 20
	// tombstoneOverhead is the approximate memory of a tombstone without its key.
	tombstoneOverhead = 128
)

// tombstones remembers the last revisions of deleted keys. A key that is created again continues from its
// last revision, so that a compare-and-set with an old revision fails.
//
// To limit memory, the oldest tombstones are evicted. floor is the highest revision of any evicted
// tombstone, and a new key without a tombstone starts above floor.
type tombstones struct {
	byKey tree.Set[tombstone]
	order tree.Set[tombstone] // the tombstones in the order of deletion, oldest first
	tail  uint64              // the position (sequence number) of the most recently added tombstone
	bytes int                 // the size of all keys, plus tombstoneOverhead for each
	limit int                 // the memory limit in bytes
	floor uint64

	evicted uint64 // the position of the newest evicted tombstone

	undoLog []tombstoneChange // the changes since the entry's first savepoint, or nil without a savepoint
}

type tombstoneChange struct {
	tombstone
	removed bool
}

type tombstone struct {
	key      string
	revision uint64
	position uint64
}

func newTombstones(file *spill.File) tombstones {
	byKey := func(a, b tombstone) bool { return a.key < b.key }
	byPosition := func(a, b tombstone) bool { return a.position < b.position }
	return tombstones{
		byKey: spill.NewSet(file, byKey, tombstoneCodec(appendTombstoneKey)),
		order: spill.NewSet(file, byPosition, tombstoneCodec(appendPosition)),
		limit: MaxTombstoneBytes,
	}
}

// TombstoneLimit returns the memory limit for tombstones. Only the writer may call it.
func (s *Store) TombstoneLimit() uint64 { return uint64(s.tombstones.limit) }

// LimitTombstones sets the memory limit for tombstones to the given number of bytes. One call evicts only
// about maxEvictedBytes, so it reports whether it must be called again to reach the new limit. Only the
// writer may call it.
func (s *Store) LimitTombstones(bytes uint64) (more bool) {
	r, wanted := &s.tombstones, int(min(bytes, MaxTombstoneBytes))
	r.limit = max(wanted, r.bytes-maxEvictedBytes)
	r.evict()
	return r.limit > wanted
}

// copy returns a copy in O(1).
func (r *tombstones) copy() tombstones {
	c := *r
	c.byKey, c.order, c.undoLog = r.byKey.Copy(), r.order.Copy(), nil
	return c
}

// add adds a tombstone for key, which must not have one yet, and evicts the oldest tombstones if the limit
// is exceeded.
func (r *tombstones) add(key string, revision uint64) {
	r.tail++
	// Clone the key, because it shares its allocation with the item's value and would keep the value alive.
	r.insert(tombstone{key: strings.Clone(key), revision: revision, position: r.tail})
	r.evict()
}

// evict removes the oldest tombstones until the rest is within the limit.
func (r *tombstones) evict() {
	for r.bytes > r.limit {
		first, _ := r.order.Min()
		oldest, ok := r.remove(first.key)
		if !ok {
			return // This happens only after an error of the spill file.
		}
		r.evicted, r.floor = oldest.position, max(r.floor, oldest.revision)
	}
}

// take removes the tombstone of key and returns its revision. If key has no tombstone, it returns the
// highest revision of any evicted tombstone. A new item with this key must get a higher revision than the
// result.
func (r *tombstones) take(key string) uint64 {
	if old, ok := r.remove(key); ok {
		return old.revision
	}
	return r.floor
}

func (r *tombstones) insert(t tombstone) {
	r.byKey.Set(t)
	r.order.Load(t)
	r.bytes += len(t.key) + tombstoneOverhead
	r.log(tombstoneChange{t, false})
}

func (r *tombstones) remove(key string) (tombstone, bool) {
	t, ok := r.byKey.Delete(tombstone{key: key})
	if ok {
		r.order.Delete(t)
		r.bytes -= len(key) + tombstoneOverhead
		r.log(tombstoneChange{t, true})
	}
	return t, ok
}

func (r *tombstones) log(c tombstoneChange) {
	if r.undoLog != nil {
		r.undoLog = append(r.undoLog, c)
	}
}

// savepoint returns a function that undoes all later changes, and is valid until commit. It uses an undo
// log, because a copy-on-write copy of the trees would make each transaction copy every node that it
// visits.
func (r *tombstones) savepoint() (undo func()) {
	if r.undoLog == nil {
		r.undoLog = []tombstoneChange{}
	}
	before := *r
	return func() {
		for _, c := range slices.Backward(r.undoLog[len(before.undoLog):]) {
			if c.removed {
				r.insert(c.tombstone)
			} else {
				r.remove(c.key)
			}
		}
		*r = before
	}
}

// commit discards the undo log at the end of an entry.
func (r *tombstones) commit() { r.undoLog = nil }
