package doc

import (
	"cmp"
	"context"
	"encoding/json/jsontext"
	"slices"
	"strings"

	"github.com/tidwall/btree"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/fault"
)

const (
	// KeyPrefix is the prefix of the read-only keys that expose the index. The value of
	// docidx:{collection}:{field}:{value} is {"ids":[...]}, the ids of the documents whose top-level field
	// equals that string value. The list is computed when the key is read.
	KeyPrefix = "docidx:"
	// maxKeyLen is the maximum length of a "docidx:" key, as in RustKissVDB. A field value that is too long
	// has no such key, but its documents can still be found with a filter.
	maxKeyLen = filter.MaxTermLen
)

// Keys is a point-in-time view of a range of the read-only keys that begin with "docidx:"; see KeyPrefix.
type Keys struct {
	prefix, after string
	readers       []*Reader // one reader for each collection in the range, in key order
	more          bool      // whether the range has further collections, for which there is no reader
}

// Keys returns a view of the "docidx:" keys that start with prefix and sort after the key given as after.
// The view covers at most maxCollections collections. The parameter within lists the permitted key ranges,
// and collections whose keys lie outside them are skipped. Keys returns nil if no collection remains.
func (x *Index) Keys(prefix, after string, maxCollections int, offset uint64, now int64, within []state.Span) *Keys {
	if !strings.HasPrefix(prefix, KeyPrefix) && !strings.HasPrefix(KeyPrefix, prefix) {
		return nil
	}
	pivot := ""
	if lower := max(prefix, after); lower > KeyPrefix {
		rest, ok := strings.CutPrefix(lower, KeyPrefix)
		if !ok {
			return nil
		}
		pivot = rest[:strings.IndexByte(rest, ':')+1]
		if pivot == "" {
			pivot = rest
		}
	}
	k := &Keys{prefix: prefix, after: after}
	x.collections.Ascend(pivot, func(name string, c *collection) bool {
		if !overlap(KeyPrefix+name, prefix) {
			return false
		}
		if !state.Contains(within, KeyPrefix+name+":") {
			return true
		}
		k.more = len(k.readers) == maxCollections
		if !k.more {
			k.readers = append(k.readers, c.reader(name, offset, now))
		}
		return !k.more
	})
	if len(k.readers) == 0 {
		return nil
	}
	return k
}

// Within limits k to the documents in scope, and returns k.
func (k *Keys) Within(scope *filter.Scope) *Keys {
	for _, r := range k.readers {
		r.Within(scope)
	}
	return k
}

// overlap reports whether one of two prefixes is a prefix of the other.
func overlap(a, b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) }

// List returns up to limit keys in byte order. ok is false if the list may be incomplete because k does not
// cover all collections in the range. List fails if ctx ends or if the values exceed the memory budget in
// room.
func (k *Keys) List(ctx context.Context, limit int, room *Room) (items []*state.Item, ok bool, err error) {
	for _, r := range k.readers {
		base := KeyPrefix + r.name
		after := ""
		switch {
		case strings.HasPrefix(k.after, base):
			after = k.after[len(base):]
		case k.after > base:
			continue
		}
		found, err := r.terms(ctx, k.prefix[min(len(k.prefix), len(base)):], after, limit-len(items), room)
		if err != nil {
			return nil, false, err
		}
		items = append(items, found...)
		if len(items) >= limit {
			return items, true, nil
		}
	}
	return items, !k.more, nil
}

// Lookup returns a map with an item for each of the given "docidx:" keys that exists in the collection. It
// fails if ctx ends or if the values exceed the memory budget in room.
func (r *Reader) Lookup(ctx context.Context, keys []string, room *Room) (map[string]*state.Item, error) {
	var terms []string
	for _, key := range keys {
		if term, ok := strings.CutPrefix(key, KeyPrefix+r.name); ok && len(key) <= maxKeyLen {
			terms = append(terms, term)
		}
	}
	slices.Sort(terms)
	terms = slices.Compact(terms)
	ids, idStart := make([][]string, len(terms)), len(record.DocumentPrefix)+len(r.name)
	for i, s := range r.segments {
		rows, source := r.rows(i), r.source(i)
		s.index.FindTerms(terms, uint32(len(rows)), source, func(term int, row uint32) bool {
			if !rows[row].alive(r.offset, r.now) || !r.where.Match(source(row)) {
				return ctx.Err() == nil
			}
			id := rows[row].item.Key()[idStart:]
			ids[term] = append(ids[term], id)
			return room.take(id)
		})
		if err := cmp.Or(ctx.Err(), room.err()); err != nil {
			return nil, err
		}
	}
	items := map[string]*state.Item{}
	for i, term := range terms {
		if key := KeyPrefix + r.name + term; ids[i] != nil {
			items[key], ids[i] = state.Derived(key, idList(ids[i])), nil
		}
	}
	return items, nil
}

// Room is the memory budget of one request for the values of "docidx:" keys. A nil Room has no limit.
type Room struct {
	Bytes    int64
	used     int64
	exceeded bool
}

// idOverhead is the approximate memory use of an id in addition to its text, both in the collected list and
// in the JSON value.
const idOverhead = 20

// take charges the memory of id to r, and reports whether all ids so far have fit.
func (r *Room) take(id string) bool {
	if r == nil {
		return true
	}
	r.used += int64(len(id) + idOverhead)
	r.exceeded = r.exceeded || r.used > r.Bytes
	return !r.exceeded
}

// release undoes take for ids that are no longer needed.
func (r *Room) release(ids []string) {
	if r == nil {
		return
	}
	for _, id := range ids {
		r.used -= int64(len(id) + idOverhead)
	}
}

// err returns an error for the client if the memory limit was exceeded.
func (r *Room) err() error {
	if r == nil || !r.exceeded {
		return nil
	}
	return fault.New(fault.PayloadTooLarge, "the values of these %s keys need more than the %d MiB of memory "+
		"that the node can spare: read fewer keys at a time, or use find", KeyPrefix, r.Bytes>>20)
}

// terms returns the items of up to limit "docidx:" keys, one for each term that occurs in a document. A
// term is a string of the form "{field}:{value}". The result has the lowest terms that start with prefix
// and are greater than the parameter after.
func (r *Reader) terms(ctx context.Context, prefix, after string, limit int, room *Room) ([]*state.Item, error) {
	page := termPage{limit: limit, room: room}
	longest, idStart := maxKeyLen-len(KeyPrefix)-len(r.name), len(record.DocumentPrefix)+len(r.name)
	for i, s := range r.segments {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		rows, source := r.rows(i), r.source(i)
		s.index.Terms(prefix, after, uint32(len(rows)), source, func(term string, row uint32) bool {
			if term == after || len(term) > longest {
				return true
			}
			if !rows[row].alive(r.offset, r.now) || !r.where.Match(source(row)) {
				return true
			}
			return page.add(term, rows[row].item.Key()[idStart:])
		})
		if err := room.err(); err != nil {
			return nil, err
		}
	}
	var items []*state.Item
	page.ids.Scan(func(term string, ids *[]string) bool {
		items = append(items, state.Derived(KeyPrefix+r.name+term, idList(*ids)))
		return true
	})
	return items, nil
}

// termPage collects terms, which are strings of the form "{field}:{value}", with the ids of their documents.
// It keeps the terms that come first in byte order, at most termPage.limit of them.
type termPage struct {
	limit int
	room  *Room
	ids   btree.Map[string, *[]string]
}

// add records that the document with the given id contains term. It returns false if term sorts after the
// end of a full page, or if the memory limit is exceeded.
func (p *termPage) add(term, id string) bool {
	if p.ids.Len() >= p.limit {
		if highest, _, _ := p.ids.Max(); term > highest {
			return false
		}
	}
	if !p.room.take(id) {
		return false
	}
	if ids, ok := p.ids.Get(term); ok {
		*ids = append(*ids, id)
		return true
	}
	p.ids.Set(strings.Clone(term), &[]string{id})
	if p.ids.Len() > p.limit {
		_, dropped, _ := p.ids.PopMax()
		p.room.release(*dropped)
	}
	return true
}

// idList returns {"ids":[...]} with sorted ids.
func idList(ids []string) string {
	slices.Sort(ids)
	size := len(`{"ids":[]}`)
	for _, id := range ids {
		size += len(id) + len(`"",`)
	}
	out := append(make([]byte, 0, size), `{"ids":[`...)
	for i, id := range slices.Compact(ids) {
		if i > 0 {
			out = append(out, ',')
		}
		out, _ = jsontext.AppendQuote(out, id) // This cannot fail, because ids are valid UTF-8.
	}
	return string(append(out, "]}"...))
}
