package state

import (
	"iter"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// Ordered is the documents of a collection at one offset, in the order of their order keys and then
// of their ids. It includes expired ones. It needs no lock, and must not be used concurrently.
type Ordered struct {
	prefix string // of the keys

	items itemSet // if the order is that of the ids alone

	index   *index
	entries entrySet
	staged  []replacement // that entries has, and the reader must not see
}

// ByID returns the documents of a collection in the order of their ids. The caller excludes Commit.
func (s *Store) ByID(collection string) *Ordered {
	return &Ordered{prefix: record.DocumentKey(collection, ""), items: s.copyItems()}
}

// InOrder returns the documents of a collection, of which there are count, from an index. Without one it
// returns nil, and starts to build one if there is room. built is then closed when another call may
// succeed; nil = it would not. The caller excludes Commit.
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
		index:  in, entries: in.entries.Copy(), staged: x.journal.of(collection),
	}, nil
}

// estimateIndex returns the memory of an index of count documents that are like the first ones.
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

// After returns the documents after an order key and an id, with their order keys. Those are empty
// in the order of the ids.
func (o *Ordered) After(key, id string) iter.Seq2[string, *Item] {
	from := pivot(o.prefix + id + "\x00") // the least greater key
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
