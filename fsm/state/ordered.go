package state

import (
	"iter"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// Ordered is a view of the documents of a collection at one offset, sorted by order key and then by id. It
// includes expired documents. It needs no lock, but must not be used concurrently.
type Ordered struct {
	prefix string // the common prefix of the documents' keys

	items itemSet // the store's items, used instead of an index if the order is by id alone

	index   *index
	entries entrySet
	// o.entries is a copy of the index, and may contain uncommitted changes. o.staged lists these changes.
	// Readers must not see them, so they are undone in the copy before the first read.
	staged []replacement
}

// ByID returns the documents of collection, sorted by id. It must not run concurrently with Commit.
func (s *Store) ByID(collection string) *Ordered {
	return &Ordered{prefix: record.DocumentKey(collection, ""), items: s.copyItems()}
}

// InOrder returns the documents of collection in the given order, from an index. count is the number of
// documents in the collection. InOrder must not run concurrently with Commit.
//
// If the index is not ready, InOrder returns nil, and starts to build the index if possible. built is then
// closed when the build ends, or is nil if no build could be started.
func (s *Store) InOrder(collection string, order *filter.Sort, count int) (o *Ordered, built <-chan struct{}) {
	x := &s.indexes
	x.mu.Lock()
	defer x.mu.Unlock()
	in := x.find(collection, order)
	if in == nil {
		if in = x.startLocal(s, collection, order, s.estimateIndex(collection, order, count)); in == nil {
			return nil, nil
		}
	}
	if in.isLocal() {
		in.lease.Use()
	}
	if !in.isBuilt() {
		return nil, in.built
	}
	return &Ordered{
		prefix: record.DocumentKey(collection, ""),
		index:  in, entries: in.entries.Copy(), staged: x.journal.inCollection(collection),
	}, nil
}

// estimateIndex estimates the memory use of an index of count documents, by sampling the first documents of
// the collection.
func (s *Store) estimateIndex(collection string, order *filter.Sort, count int) int64 {
	const maxSampleBytes = 16 << 10
	var bytes, sampled, read int64
	sample := index{collection: collection, order: order}
	for item := range s.All(record.DocumentKey(collection, "")) {
		bytes += entryBytes(len(sample.entry(item).key))
		sampled++
		if read += item.size(); read > maxSampleBytes {
			break
		}
	}
	return bytes * int64(count) / max(sampled, 1)
}

// After iterates over the documents that sort after the given order key and id, and yields each with its
// order key. The order keys are empty if the documents are sorted by id alone.
func (o *Ordered) After(key, id string) iter.Seq2[string, *Item] {
	from := pivot(o.prefix + id + "\x00") // Appending a zero byte gives the next possible key.
	return func(yield func(string, *Item) bool) {
		if o.index == nil {
			o.items.Ascend(from, func(item *Item) bool {
				return strings.HasPrefix(item.Key(), o.prefix) && yield("", item)
			})
			return
		}
		for _, r := range slices.Backward(o.staged) {
			o.index.replaceIn(o.entries, r.inverse())
		}
		o.staged = nil
		o.entries.Ascend(indexEntry{key, from}, func(e indexEntry) bool { return yield(e.key, e.item) })
	}
}
