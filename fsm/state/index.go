package state

import (
	"iter"
	"slices"
	"time"

	"github.com/tidwall/btree"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
)

const (
	// maxIndexes is how many indexes a collection has at most. The least recently used is dropped.
	maxIndexes = 8
	// indexIdle is how long an unused index is kept, in ms of the store's time.
	indexIdle = int64(10 * time.Minute / time.Millisecond)
)

// indexes are ordered indexes of documents, in which updates find their first matches without a
// scan. They include the staged changes. They are a cache of the writer: the first update that
// needs one builds it, and results do not depend on which ones exist.
type indexes struct {
	byCollection map[string][]*index // the most recently used last
	journal      []replacement       // of the current entry
	sweptAt      int64
}

// replacement is a change of a key. Either item may be nil.
type replacement struct{ old, item *Item }

type index struct {
	order   *filter.Sort
	entries *btree.BTreeG[indexEntry]
	idStart int // in the keys of the collection
	usedAt  int64
}

type indexEntry struct {
	place filter.Place
	item  *Item // nil sorts before all items of the place
}

// get returns the index of a collection in an order. If there is none, it is built from documents.
func (x *indexes) get(collection string, order *filter.Sort, now int64, documents iter.Seq[*Item]) *index {
	list := x.byCollection[collection]
	var found *index
	if i := slices.IndexFunc(list, func(in *index) bool { return in.order.String() == order.String() }); i >= 0 {
		found = list[i]
		list = slices.Delete(list, i, i+1)
	} else {
		found = newIndex(collection, order, documents)
		list = slices.Delete(list, 0, max(len(list)+1-maxIndexes, 0))
	}
	found.usedAt = now
	x.byCollection[collection] = append(list, found)
	return found
}

// replace updates the indexes for a staged change.
func (x *indexes) replace(old, item *Item) {
	x.journal = append(x.journal, replacement{old, item})
	x.update(old, item)
}

// undo reverts all changes of the entry after the first n.
func (x *indexes) undo(n int) {
	for _, r := range slices.Backward(x.journal[n:]) {
		x.update(r.item, r.old)
	}
	clear(x.journal[n:])
	x.journal = x.journal[:n]
}

func (x *indexes) update(old, item *Item) {
	if len(x.byCollection) == 0 {
		return
	}
	changed := item
	if changed == nil {
		changed = old
	}
	collection, _, _ := record.SplitDocumentKey(changed.Key())
	for _, in := range x.byCollection[collection] {
		if old != nil {
			in.entries.Delete(in.entry(old))
		}
		if item != nil {
			in.entries.Set(in.entry(item))
		}
	}
}

// commit ends an entry.
func (x *indexes) commit() {
	if cap(x.journal) > maxStagingKept {
		x.journal = nil
	}
	clear(x.journal)
	x.journal = x.journal[:0]
}

// sweep drops the indexes that are idle.
func (x *indexes) sweep(now int64) {
	if now-x.sweptAt < indexIdle/10 {
		return
	}
	x.sweptAt = now
	for collection, list := range x.byCollection {
		x.byCollection[collection] = slices.DeleteFunc(list, func(in *index) bool { return now-in.usedAt > indexIdle })
		if len(x.byCollection[collection]) == 0 {
			delete(x.byCollection, collection)
		}
	}
}

func newIndex(collection string, order *filter.Sort, documents iter.Seq[*Item]) *index {
	in := &index{order: order, idStart: len(record.DocumentKey(collection, ""))}
	in.entries = btree.NewBTreeGOptions(func(a, b indexEntry) bool {
		if byPlace := order.Compare(a.place, b.place); byPlace != 0 {
			return byPlace < 0
		}
		return b.item != nil && (a.item == nil || a.item.Key() < b.item.Key())
	}, btree.Options{NoLocks: true})
	for item := range documents {
		in.entries.Load(in.entry(item))
	}
	return in
}

func (in *index) entry(item *Item) indexEntry {
	return indexEntry{in.order.Place(item.Key()[in.idStart:], item.Value()), item}
}

// span returns the items from one place to another, both included.
func (in *index) span(from, to filter.Place) iter.Seq[*Item] {
	return func(yield func(*Item) bool) {
		in.entries.Ascend(indexEntry{place: from}, func(e indexEntry) bool {
			return in.order.Compare(e.place, to) <= 0 && yield(e.item)
		})
	}
}
