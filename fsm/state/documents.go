package state

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// Documents is a view of the unexpired documents of a collection, including staged changes. Only the writer
// may use it, unless its store was returned by Store.Copy.
type Documents struct {
	store      *Store
	collection string
	prefix     string // the common prefix of the documents' keys
	now        int64
}

// Documents returns the documents of a collection at the store's time now.
func (s *Store) Documents(collection string, now int64) *Documents {
	return &Documents{store: s, collection: collection, prefix: record.DocumentKey(collection, ""), now: now}
}

// Get returns the document with the given id.
func (d *Documents) Get(id string) (doc string, ok bool) {
	item := d.store.latest(d.prefix + id)
	if id == "" || item == nil || item.Expired(d.now) {
		return "", false
	}
	return item.Value(), true
}

// All yields the ids and the documents, in the order of the ids.
func (d *Documents) All(yield func(id, doc string) bool) {
	d.store.documents(d.prefix)(d.visitor(yield))
}

// visitor returns a callback for items that skips expired items, and passes the id and the value of every
// other item to yield.
func (d *Documents) visitor(yield func(id, doc string) bool) func(*Item) bool {
	return func(item *Item) bool { return item.Expired(d.now) || yield(item.Key()[len(d.prefix):], item.Value()) }
}

// Span yields the documents in span, in the span's order, from an ordered index. It returns false if there
// is no index that an update of the given record format is allowed to use. It also returns false when it
// reaches a sort key that the index had to truncate, because the index might not have such documents in the
// right order.
func (d *Documents) Span(span *filter.Span, format uint64, yield func(id, doc string) bool) (ok bool) {
	in := d.store.indexOfUpdate(d.collection, span.Order, format, d.now)
	return in != nil && in.ascend(span, d.visitor(yield))
}

// IndexBytes estimates the memory use of an index of the documents with the given sort order.
func (d *Documents) IndexBytes(order *filter.Sort) (bytes int64) {
	var key []byte
	for id, doc := range d.All {
		key = order.AppendOrderKey(key[:0], id, doc)
		bytes += entryBytes(len(key))
	}
	return bytes + int64(len(order.String()))
}

// documents returns the documents whose keys begin with prefix, in key order. It includes expired
// documents, and the changes that earlier records of the entry have staged.
func (s *Store) documents(prefix string) iter.Seq[*Item] {
	return func(yield func(*Item) bool) {
		var staged []*Item
		for i := range s.staged.changes {
			c := &s.staged.changes[i]
			if c.item != nil && strings.HasPrefix(c.key, prefix) && c.key != prefix && s.staged.newest[c.key] == i {
				staged = append(staged, c.item)
			}
		}
		slices.SortFunc(staged, func(a, b *Item) int { return cmp.Compare(a.Key(), b.Key()) })
		for item := range withPrefix(s.unstaged(), prefix) {
			for ; len(staged) > 0 && staged[0].Key() < item.Key(); staged = staged[1:] {
				if !yield(staged[0]) {
					return
				}
			}
			if _, changed := s.staged.get(item.Key()); !changed && item.Key() != prefix && !yield(item) {
				return
			}
		}
		slices.Values(staged)(yield)
	}
}
