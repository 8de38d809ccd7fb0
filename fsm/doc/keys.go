package doc

import (
	"context"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/tidwall/btree"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
)

const (
	// KeyPrefix is the prefix of the keys under which the index itself can be read. The
	// value of docidx:{collection}:{field}:{value} is {"ids":[...]}: the documents with
	// this string in this top-level field. It is computed when it is read.
	KeyPrefix = "docidx:"
	// maxKeyLen is the maximum length of such a key, as in the older server. Documents
	// with longer values can still be found by other means.
	maxKeyLen = filter.MaxTermLen
)

// Keys is a range of index keys at one offset.
type Keys struct {
	prefix, after string
	readers       []*Reader // of the collections in the range, in order
	more          bool      // there are further collections
}

// Keys returns the keys that start with prefix and are greater than after, for the first
// maxCollections collections; nil = there are none. It only considers collections whose
// keys are in the spans of within.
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

// Within limits k to the documents in a scope, and returns it.
func (k *Keys) Within(scope *filter.Scope) *Keys {
	for _, r := range k.readers {
		r.Within(scope)
	}
	return k
}

// overlap reports whether one of two prefixes is a prefix of the other.
func overlap(a, b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) }

// List returns the first keys in byte order. ok is false if there may be more in
// further collections. The error is that of ctx.
func (k *Keys) List(ctx context.Context, limit int) (items []*state.Item, ok bool, err error) {
	for _, r := range k.readers {
		base := KeyPrefix + r.name
		after := ""
		switch {
		case strings.HasPrefix(k.after, base):
			after = k.after[len(base):]
		case k.after > base:
			continue
		}
		found, err := r.terms(ctx, k.prefix[min(len(k.prefix), len(base)):], after, limit-len(items))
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

// Key returns the item of an index key; nil = there is none. The error is that of ctx.
func (r *Reader) Key(ctx context.Context, key string) (*state.Item, error) {
	term, ok := strings.CutPrefix(key, KeyPrefix+r.name)
	if !ok {
		return nil, nil
	}
	found, err := r.terms(ctx, term, "", 1)
	if err != nil || len(found) == 0 || found[0].Key() != key {
		return nil, err
	}
	return found[0], nil
}

// terms returns an item for each of the first terms that start with prefix, are greater
// than after and occur in a document.
func (r *Reader) terms(ctx context.Context, prefix, after string, limit int) ([]*state.Item, error) {
	page := termPage{limit: limit}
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
	}
	var items []*state.Item
	page.ids.Scan(func(term string, ids *[]string) bool {
		items = append(items, state.Derived(KeyPrefix+r.name+term, idList(*ids)))
		return true
	})
	return items, nil
}

// termPage collects the lowest terms, with the ids of their documents.
type termPage struct {
	limit int
	ids   btree.Map[string, *[]string]
}

// add adds a document with a term. It returns false if the term is too high for the page.
func (p *termPage) add(term, id string) bool {
	if p.ids.Len() >= p.limit {
		if highest, _, _ := p.ids.Max(); term > highest {
			return false
		}
	}
	if ids, ok := p.ids.Get(term); ok {
		*ids = append(*ids, id)
		return true
	}
	p.ids.Set(strings.Clone(term), &[]string{id})
	if p.ids.Len() > p.limit {
		p.ids.PopMax()
	}
	return true
}

// idList returns {"ids":[...]} with sorted ids.
func idList(ids []string) string {
	slices.Sort(ids)
	out := []byte(`{"ids":[`)
	for i, id := range slices.Compact(ids) {
		if i > 0 {
			out = append(out, ',')
		}
		out, _ = jsontext.AppendQuote(out, id) // ids are valid UTF-8
	}
	return string(append(out, "]}"...))
}
