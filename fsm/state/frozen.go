package state

import (
	"fmt"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/spill"
)

// A frozen store is encoded as a sequence of blocks, each of which begins with its kind. Any number
// of item blocks are followed by any number of tombstone blocks, a limit block if a record has lowered
// the memory limit for tombstones, and one end block. Their layouts are:
//
//	items:      key, value, revision, expires at; repeated to the end of the block
//	tombstones: key, revision; repeated, in the order of the deletions
//	limit:      bytes
//	end:        number of items, number of tombstones, floor
const (
	blockItems      = 1
	blockTombstones = 2
	blockEnd        = 3
	blockLimit      = 4
)

// blockBytes is the size at which a block is complete. It affects the hash of the
// state, so it must not change.
const blockBytes = 256 << 10

// Frozen is an immutable copy of the state, taken between two entries.
type Frozen struct {
	items      itemSet
	tombstones tombstones
	size       Size
	interval   uint32
}

// Freeze returns a copy of the committed state in O(1). The writer calls it while holding the lock that
// excludes readers.
func (s *Store) Freeze() *Frozen {
	f := &Frozen{items: s.items.Copy(), tombstones: s.tombstones.copy(), size: s.size, interval: s.interval}
	s.interval++
	return f
}

// Size returns the size of the state.
func (f *Frozen) Size() Size { return f.size }

// Encode passes the encoded state to emit in blocks. Equal states produce identical blocks. emit must not
// retain a block.
func (f *Frozen) Encode(emit func(block []byte) error) error {
	w := blockWriter{emit: emit}
	w.begin(blockItems)
	f.items.Scan(w.addItem)
	w.flush()
	if w.err != nil {
		return w.err
	}
	return f.EncodeRest(emit)
}

// EncodeRest passes everything but the items to emit.
func (f *Frozen) EncodeRest(emit func(block []byte) error) error {
	w := blockWriter{emit: emit}
	w.begin(blockTombstones)
	f.tombstones.order.Scan(func(t tombstone) bool {
		w.buf = record.AppendBytes(w.buf, t.key)
		w.buf = record.AppendUint(w.buf, t.revision)
		return w.next()
	})
	if f.tombstones.limit != MaxTombstoneBytes {
		w.begin(blockLimit)
		w.buf = record.AppendUint(w.buf, uint64(f.tombstones.limit))
	}
	w.begin(blockEnd)
	w.buf = record.AppendUint(w.buf, uint64(f.items.Len()))
	w.buf = record.AppendUint(w.buf, uint64(f.tombstones.byKey.Len()))
	w.buf = record.AppendUint(w.buf, f.tombstones.floor)
	w.flush()
	return w.err
}

// blockWriter splits the content of buf into blocks. After an error it does nothing.
type blockWriter struct {
	emit func([]byte) error
	buf  []byte
	err  error
}

// begin flushes the current block and starts a new block of the given kind.
func (w *blockWriter) begin(kind byte) {
	w.flush()
	w.buf = append(w.buf[:0], kind)
}

// addItem appends item to a block of items. It returns false after an error.
func (w *blockWriter) addItem(item *Item) bool {
	w.buf = record.AppendBytes(w.buf, item.Key())
	w.buf = record.AppendBytes(w.buf, item.Value())
	w.buf = record.AppendUint(w.buf, item.Revision)
	w.buf = record.AppendUint(w.buf, item.ExpiresAt)
	return w.next()
}

// next ends the block if it is full. It returns false after an error.
func (w *blockWriter) next() bool {
	if len(w.buf) >= blockBytes {
		w.begin(w.buf[0])
	}
	return w.err == nil
}

func (w *blockWriter) flush() {
	if w.err == nil && len(w.buf) > 1 {
		w.err = w.emit(w.buf)
	}
}

// Builder restores a Store from the blocks that Frozen.Encode has produced. An incremental snapshot
// consists of several files of items, called runs. To restore it, call NextRun before adding the blocks of
// each run, and finally add the blocks from Frozen.EncodeRest.
type Builder struct {
	store   *Store
	lastKey string
	begun   bool // whether an item was read
	runs    []Run
	// generation counts the sequences of runs whose keys ascend. It is 0 if the snapshot has no runs.
	generation uint32
	closed     bool
}

// NewBuilder returns a Builder without any blocks.
func NewBuilder() *Builder { return NewSpilledBuilder(nil) }

// NewSpilledBuilder returns a Builder whose store keeps its data in file; see NewSpilled.
func NewSpilledBuilder(file *spill.File) *Builder { return &Builder{store: NewSpilled(file)} }

// DecodeItems returns the items in block, or nil if it is another kind of block. It is separate from
// Builder.Add so that blocks can be decoded concurrently.
func DecodeItems(block []byte) ([]*Item, error) {
	r := record.NewReader(block)
	if r.Byte("state block kind") != blockItems {
		return nil, nil
	}
	var items []*Item
	for r.Len() > 0 {
		item := newItem(r.Bytes("item key"), r.Bytes("item value"))
		item.Revision = r.Uint("item revision")
		item.ExpiresAt = uint64(r.Time("item expiry"))
		items = append(items, item)
	}
	return items, r.Done("state items")
}

// Add reads the next block. items must be the result of DecodeItems for that block. Add does not retain the
// block.
func (b *Builder) Add(block []byte, items []*Item) error {
	if b.closed {
		return corrupt("a block after the end")
	}
	r := record.NewReader(block)
	switch r.Byte("state block kind") {
	case blockItems:
		return b.addItems(items)
	case blockTombstones:
		return b.addTombstones(r)
	case blockLimit:
		return b.setLimit(r)
	case blockEnd:
		return b.end(r)
	}
	return corrupt("unknown block kind")
}

// NextRun begins the next run (file of items) of an incremental snapshot. Its items replace items with the
// same keys from earlier runs. The items that dead marks are skipped.
func (b *Builder) NextRun(dead Mask) {
	b.generation = max(b.generation, 1)
	b.runs = append(b.runs, Run{since: b.generation, until: b.generation + 1, Dead: dead})
}

// Progress describes the runs that were read.
func (b *Builder) Progress() Progress { return Progress{Runs: b.runs, next: b.generation + 1} }

// Done reports whether the end block was read.
func (b *Builder) Done() bool { return b.closed }

// Store returns the restored store. It fails unless the end block was read.
func (b *Builder) Store() (*Store, error) {
	if !b.closed {
		return nil, corrupt("the end block is missing")
	}
	return b.store, nil
}

// add adds item to the store. It returns false unless the item's key is greater than the previous key of
// the same run.
func (b *Builder) add(item *Item) bool {
	s, key := b.store, item.Key()
	ascends := key > b.lastKey || !b.begun
	b.lastKey, b.begun = key, true
	if len(b.runs) > 0 {
		run := &b.runs[len(b.runs)-1]
		if !ascends && run.items == 0 {
			b.generation++
			run.since, run.until, ascends = b.generation, b.generation+1, true
		}
		dead := run.Dead.has(run.items)
		run.add(item)
		if dead {
			return ascends
		}
	}
	if !ascends {
		return false
	}
	item.interval = b.generation
	var old *Item
	if b.generation < 2 {
		s.items.Load(item)
	} else {
		old, _ = s.items.Set(item)
	}
	s.expiry.replace(old, item)
	s.account(old, item)
	return true
}

func (b *Builder) addItems(items []*Item) error {
	for _, item := range items {
		if !b.add(item) {
			return corrupt("keys out of order")
		}
	}
	return nil
}

func (b *Builder) addTombstones(r *record.Reader) error {
	s := b.store
	for r.Len() > 0 {
		key, revision := string(r.Bytes("tombstone key")), r.Uint("tombstone revision")
		if r.Failed() {
			break
		}
		if _, duplicate := s.tombstones.byKey.Get(tombstone{key: key}); duplicate {
			return corrupt("a key has two tombstones")
		}
		if len(b.runs) > 0 { // An incremental snapshot may have saved the item before it was deleted, so remove it.
			old, _ := s.items.Delete(pivot(key))
			s.expiry.replace(old, nil)
			s.account(old, nil)
		} else if lookUp(s.items, key) != nil {
			return corrupt("an existing key has a tombstone")
		}
		s.tombstones.add(key, revision)
	}
	return r.Done("state tombstones")
}

func (b *Builder) setLimit(r *record.Reader) error {
	limit := r.Uint("limit of tombstones")
	if limit >= MaxTombstoneBytes {
		return corrupt("the limit of tombstones is not lower than its default")
	}
	b.store.tombstones.limit = int(limit)
	return r.Done("state limit")
}

func (b *Builder) end(r *record.Reader) error {
	items, tombstones := r.Uint("items"), r.Uint("tombstones")
	floor := r.Uint("revision floor")
	if err := r.Done("state end"); err != nil {
		return err
	}
	s := b.store
	if items != uint64(s.items.Len()) || tombstones != uint64(s.tombstones.byKey.Len()) {
		return corrupt("wrong number of items")
	}
	s.tombstones.floor = floor
	s.size.Deleted = int64(s.tombstones.bytes)
	s.interval = b.generation + 1
	b.closed = true
	return nil
}

func corrupt(what string) error {
	return fmt.Errorf("%w: state: %s", record.ErrCorrupt, what)
}
