package fsm

import "github.com/kissvdb/kissvdb/fsm/record"

// setBounds stages a record.Bounds, which limits the number of idempotency keys and tombstones.
func setBounds(f *FSM, c *record.Change, b *record.Bounds) record.Result {
	f.idempotency.SetBounds(b)
	moreKeys := f.idempotency.Trim(c.Time)
	moreTombstones := b.Tombstones != 0 && f.view.State.LimitTombstones(b.Tombstones)
	return record.Result{Kind: record.KindBounds, Offset: c.Offset, More: moreKeys || moreTombstones}
}

// publishTables copies the statistics and limits of the idempotency table, and the tombstone limit, to the
// view. It is called with mu held.
func (f *FSM) publishTables() {
	f.view.Idempotency = f.idempotency.Stats()
	f.view.Bounds.Keys, f.view.Bounds.Answers = f.idempotency.Bounds()
	f.view.Bounds.Tombstones = f.view.State.TombstoneLimit()
	f.runs.observe(f.view.State.Size(), int64(f.view.Idempotency.Bytes))
}
