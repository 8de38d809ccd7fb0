package state

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Patch stages the change of a document. It keeps the expiry.
func (s *Store) Patch(c *record.Change, p *record.DocPatch) record.Result {
	refuse := refusal(c, record.KindDocPatch)
	old := s.live(c, string(p.Key))
	if old == nil {
		return refuse(fault.New(fault.NotFound, "document not found"))
	}
	value := filter.Merge(nil, old.Value(), string(p.Patch))
	item := newItem(p.Key, value)
	if f := cmp.Or(authorize(c, old.Key(), record.Update, old.Value(), item.Value()), checkRevision(p.IfRevision, old, c.Time)); f != nil {
		return refuse(f)
	}
	if f := chargeDocument(c, value, p.MaxBytes); f != nil {
		return refuse(f)
	}
	item.Revision, item.ExpiresAt = max(old.Revision, c.Epoch)+1, old.ExpiresAt
	s.replace(c, old, item, p.Key, value)
	return record.Result{Kind: record.KindDocPatch, Offset: c.Offset, Revision: item.Revision, ExpiresAt: item.ExpiresAt, Value: value}
}

// chargeDocument accounts for a changed document, unless it exceeds a limit.
func chargeDocument(c *record.Change, value []byte, maxBytes uint64) *fault.Error {
	if size := uint64(len(value)); size > maxBytes {
		return fault.New(fault.PayloadTooLarge, "the patched document would have %d bytes of compact JSON, at most %d are allowed (MAX_JSON_BYTES)", size, maxBytes)
	}
	return c.ChargePatch(len(value), "documents")
}

// DeleteMatching stages the removal of the documents of a collection that match a
// filter. It looks at each document and uses no index, because the result must not
// depend on what a node has indexed. An error is fatal: a newer version wrote the filter.
func (s *Store) DeleteMatching(c *record.Change, d *record.DocDelete) (record.Result, error) {
	f, err := filter.ParseStored(d.Filter, c.Format < record.FormatWords)
	if err != nil {
		return record.Result{}, fmt.Errorf("filter of a delete: %w", err)
	}
	found := s.matching(c, record.DocumentKey(string(d.Collection), ""), f, d.Limit()+1)
	res, _ := s.deleteFirst(c, d, slices.Values(found), len(found), true)
	return res, nil
}

// DeleteSelected is DeleteMatching for a filter whose matches are known. ids has the lowest ones in
// order, or all if complete is set; they may have expired. If they are too few to decide the
// result, ok is false and nothing is staged.
func (s *Store) DeleteSelected(c *record.Change, d *record.DocDelete, ids []string, complete bool) (_ record.Result, ok bool) {
	prefix := record.DocumentKey(string(d.Collection), "")
	found := func(yield func(*Item) bool) {
		for _, id := range ids {
			if item := s.live(c, prefix+id); item != nil && !yield(item) {
				return
			}
		}
	}
	return s.deleteFirst(c, d, found, len(ids), complete)
}

// deleteFirst stages the removal of as many of the first matches as a record may delete; there are
// at most n. It removes each one at once, while the processor has cached its part of the tree, and
// undoes that in the rare cases in which their number forbids it.
func (s *Store) deleteFirst(c *record.Change, d *record.DocDelete, found iter.Seq[*Item], n int, complete bool) (_ record.Result, ok bool) {
	undo, events := s.Savepoint(), len(c.Events)
	res := record.Result{Kind: record.KindDocDelete}
	n = min(n, d.Limit())
	if n >= record.DeleteStep { // updating them would hold up apply, and building them again does not
		s.indexes.drop(string(d.Collection))
	}
	c.Grow(n)
	s.pruned.removed = slices.Grow(s.pruned.removed, n)
	for item := range found {
		if res.More = res.Count == uint64(d.Limit()); res.More {
			break
		}
		s.prune(item)
		emitDeleted(c, []byte(item.Key()), item, record.Explicit)
		res.Count++
	}
	ok = complete || res.More
	if !ok || res.More && d.All {
		undo()
		c.Undo(events)
		res = record.Result{Kind: record.KindDocDelete,
			Fault: fault.New(fault.InvalidArgument, "more than %d documents match, which is the most that a transaction deletes", d.Limit())}
	}
	res.Offset = c.Offset
	return res, ok
}

// matching returns the first documents that match, in the order of their keys.
func (s *Store) matching(c *record.Change, prefix string, f *filter.Filter, limit int) (found []*Item) {
	for item := range s.documents(prefix) {
		c.Examined++
		if item.Expired(c.Time) || !f.Match(item.Key()[len(prefix):], item.Value()) {
			continue
		}
		if found = append(found, item); len(found) == limit {
			break
		}
	}
	return found
}

// documents returns the documents whose keys have a prefix in the order of their keys, including
// changes by earlier records of the entry, and expired ones.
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
