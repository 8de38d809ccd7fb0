package plan

import (
	"bytes"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
)

// These are the kinds of snapshot blocks. A block starts with its kind, followed by these fields:
//
//	journal: from, then for each page: offset, time, items
//	index:   time of its last use, and a record.DocIndex that builds or enables it
const (
	blockJournal = 80
	blockIndex   = 81
)

// Frozen is an immutable copy of the replicated state that searches in apply depend on: the journal and the
// index definitions.
type Frozen struct {
	journal *journal // nil until the log has reached record.FormatPlans
	indexes []state.Index
}

// Freeze returns a copy of the journal of x and of the index definitions in the given key-value store.
// format is the newest record format in the log so far.
func (x *Executor) Freeze(keys *state.Store, format uint64) *Frozen {
	if format < record.FormatPlans {
		return &Frozen{}
	}
	return &Frozen{
		journal: &journal{from: x.journal.from, pages: slices.Clone(x.journal.pages)},
		indexes: keys.Indexes(""),
	}
}

// Encode passes the blocks to emit, which must not retain them.
func (z *Frozen) Encode(emit func(block []byte) error) error {
	if z.journal == nil {
		return nil
	}
	block := record.AppendUint([]byte{blockJournal}, z.journal.from)
	for _, p := range z.journal.pages {
		block = record.AppendUint(record.AppendUint(block, p.offset), uint64(p.time))
		block = record.AppendBytes(block, p.items)
	}
	if err := emit(block); err != nil {
		return err
	}
	for _, in := range z.indexes {
		definition := record.DocIndex{Collection: in.Collection, Order: in.Order.Fields()}
		if in.Enabled {
			definition.Op = record.EnableIndex
		}
		block = record.AppendUint(append(block[:0], blockIndex), uint64(in.UsedAt))
		if err := emit(record.AppendBytes(block, definition.Append(nil))); err != nil {
			return err
		}
	}
	return nil
}

// Owns reports whether a snapshot block was written by Frozen.Encode.
func Owns(block []byte) bool {
	return len(block) > 0 && (block[0] == blockJournal || block[0] == blockIndex)
}

// Add decodes block into z. Owns must have returned true for block.
func (z *Frozen) Add(block []byte) error {
	r := record.NewReader(block[1:])
	if block[0] == blockJournal {
		z.journal = &journal{from: r.Uint("journal offset")}
		for r.Len() > 0 && !r.Failed() {
			z.journal.add(page{
				offset: r.Uint("page offset"), time: r.Time("page time"),
				items: bytes.Clone(r.Bytes("page")),
			})
		}
		return r.Done("journal")
	}
	usedAt := r.Time("index time")
	definition, err := record.DecodeDocIndex(r.Bytes("index"))
	if err != nil {
		return err
	}
	z.indexes = append(z.indexes, state.Index{
		Collection: definition.Collection, Order: filter.OrderOf(definition.Order),
		Enabled: definition.Op == record.EnableIndex, UsedAt: usedAt,
	})
	return r.Done("index")
}

// Restore returns the Executor for a snapshot that was taken at offset, and starts rebuilding the
// snapshot's indexes in the given key-value store.
func (z *Frozen) Restore(keys *state.Store, offset uint64) Executor {
	for i := range z.indexes {
		keys.RestoreIndex(&z.indexes[i])
	}
	if z.journal == nil {
		return Executor{journal: journal{from: offset}}
	}
	return Executor{journal: *z.journal}
}
