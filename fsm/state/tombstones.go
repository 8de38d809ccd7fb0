package state

import (
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/spill"
)

const (
	// MaxTombstoneBytes is the memory limit for tombstones, unless a record lowers it. It affects
	// revisions, so it must be the same on every node.
	MaxTombstoneBytes = 64 << 20
	// maxEvictedBytes is how much of the tombstones one call of LimitTombstones removes at most.
	maxEvictedBytes = 1 << 20
	// tombstoneOverhead is the approximate memory of a tombstone without its key.
	tombstoneOverhead = 128
)

// tombstones contains the last revisions of deleted keys. A key that is created again
// continues from there, so that a compare-and-set with an old revision fails. Memory is
// limited: the oldest tombstone is removed first, and floor, above which keys without a
// tombstone start, is raised to its revision.
type tombstones struct {
	byKey spill.Map[string, tombstone]
	order spill.Map[uint64, string] // position -> key, oldest first
	tail  uint64                    // the last used position
	bytes int                       // by tombstoneOverhead and the size of the keys
	limit int                       // of bytes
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

func newTombstones(file *spill.File) tombstones {
	return tombstones{
		byKey: spill.NewMap(file, spill.MapCodec[string, tombstone]{Encode: encodeTombstone, Decode: decodeTombstone}),
		order: spill.NewMap(file, spill.MapCodec[uint64, string]{Encode: encodeKey, Decode: decodeKey}),
		limit: MaxTombstoneBytes,
	}
}

// TombstoneLimit returns the memory limit for tombstones. Only the writer may call it.
func (s *Store) TombstoneLimit() uint64 { return uint64(s.tombstones.limit) }

// LimitTombstones moves the memory limit for tombstones towards bytes, and reports whether it must
// be called again to get there. Only the writer may call it.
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

// add adds a key without a tombstone, and removes the oldest ones if necessary.
func (r *tombstones) add(key string, revision uint64) {
	r.tail++
	// The clone does not keep the item's memory alive, which includes the value.
	r.insert(strings.Clone(key), tombstone{revision: revision, position: r.tail})
	r.evict()
}

// evict removes the oldest tombstones until the rest is within the limit.
func (r *tombstones) evict() {
	for r.bytes > r.limit {
		_, key, _ := r.order.Min()
		oldest, ok := r.remove(key)
		if !ok {
			return // their file has failed
		}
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
