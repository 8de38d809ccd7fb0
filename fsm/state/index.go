package state

import (
	"cmp"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/tidwall/btree"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
)

const (
	// IndexEntryBytes is about how much memory an index takes for each document.
	IndexEntryBytes = 140
	// maxIndexes is how many indexes a collection has at most. The least recently used is dropped.
	maxIndexes = 8
	// indexIdle is how long an unused index is kept, in ms of the store's time.
	indexIdle = int64(10 * time.Minute / time.Millisecond)
)

// indexes are ordered indexes of documents, in which updates find their first matches without a
// scan. They include the staged changes. They are a cache of the writer: results do not depend on
// which ones exist.
type indexes struct {
	mu           sync.Mutex // held by the writer to change byCollection, and by others to read it
	byCollection map[string][]*index
	sweptAt      int64
}

// find returns the index of a collection in an order, or nil.
func (x *indexes) find(collection string, order *filter.Sort) *index {
	for _, in := range x.byCollection[collection] {
		if in.order.String() == order.String() {
			return in
		}
	}
	return nil
}

// use returns the index of a collection in an order. If there is none, it starts to build one from
// the committed items of s.
func (x *indexes) use(s *Store, collection string, order *filter.Sort, now int64) *index {
	in := x.find(collection, order)
	if in == nil {
		in = buildIndex(s.Copy(), collection, order)
		in.backlog = slices.DeleteFunc(slices.Clone(s.journal), func(r replacement) bool { return r.collection() != collection })
		list := slices.SortedFunc(slices.Values(x.byCollection[collection]), func(a, b *index) int { return cmp.Compare(b.usedAt, a.usedAt) })
		x.mu.Lock()
		x.byCollection[collection] = append(list[:min(len(list), maxIndexes-1)], in)
		x.mu.Unlock()
	}
	in.usedAt = now
	return in
}

// replace updates the indexes for a staged change.
func (x *indexes) replace(r replacement) {
	if len(x.byCollection) == 0 {
		return
	}
	for _, in := range x.byCollection[r.collection()] {
		in.backlog = append(in.backlog, r)
		select {
		case <-in.built:
			in.catchUp()
		default:
		}
	}
}

// drop drops the indexes of a collection.
func (x *indexes) drop(collection string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	delete(x.byCollection, collection)
}

// sweep drops the indexes that are idle.
func (x *indexes) sweep(now int64) {
	if now-x.sweptAt < indexIdle/10 {
		return
	}
	x.sweptAt = now
	x.mu.Lock()
	defer x.mu.Unlock()
	for collection, list := range x.byCollection {
		x.byCollection[collection] = slices.DeleteFunc(list, func(in *index) bool { return now-in.usedAt > indexIdle })
		if len(x.byCollection[collection]) == 0 {
			delete(x.byCollection, collection)
		}
	}
}

// index has the documents of a collection in an order.
type index struct {
	order   *filter.Sort
	idStart int // in the keys of the collection

	built   chan struct{} // closed when entries passes from the goroutine that builds it to the writer
	entries *btree.BTreeG[indexEntry]

	backlog []replacement // that entries lacks
	usedAt  int64
}

type indexEntry struct {
	place filter.Place
	item  *Item // nil sorts before all items of the place
}

// buildIndex builds an index of the items of a copy in the background. The goroutine uses nothing
// else, so nobody needs to wait for it.
func buildIndex(frozen *Store, collection string, order *filter.Sort) *index {
	prefix := record.DocumentKey(collection, "")
	in := &index{order: order, idStart: len(prefix), built: make(chan struct{})}
	in.entries = btree.NewBTreeGOptions(func(a, b indexEntry) bool {
		if byPlace := order.Compare(a.place, b.place); byPlace != 0 {
			return byPlace < 0
		}
		return b.item != nil && (a.item == nil || a.item.Key() < b.item.Key())
	}, btree.Options{NoLocks: true})
	go func() {
		defer close(in.built)
		for item := range frozen.All(prefix) {
			if item.Key() != prefix {
				in.entries.Load(in.entry(item))
			}
		}
	}()
	return in
}

func (in *index) entry(item *Item) indexEntry {
	return indexEntry{in.order.Place(item.Key()[in.idStart:], item.Value()), item}
}

// catchUp waits until the index is built, and applies the backlog.
func (in *index) catchUp() {
	<-in.built
	for _, r := range in.backlog {
		if r.old != nil {
			in.entries.Delete(in.entry(r.old))
		}
		if r.item != nil {
			in.entries.Set(in.entry(r.item))
		}
	}
	clear(in.backlog)
	in.backlog = in.backlog[:0]
}

// span returns the items from one place to another, both included.
func (in *index) span(from, to filter.Place) iter.Seq[*Item] {
	return func(yield func(*Item) bool) {
		in.catchUp()
		in.entries.Ascend(indexEntry{place: from}, func(e indexEntry) bool {
			return in.order.Compare(e.place, to) <= 0 && yield(e.item)
		})
	}
}
