package state

import (
	"iter"
	"sync"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/fsm/cache"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/spill"
)

// indexEntryBytes is the memory of an entry without its key, in a tree that is half full, as
// ascending keys leave it.
const indexEntryBytes = 50

// index has the documents of a collection in an order, including staged changes. indexes.mu guards it.
type index struct {
	collection string
	order      *filter.Sort

	lease   *cache.Lease // of a local index; nil = the log has declared it
	enabled bool         // apply may use it
	usedAt  int64        // by an update, in the store's time
	bytes   int64        // until it is built, as expected
	dropped atomic.Bool

	built   chan struct{} // closed when the build has ended, also if the index was dropped
	entries entrySet      // zero until it is built
	backlog []replacement // that the build has yet to apply
}

type entrySet = spill.Set[indexEntry]

type indexEntry struct {
	key  string // in the order of the index
	item *Item  // nil sorts before all items of the key
}

func (e indexEntry) less(other indexEntry) bool {
	if e.key != other.key {
		return e.key < other.key
	}
	return other.item != nil && (e.item == nil || e.item.Key() < other.item.Key())
}

// entryBytes returns the memory of an entry whose key has a length.
func entryBytes(keyLen int) int64 {
	const sizeClass = 8
	return indexEntryBytes + int64(keyLen+sizeClass-1)/sizeClass*sizeClass
}

// build fills the index with documents, and then with its backlog. mu is that of the indexes.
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

func (in *index) isBuilt() bool { return in.entries.BTreeG != nil }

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

// replace brings a staged change into the index, or into its backlog.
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

// ascend passes the items of a span to yield, once the index is built. It stops and returns false at
// a key that was cut, because the order is not known from there on. Only the writer may call it.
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
