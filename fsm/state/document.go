package state

import (
	"cmp"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Patch stages a JSON merge patch of a document. The document keeps its expiry time.
func (s *Store) Patch(c *record.Change, p *record.DocPatch) record.Result {
	refuse := refusal(c, record.KindDocPatch)
	old := s.live(c, string(p.Key))
	if old == nil {
		return refuse(fault.New(fault.NotFound, "document not found"))
	}
	value := filter.Merge(nil, old.Value(), string(p.Patch))
	item := newItem(p.Key, value)
	f := cmp.Or(
		authorize(c, old.Key(), record.Update, old.Value(), item.Value()),
		checkRevision(p.IfRevision, old, c.Time),
	)
	if f != nil {
		return refuse(f)
	}
	if f := chargeDocument(c, value, p.MaxBytes); f != nil {
		return refuse(f)
	}
	item.Revision, item.ExpiresAt = max(old.Revision, c.Epoch)+1, old.ExpiresAt
	s.replace(c, old, item, p.Key, value)
	return record.Result{
		Kind: record.KindDocPatch, Offset: c.Offset,
		Revision: item.Revision, ExpiresAt: item.ExpiresAt, Value: value,
	}
}

// chargeDocument counts a changed document towards the entry's limit on patched bytes. It returns an error
// if value exceeds that limit or maxBytes.
func chargeDocument(c *record.Change, value []byte, maxBytes uint64) *fault.Error {
	if size := uint64(len(value)); size > maxBytes {
		return fault.New(fault.PayloadTooLarge,
			"the patched document would have %d bytes of compact JSON, at most %d are allowed (MAX_JSON_BYTES)",
			size, maxBytes)
	}
	return c.ChargePatch(len(value), "documents")
}

// DeleteMatching stages a delete by filter. ids lists the first d.Limit()+1 matching documents in order, or
// all matches if there are fewer.
func (s *Store) DeleteMatching(c *record.Change, d *record.DocDelete, ids []string) record.Result {
	more := len(ids) > d.Limit()
	if more && d.All {
		f := fault.New(fault.InvalidArgument,
			"more than %d documents match, which is the most that a transaction deletes", d.Limit())
		return refusal(c, record.KindDocDelete)(f)
	}
	ids = ids[:min(len(ids), d.Limit())]
	collection := string(d.Collection)
	// Drop the collection's indexes for a large delete. Updating them would delay apply, whereas rebuilding
	// them happens in the background.
	if len(ids) >= record.DeleteStep {
		s.indexes.dropIf(func(in *index) bool { return in.collection == collection })
	}
	c.Grow(len(ids))
	s.pruned.removed = slices.Grow(s.pruned.removed, len(ids))
	prefix := record.DocumentKey(collection, "")
	for _, id := range ids {
		item := s.latest(prefix + id)
		s.prune(item)
		emitDeleted(c, []byte(item.Key()), item, record.Explicit)
	}
	return record.Result{Kind: record.KindDocDelete, Offset: c.Offset, Count: uint64(len(ids)), More: more}
}
