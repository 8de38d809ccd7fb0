package state

import (
	"sync/atomic"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/spill"
)

const (
	// indexEntryBytes is the memory of an entry without its key, in a tree that is half full, as
	// ascending keys leave it.
	indexEntryBytes = 50
	// catchUpStep is how much of its backlog an index applies with each write.
	catchUpStep = 64
)

// index has the documents of a collection in an order, including staged changes.
type index struct {
	collection string
	order      *filter.Sort

	// Set by the writer, read by others.
	enabled atomic.Bool
	usedAt  atomic.Int64 // in the store's time
	bytes   atomic.Int64 // until it is built, as expected
	dropped atomic.Bool

	built   chan struct{} // closed when entries passes from the goroutine that builds it to the writer
	entries spill.Set[indexEntry]
	backlog []replacement // that entries lacks
}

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

// buildIndex builds an index of the committed items in the background. The goroutine uses only a copy
// of them, so nobody needs to wait for it. Only for an index in a file, the writer does.
func buildIndex(s *Store, collection string, order *filter.Sort, expectedBytes int64) *index {
	in := &index{collection: collection, order: order, built: make(chan struct{})}
	in.entries = spill.NewSet(s.file, indexEntry.less, spill.SetCodec[indexEntry]{
		Append: appendIndexEntry, Decode: s.decodeIndexEntry,
	})
	in.bytes.Store(expectedBytes)
	frozen := s.Copy()
	go func() {
		defer close(in.built)
		bytes := int64(len(order.String()))
		for item := range frozen.documents(record.DocumentKey(collection, "")) {
			if in.dropped.Load() {
				return
			}
			e := in.entry(item)
			in.entries.Load(e)
			bytes += entryBytes(len(e.key))
		}
		in.bytes.Store(bytes)
	}()
	if s.file != nil {
		<-in.built
	}
	return in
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
	in.backlog = append(in.backlog, r)
	if isClosed(in.built) {
		in.catchUp(min(len(in.backlog), catchUpStep))
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// catchUp applies the first n changes of the backlog. The index must be built.
func (in *index) catchUp(n int) {
	for _, r := range in.backlog[:n] {
		if r.old != nil {
			e := in.entry(r.old)
			in.entries.Delete(e)
			in.bytes.Add(-entryBytes(len(e.key)))
		}
		if r.item != nil {
			e := in.entry(r.item)
			in.entries.Set(e)
			in.bytes.Add(entryBytes(len(e.key)))
		}
	}
	clear(in.backlog[:n])
	if n == len(in.backlog) && cap(in.backlog) <= catchUpStep {
		in.backlog = in.backlog[:0]
	} else {
		in.backlog = in.backlog[n:]
	}
}

// ascend passes the items of a span to yield, once the index is built. It stops and returns false at
// a key that was cut, because the order is not known from there on.
func (in *index) ascend(span *filter.Span, yield func(*Item) bool) (ok bool) {
	<-in.built
	in.catchUp(len(in.backlog))
	ok = true
	in.entries.Ascend(indexEntry{key: span.From}, func(e indexEntry) bool {
		if span.Beyond(e.key) {
			return false
		}
		ok = len(e.key) < filter.MaxOrderKey
		return ok && yield(e.item)
	})
	return ok
}
