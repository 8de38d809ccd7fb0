package state

import (
	"cmp"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// The methods in this file are called only by the applying goroutine. They stage changes, add events to the
// record.Change, and return the result. Events and results refer to the memory of the record. A refused
// record has no effect and no event.
//
// Every record treats an expired item as absent, even if the item was not deleted yet. A write or delete of
// such a key first emits the event for the expiry, so that the stream is complete.

// Put stages the write of a key.
func (s *Store) Put(c *record.Change, p *record.StatePut) record.Result {
	item := newItem(p.Key, p.Value)
	key := item.Key()
	old := s.latest(key)
	if f := checkPut(c, p, old, item); f != nil {
		return record.Result{Kind: record.KindStatePut, Offset: c.Offset, Fault: f}
	}
	item.ExpiresAt = c.Deadline(p.TTL)
	switch {
	case old == nil:
		item.Revision = s.tombstones.take(key)
	case old.Expired(c.Time):
		emitDeleted(c, p.Key, old, record.TTL)
		item.Revision = old.Revision
	default:
		item.Revision = old.Revision
		if p.KeepTTL {
			item.ExpiresAt = old.ExpiresAt
		}
	}
	// After a backup has been restored, clients may still hold revisions that were issued after the backup
	// was taken. Those revisions must not be issued again. c.Epoch is the offset at which the event log
	// resumed after the restore. A revision never exceeds the offset of its event, so no old revision exceeds
	// c.Epoch.
	item.Revision = max(item.Revision, c.Epoch) + 1
	s.replace(c, old, item, p.Key, p.Value)
	return record.Result{
		Kind: record.KindStatePut, Offset: c.Offset, Revision: item.Revision, ExpiresAt: item.ExpiresAt,
	}
}

// checkPut returns an error if the access rules or the conditions of p forbid replacing old with item. old
// may be nil.
func checkPut(c *record.Change, p *record.StatePut, old, item *Item) *fault.Error {
	exists := old != nil && !old.Expired(c.Time)
	var denied *fault.Error
	switch {
	case c.Guard == nil:
	case exists:
		denied = authorize(c, item.Key(), record.Update, old.Value(), item.Value())
	default:
		denied = authorize(c, item.Key(), record.Create, item.Value())
	}
	if denied != nil && exists && concealed(c, old) {
		return cmp.Or(checkPut(c, p, nil, item), denied)
	}
	if denied != nil && (denied.Code == fault.NotFound || p.IfRevision != record.Some(0)) {
		// The condition above exempts a create-only put (if_revision 0) of a key that the client is allowed
		// to read. If that key exists, the put fails below with a revision mismatch instead of this denial.
		return denied
	}
	if p.IfExists && !exists {
		return cmp.Or(
			checkRevision(p.IfRevision, old, c.Time),
			fault.New(fault.RevisionMismatch, "the key does not exist"),
		)
	}
	return cmp.Or(checkRevision(p.IfRevision, old, c.Time), denied)
}

// authorize checks the access rules for key with record.Authorize. Keys that are not documents have no
// rules.
func authorize(c *record.Change, key string, verb record.Verbs, versions ...string) *fault.Error {
	if c.Guard == nil {
		return nil
	}
	if ref, ok := record.RefOfKey(key); ok {
		// The slice passed to Authorize escapes to the heap. Pass a clone, so that callers need not
		// allocate versions when there are no access rules.
		return record.Authorize(c.Guard, ref, verb, slices.Clone(versions)...)
	}
	return nil
}

// concealed reports whether a write that the access rules deny must be answered as if item did not exist.
// c.Guard must not be nil.
func concealed(c *record.Change, item *Item) bool {
	ref, _ := record.RefOfKey(item.Key())
	return c.Guard.Conceals(ref, item.Value())
}

// refusal returns a function that makes the result of a refused record.
func refusal(c *record.Change, kind record.Kind) func(*fault.Error) record.Result {
	return func(f *fault.Error) record.Result { return record.Result{Kind: kind, Offset: c.Offset, Fault: f} }
}

// stage stages an item in the place of old, which may be nil.
func (s *Store) stage(old, item *Item) {
	s.staged.add(item.Key(), item)
	s.reindex(replacement{old, item})
}

// reindex applies a staged change to the expiry index and the ordered indexes.
func (s *Store) reindex(r replacement) {
	s.expiry.replace(r.old, r.item)
	s.indexes.stage(r)
}

// replace stages item in place of old, which may be nil, and emits an event with the given key and value.
func (s *Store) replace(c *record.Change, old, item *Item, key, value []byte) {
	s.stage(old, item)
	e := c.Emit(record.StateUpdated)
	e.Key, e.Value, e.Revision, e.ExpiresAt = key, value, item.Revision, item.ExpiresAt
	e.Old.Known = true
	if old != nil && !old.Expired(c.Time) {
		e.Old.Found, e.Old.JSON = true, old.Value()
	}
}

// Delete stages the removal of a key. If it does not exist, there is no error and no
// event.
func (s *Store) Delete(c *record.Change, d *record.StateDelete) record.Result {
	old := s.latest(string(d.Key))
	live := old != nil && !old.Expired(c.Time)
	var denied *fault.Error
	if live {
		denied = authorize(c, old.Key(), record.Delete, old.Value())
	}
	if denied != nil && concealed(c, old) {
		old, live, denied = nil, false, nil
	}
	if f := cmp.Or(denied, checkRevision(d.IfRevision, old, c.Time)); f != nil {
		return record.Result{Kind: record.KindStateDelete, Offset: c.Offset, Fault: f}
	}
	switch {
	case live:
		s.remove(old)
		emitDeleted(c, d.Key, old, record.Explicit)
	case old != nil:
		s.remove(old)
		emitDeleted(c, d.Key, old, record.TTL)
	}
	return record.Result{Kind: record.KindStateDelete, Offset: c.Offset, Deleted: live}
}

// Check returns a refusal unless k.Key has the revision k.Revision. It changes nothing.
func (s *Store) Check(c *record.Change, k *record.StateCheck) record.Result {
	item := s.latest(string(k.Key))
	if item != nil && authorize(c, item.Key(), record.Read, item.Value()) != nil {
		item = nil
	}
	f := checkRevision(record.Some(k.Revision), item, c.Time)
	return record.Result{Kind: record.KindStateCheck, Offset: c.Offset, Fault: f}
}

// Expire stages the removal of up to x.Max expired keys, in the order of their
// deadlines.
func (s *Store) Expire(c *record.Change, x *record.StateExpire) record.Result {
	due := s.expiry.due(c.Time, x.Max)
	for _, item := range due {
		s.remove(item)
		emitDeleted(c, []byte(item.Key()), item, record.TTL)
	}
	return record.Result{Kind: record.KindStateExpire, Offset: c.Offset, Count: uint64(len(due))}
}

// Batch stages several puts: independently or, if the batch is atomic, all or none.
func (s *Store) Batch(c *record.Change, b *record.StateBatch) record.Result {
	var undo func()
	events := len(c.Events)
	if b.Atomic {
		undo = s.Savepoint()
	}
	results := make([]record.Result, len(b.Puts))
	for i := range b.Puts {
		results[i] = s.Put(c, &b.Puts[i])
		if f := results[i].Fault; f != nil && b.Atomic {
			undo()
			c.Undo(events)
			f.Operation, f.HasOperation = i, true
			return record.Result{Kind: record.KindStateBatch, Offset: c.Offset, Fault: f}
		}
	}
	return record.Result{Kind: record.KindStateBatch, Offset: c.Offset, Batch: results}
}

// Commit makes the staged changes visible. The caller must hold the lock that excludes readers. If observe
// is not nil, Commit calls it for each change with the old and the new item, either of which may be nil.
func (s *Store) Commit(observe func(old, item *Item)) {
	s.indexes.journal.reset()
	s.tombstones.commit()
	s.items = s.unstaged()
	for _, old := range s.pruned.removed {
		s.account(old, nil)
		if observe != nil {
			observe(old, nil)
		}
	}
	for i := range s.staged.changes {
		c := &s.staged.changes[i]
		var old *Item
		if c.item == nil {
			old, _ = s.items.Delete(pivot(c.key))
		} else {
			c.item.interval = s.interval
			old, _ = s.items.Set(c.item)
			s.size.Written += c.item.size()
		}
		s.account(old, c.item)
		if observe != nil {
			observe(old, c.item)
		}
	}
	s.size.Deleted = int64(s.tombstones.bytes)
	s.staged.reset()
	s.pruned = pruning{}
}

// Savepoint returns a function that undoes all changes staged after this call. The function is valid until
// the next Commit. The caller must undo the events itself.
func (s *Store) Savepoint() (undo func()) {
	changes, replaced := len(s.staged.changes), len(s.indexes.journal)
	pruned, undoTombstones := s.pruned.copy(), s.tombstones.savepoint()
	return func() {
		s.staged.undo(changes)
		for len(s.indexes.journal) > replaced {
			r := s.indexes.unstage()
			s.expiry.replace(r.old, r.item)
		}
		s.pruned = pruned
		undoTombstones()
	}
}

// latest returns the item of key, or nil if there is none. It sees the changes that earlier records of the
// entry have staged, and also returns expired items.
func (s *Store) latest(key string) *Item {
	if item, ok := s.staged.get(key); ok {
		return item
	}
	return lookUp(s.unstaged(), key)
}

// live is like latest, but returns nil if the item has expired.
func (s *Store) live(c *record.Change, key string) *Item {
	if item := s.latest(key); item != nil && !item.Expired(c.Time) {
		return item
	}
	return nil
}

// unstaged returns the committed items, without the items that the current entry has removed with a delete
// by filter. The staged changes apply on top of this set.
func (s *Store) unstaged() itemSet {
	if s.pruned.items != nil {
		return s.pruned.items
	}
	return s.items
}

func (s *Store) remove(item *Item) {
	s.staged.add(item.Key(), nil)
	s.retire(item)
}

// prune has the same effect as remove, but is faster when many items are deleted. See the pruning type.
func (s *Store) prune(item *Item) {
	if _, ok := s.staged.get(item.Key()); ok || s.file != nil {
		s.remove(item)
		return
	}
	if s.pruned.items == nil {
		s.pruned.items = s.copyItems()
	}
	s.pruned.items.Delete(item)
	s.pruned.removed = append(s.pruned.removed, item)
	s.retire(item)
}

// retire takes a removed item out of the indexes, and leaves a tombstone.
func (s *Store) retire(item *Item) {
	s.reindex(replacement{item, nil})
	s.tombstones.add(item.Key(), item.Revision)
}

func emitDeleted(c *record.Change, key []byte, old *Item, reason record.Reason) {
	e := c.Emit(record.StateDeleted)
	e.Key, e.Reason, e.Old = key, reason, record.Old{Known: true, Found: true, JSON: old.Value()}
}

// checkRevision returns an error if want is set and old does not have that revision. A wanted revision of 0
// means that the key must be absent or expired.
func checkRevision(want record.Optional, old *Item, now int64) *fault.Error {
	if !want.Set {
		return nil
	}
	if old == nil || old.Expired(now) {
		if want.Value == 0 {
			return nil
		}
		return fault.New(fault.RevisionMismatch, "if_revision is %d, the key does not exist", want.Value)
	}
	if want.Value == old.Revision {
		return nil
	}
	return fault.New(fault.RevisionMismatch, "if_revision is %d, the key is at revision %d", want.Value, old.Revision)
}
