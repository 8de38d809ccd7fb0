package state

import (
	"iter"
	"sync"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/fsm/cache"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/tree"
)

// indexEntryBytes is the memory use of an index entry without its key. It assumes half-full B-tree nodes,
// which result from inserting keys in ascending order.
const indexEntryBytes = 50

// index is an ordered index of the documents of a collection, including staged changes. It is guarded by
// indexes.mu.
type index struct {
	collection string
	order      *filter.Sort

	// lease reserves cache memory for an index that exists only on this node. It is nil if a log record has
	// created the index.
	lease   *cache.Lease
	enabled bool  // whether updates by filter are allowed to use the index
	usedAt  int64 // the store's time when an update last used the index
	bytes   int64 // the memory use, which is a forecast until the index is built
	dropped atomic.Bool

	built   chan struct{} // closed when the build has ended, even if the index was dropped
	entries entrySet      // nil until the index is built
	backlog []replacement // the changes that the running build has yet to apply
}

type entrySet = tree.Set[indexEntry]

type indexEntry struct {
	key  string // the order key, which encodes the document's sort fields
	item *Item  // the document; nil sorts before all documents with the same order key
}

func (e indexEntry) less(other indexEntry) bool {
	if e.key != other.key {
		return e.key < other.key
	}
	return other.item != nil && (e.item == nil || e.item.Key() < other.item.Key())
}

// entryBytes returns the memory use of an index entry with a key of keyLen bytes.
func entryBytes(keyLen int) int64 {
	const sizeClass = 8
	return indexEntryBytes + int64(keyLen+sizeClass-1)/sizeClass*sizeClass
}

// build loads documents into entries, applies the changes that have accumulated in the backlog, and then
// installs entries in the index. mu is the mutex that guards the index.
func (in *index) build(documents iter.Seq[*Item], entries entrySet, mu *sync.Mutex) {
	defer close(in.built)
	bytes := int64(len(in.order.String()))
	for item := range documents {
		if in.dropped.Load() {
			return
		}
		e := in.entry(item)
		entries.Load(e)
		bytes += entryBytes(len(e.key))
	}
	for !in.dropped.Load() {
		mu.Lock()
		backlog := in.backlog
		if in.backlog = nil; len(backlog) == 0 {
			in.entries = entries
			in.grow(bytes - in.bytes)
			mu.Unlock()
			return
		}
		mu.Unlock()
		for _, r := range backlog {
			bytes += in.replaceIn(entries, r)
		}
	}
}

func (in *index) isBuilt() bool { return in.entries != nil }

func (in *index) isLocal() bool { return in.lease != nil }

func (in *index) grow(bytes int64) {
	in.bytes += bytes
	if in.isLocal() && bytes != 0 {
		in.lease.Grow(bytes)
	}
}

func (in *index) idOf(item *Item) string {
	return item.Key()[len(record.DocumentPrefix)+len(in.collection)+1:]
}

func (in *index) entry(item *Item) indexEntry {
	var buffer [2 * filter.MaxOrderKey]byte
	return indexEntry{string(in.order.AppendOrderKey(buffer[:0], in.idOf(item), item.Value())), item}
}

// replace applies a staged change to the index, or adds it to the backlog if the index is still being
// built.
func (in *index) replace(r replacement) {
	if in.isBuilt() {
		in.grow(in.replaceIn(in.entries, r))
	} else {
		in.backlog = append(in.backlog, r)
	}
}

// replaceIn applies a change to entries, and returns by how many bytes they have grown.
func (in *index) replaceIn(entries entrySet, r replacement) (bytes int64) {
	if r.item != nil {
		added := in.entry(r.item)
		if _, samePlace := entries.Set(added); samePlace {
			return 0
		}
		bytes = entryBytes(len(added.key))
	}
	if r.old != nil {
		removed := in.entry(r.old)
		entries.Delete(removed)
		bytes -= entryBytes(len(removed.key))
	}
	return bytes
}

// ascend waits until the index is built, and passes the items in span to yield. It stops and returns false
// when it reaches a sort key that was truncated, because the index might not have such items in the right
// order. Only the writer may call it.
func (in *index) ascend(span *filter.Span, yield func(*Item) bool) (ok bool) {
	<-in.built
	if ok = in.isBuilt(); !ok {
		return false
	}
	in.entries.Ascend(indexEntry{key: span.From}, func(e indexEntry) bool {
		if span.Beyond(e.key) {
			return false
		}
		ok = len(e.key) < filter.MaxOrderKey
		return ok && yield(e.item)
	})
	return ok
}
