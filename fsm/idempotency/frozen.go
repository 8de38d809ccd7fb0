package idempotency

import (
	"fmt"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// The blocks of a frozen table. The first byte of each is its kind. There are any
// number of blocks with rows, oldest first, and then one end block:
//
//	rows: as in queue.go; repeated to the end of the block
//	end:  number of rows, time of the newest evicted row
const (
	BlockRows = 16
	BlockEnd  = 17

	// blockBytes is the size at which a block of rows is complete. It affects the hash
	// of the state, so it must not change.
	blockBytes = 256 << 10
)

// Frozen is a table after one entry. It does not change.
type Frozen struct {
	rows        queue
	number      int
	evictedUpTo int64
}

// Freeze returns the current table without copying the rows.
func (t *Table) Freeze() *Frozen {
	return &Frozen{rows: t.rows.copy(), number: len(t.index), evictedUpTo: t.evictedUpTo}
}

// Encode passes the table to emit in blocks. They are the same for equal tables. emit
// must not keep them.
func (z *Frozen) Encode(emit func(block []byte) error) error {
	rows := z.rows.copy() // because pop empties it
	block := []byte{BlockRows}
	for left := z.number; left > 0; left-- {
		r, _ := rows.pop()
		block = r.append(block)
		if len(block) < blockBytes && left > 1 {
			continue
		}
		if err := emit(block); err != nil {
			return err
		}
		block = block[:1]
	}
	block = record.AppendUint([]byte{BlockEnd}, uint64(z.number))
	return emit(record.AppendUint(block, uint64(z.evictedUpTo)))
}

// Builder restores a Table from the blocks of Encode.
type Builder struct {
	table  *Table
	last   int64 // the time of the newest row
	closed bool
}

// NewBuilder returns a Builder without any blocks.
func NewBuilder() *Builder { return newBuilder(defaultLimits()) }

func newBuilder(l limits) *Builder { return &Builder{table: newTable(l)} }

// Done reports whether the end block was read.
func (b *Builder) Done() bool { return b.closed }

// Table returns the table after the end block was read.
func (b *Builder) Table() *Table { return b.table }

// Add reads the next block. It does not keep the block.
func (b *Builder) Add(block []byte) error {
	if b.closed {
		return corrupt("a block after the end")
	}
	r := record.NewReader(block)
	switch r.Byte("idempotency block kind") {
	case BlockRows:
		return b.addRows(r)
	case BlockEnd:
		return b.end(r)
	}
	return corrupt("unknown block kind")
}

func (b *Builder) addRows(r *record.Reader) error {
	t := b.table
	for r.Len() > 0 {
		row, ok := readRow(r)
		if !ok {
			return corrupt("a row")
		}
		if _, duplicate := t.index[row.key]; duplicate || row.time < b.last {
			return corrupt("rows out of order")
		}
		b.last = row.time
		t.insert(&row)
	}
	return r.Done("idempotency rows")
}

func (b *Builder) end(r *record.Reader) error {
	rows, evictedUpTo := r.Uint("idempotency rows"), r.Time("idempotency forgotten")
	if err := r.Done("idempotency end"); err != nil {
		return err
	}
	if rows != uint64(len(b.table.index)) {
		return corrupt("wrong number of rows")
	}
	b.table.evictedUpTo = evictedUpTo
	b.closed = true
	return nil
}

func corrupt(what string) error {
	return fmt.Errorf("%w: idempotency: %s", record.ErrCorrupt, what)
}
