package idempotency

import (
	"fmt"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// A frozen table is encoded as a sequence of blocks, each of which begins with its kind. First come any
// number of blocks with the rows of the shared account. If memory limits were set, one bounds block and
// any number of account blocks follow. The last block is an end block. Their layouts are:
//
//	rows:     as in queue.go, oldest first; repeated to the end of the block
//	bounds:   keys, answers
//	accounts: a tag followed by an account or a row; repeated to the end of the block
//	end:      number of rows, time of the newest evicted shared row
const (
	BlockRows     = 16
	BlockEnd      = 17
	blockBounds   = 18
	blockAccounts = 19

	tagAccount = 1 // precedes an account: its principal, and the time of its newest evicted row
	tagRow     = 2 // precedes a row of the most recent account, which may have begun in an earlier block
	// tagGroup takes the place of tagRow for the result of a transaction of small writes. Such a result is
	// large, but is kept for as long as small results are; see isGroup.
	tagGroup = 3

	// blockBytes is the size at which a block of rows is complete. It affects the hash
	// of the state, so it must not change.
	blockBytes = 256 << 10
)

// Frozen is an immutable copy of a Table, taken between two entries.
type Frozen struct {
	bounds   bounds
	shared   account
	accounts []account // the accounts, sorted by principal
	rows     int
}

// Freeze returns the current table without copying the rows.
func (t *Table) Freeze() *Frozen {
	z := &Frozen{bounds: t.bounds, shared: t.shared.copy(), rows: t.index.len}
	z.accounts = make([]account, 0, t.accounts.Len())
	t.accounts.Scan(func(_ string, a *account) bool {
		z.accounts = append(z.accounts, a.copy())
		return true
	})
	return z
}

func (a *account) copy() account {
	c := *a
	c.keys, c.answers = a.keys.copy(), a.answers.copy()
	return c
}

// Encode passes the encoded table to emit in blocks. Equal tables produce identical blocks. emit must not
// retain a block.
func (z *Frozen) Encode(emit func(block []byte) error) error {
	w := blockWriter{emit: emit}
	w.begin(BlockRows)
	w.rows(&z.shared, sharedQueue)
	if z.bounds.set() {
		w.begin(blockBounds)
		w.block = record.AppendUint(w.block, uint64(z.bounds.keys))
		w.block = record.AppendUint(w.block, uint64(z.bounds.answers))
	}
	w.begin(blockAccounts)
	for i := range z.accounts {
		a := &z.accounts[i]
		w.block = record.AppendBytes(append(w.block, tagAccount), a.principal)
		w.block = record.AppendUint(w.block, uint64(a.evictedUpTo))
		w.rows(a, keyQueue)
		w.rows(a, answerQueue)
	}
	w.begin(BlockEnd)
	w.block = record.AppendUint(w.block, uint64(z.rows))
	w.block = record.AppendUint(w.block, uint64(z.shared.evictedUpTo))
	w.flush()
	return w.err
}

// blockWriter passes blocks to emit, skipping empty blocks. After an error it emits nothing.
type blockWriter struct {
	emit  func(block []byte) error
	block []byte
	err   error
}

// begin flushes the current block and starts a new block of the given kind.
func (w *blockWriter) begin(kind byte) {
	w.flush()
	w.block = append(w.block[:0], kind)
}

// rows writes all rows in the named queue of the account. Each row is preceded by a tag, except in the
// shared queue.
func (w *blockWriter) rows(a *account, name queueName) {
	for rest := a.queue(name).copy(); !rest.empty() && w.err == nil; {
		r := rest.pop()
		if name != a.queueFor(&r) {
			w.block = append(w.block, tagGroup)
		} else if name != sharedQueue {
			w.block = append(w.block, tagRow)
		}
		w.block = r.append(w.block)
		if len(w.block) >= blockBytes {
			w.begin(w.block[0])
		}
	}
}

func (w *blockWriter) flush() {
	if w.err == nil && len(w.block) > 1 {
		w.err = w.emit(w.block)
	}
}

// Builder restores a Table from the blocks of Encode.
type Builder struct {
	table   *Table
	account *account               // the account whose rows are being read, or nil before the first account
	newest  [answerQueue + 1]int64 // the time of the last row in each queue
	closed  bool
}

// NewBuilder returns a Builder without any blocks.
func NewBuilder() *Builder { return newBuilder(defaultLimits()) }

func newBuilder(l limits) *Builder { return &Builder{table: newTable(l)} }

// Done reports whether the end block was read.
func (b *Builder) Done() bool { return b.closed }

// Table returns the restored table. It is complete once Done returns true.
func (b *Builder) Table() *Table { return b.table }

// Add reads the next block. It does not keep the block.
func (b *Builder) Add(block []byte) error {
	if b.closed {
		return corrupt("a block after the end")
	}
	r := record.NewReader(block)
	switch r.Byte("idempotency block kind") {
	case BlockRows:
		return b.addShared(r)
	case blockBounds:
		return b.addBounds(r)
	case blockAccounts:
		return b.addAccounts(r)
	case BlockEnd:
		return b.end(r)
	}
	return corrupt("unknown block kind")
}

func (b *Builder) addShared(r *record.Reader) error {
	for r.Len() > 0 {
		if err := b.addRow(b.table.shared, r, false); err != nil {
			return err
		}
	}
	return r.Done("idempotency rows")
}

func (b *Builder) addBounds(r *record.Reader) error {
	b.table.SetBounds(&record.Bounds{Keys: r.Uint("bound of keys"), Answers: r.Uint("bound of answers")})
	return r.Done("idempotency bounds")
}

func (b *Builder) addAccounts(r *record.Reader) (err error) {
	for r.Len() > 0 && err == nil {
		switch tag := r.Byte("idempotency tag"); {
		case tag == tagAccount && b.table.bounds.set():
			err = b.addAccount(r)
		case (tag == tagRow || tag == tagGroup) && b.account != nil:
			err = b.addRow(b.account, r, tag == tagGroup)
		default:
			err = corrupt("unexpected tag")
		}
	}
	return err
}

func (b *Builder) addAccount(r *record.Reader) error {
	principal, evictedUpTo := r.Bytes("principal"), r.Time("idempotency eviction time")
	if r.Failed() || b.account != nil && string(principal) <= b.account.principal {
		return corrupt("invalid account")
	}
	b.account = b.table.payer(nil, principal)
	b.account.evictedUpTo = evictedUpTo
	clear(b.newest[:])
	return nil
}

func (b *Builder) addRow(a *account, r *record.Reader, group bool) error {
	row, ok := readRow(r)
	if !ok {
		return corrupt("invalid row")
	}
	row.group = group
	name := a.queueFor(&row)
	if _, duplicate := b.table.index.get(row.key); duplicate || row.time < b.newest[name] {
		return corrupt("rows out of order")
	}
	b.newest[name] = row.time
	b.table.store(a, &row)
	return nil
}

func (b *Builder) end(r *record.Reader) error {
	rows, evictedUpTo := r.Uint("idempotency rows"), r.Time("idempotency eviction time")
	if err := r.Done("idempotency end"); err != nil {
		return err
	}
	if rows != uint64(b.table.index.len) {
		return corrupt("wrong number of rows")
	}
	b.table.shared.evictedUpTo = evictedUpTo
	b.closed = true
	return nil
}

func corrupt(what string) error {
	return fmt.Errorf("%w: idempotency: %s", record.ErrCorrupt, what)
}
