// Package state is the key-value store: an ordered map of keys to JSON values
// with revisions, compare-and-set and expiry.
//
// Only the applying goroutine, called the writer, makes changes. It stages them without a lock,
// invisibly to readers. Commit makes an entry's changes visible together, under a lock that excludes
// readers. Everything is a pure function of the records and the store's time: no clock,
// no configuration, no order of a Go map.
//
//	store.go       the ordered map, as readers see it
//	item.go        a key with its value
//	span.go        ranges of keys
//	apply.go       the effect of each record
//	document.go    records that apply only to documents
//	update.go      records that compute what they write: add, touch, insert, update
//	documents.go   a collection, as updates and deletes by filter search it
//	index.go       an ordered index of documents
//	indexes.go     building, updating and dropping the ordered indexes
//	declared.go    the indexes that the log declares, for updates
//	ordered.go     reading an index at an offset, for finds
//	staging.go     the changes of the entry that is being applied, and their undo
//	expiry.go      the keys by the time at which they expire
//	tombstones.go  the last revisions of deleted keys, which must not be reused
//	frozen.go      the state at one entry, for snapshots and checksums
//	memory.go      the size of the items in memory
//	repack.go      frees replaced items that the trees keep alive
//	spill.go       the store in a temporary file, for reading backups
//	progress.go    which items go into the next runs of an incremental snapshot
//	run.go         writing a run, and finding its dead items
package state

import (
	"iter"
	"strings"
	"sync"

	"github.com/kissvdb/kissvdb/fsm/cache"
	"github.com/kissvdb/kissvdb/fsm/spill"
)

// Store holds the committed key-value state, and the staged changes of the entry that is being applied.
type Store struct {
	// items is what readers see. It only changes in Commit. It includes expired items
	// that were not deleted yet, which reads ignore.
	items itemSet
	// copying serializes calls of items.Copy, which several readers may make concurrently.
	copying sync.Mutex
	// size and memory only change in Commit.
	size   Size
	memory int64

	indexes indexes

	// The following fields are used only by the writer.
	file       *spill.File // the file that holds the data, or nil if the data is in memory
	staged     staging
	pruned     pruning
	expiry     expiryIndex // the items that expire, including staged changes
	tombstones tombstones  // the deleted keys, including staged changes
	// interval numbers the periods between snapshots. It starts at 1, and each Freeze increments it.
	interval uint32
}

// itemOverhead is the approximate size of an item in a snapshot without its key and
// value.
const itemOverhead = 8

// Size is the approximate uncompressed size of a snapshot of the store.
type Size struct {
	Items   int64 // bytes of all items
	Written int64 // bytes of all items that were ever written
	Deleted int64 // bytes of the tombstones
}

// New returns an empty Store.
func New() *Store { return NewSpilled(nil) }

// Size returns the size of the store. It must not run concurrently with Commit.
func (s *Store) Size() Size { return s.size }

// Copy returns a read-only copy of the items in constant time. Reading it needs no lock.
func (s *Store) Copy() *Store { return &Store{items: s.copyItems()} }

func (s *Store) copyItems() itemSet {
	s.copying.Lock()
	defer s.copying.Unlock()
	return s.items.Copy()
}

// SetCache sets the cache that limits the memory of the ordered indexes that this node builds on its own,
// without a log record. It must be called before any such index is built. By default there is no limit.
func (s *Store) SetCache(c *cache.Cache) { s.indexes.cache = c }

// Len returns the number of keys, including expired ones that were not deleted yet.
func (s *Store) Len() int { return s.items.Len() }

// Get returns the item of key unless it has expired at now.
func (s *Store) Get(key string, now int64) (*Item, bool) {
	item := lookUp(s.items, key)
	if item == nil || item.Expired(now) {
		return nil, false
	}
	return item, true
}

// List returns up to limit unexpired items, in byte order, whose keys start with prefix and satisfy key >
// after. It searches only the given key ranges, which must be sorted and disjoint.
func (s *Store) List(prefix, after string, limit int, now int64, within []Span) []*Item {
	if limit <= 0 {
		return nil
	}
	var found []*Item
	for _, span := range within {
		s.items.Ascend(pivot(max(prefix, after, span.From)), func(item *Item) bool {
			key := item.Key()
			if !strings.HasPrefix(key, prefix) || key >= span.To {
				return false
			}
			// If after is "", no key is skipped, not even the empty key.
			if !item.Expired(now) && (key != after || after == "") {
				found = append(found, item)
			}
			return len(found) < limit
		})
		if len(found) == limit {
			break
		}
	}
	return found
}

// All returns the items whose keys start with prefix, including expired items. They are sorted by key, in
// byte order.
func (s *Store) All(prefix string) iter.Seq[*Item] { return withPrefix(s.items, prefix) }

func withPrefix(items itemSet, prefix string) iter.Seq[*Item] {
	return func(yield func(*Item) bool) {
		items.Ascend(pivot(prefix), func(item *Item) bool {
			return strings.HasPrefix(item.Key(), prefix) && yield(item)
		})
	}
}

// NextExpiry returns the earliest deadline in Unix ms. Only the writer may call it.
func (s *Store) NextExpiry() (deadlineMS int64, ok bool) {
	item, ok := s.expiry.next()
	if !ok {
		return 0, false
	}
	return int64(item.ExpiresAt), true
}
