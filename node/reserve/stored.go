package reserve

import (
	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/node/host"
)

// Data is the memory that the stores cannot give up. It decides whether writes are refused, and how large the tables
// of tombstones and idempotency keys may be. The stores count it themselves, and TestDataFollowsTheHeap
// compares their counts with the heap. Whatever a store keeps for each key, vector or collection must be
// counted here, or a node can run out of memory before it refuses writes.

// countData counts all data.
func (r *Reserves) countData() {
	r.scanned.Store(new(r.sources.scan()))
	r.Recount()
}

// Recount brings the size of the data up to date, as far as that takes constant time. It is safe for concurrent
// use.
func (r *Reserves) Recount() {
	if scanned := r.scanned.Load(); scanned != nil {
		r.cfg.Memory.SetStored(r.stored(*scanned))
	}
}

// stored returns all data, given a result of memorySources.scan.
func (r *Reserves) stored(scanned host.Stored) host.Stored {
	stored, store := scanned, r.cfg.Store
	store.View(func(v *fsm.View) {
		stored.Data += v.State.Memory()
		stored.Tables = v.State.Size().Deleted + int64(v.Idempotency.Bytes)
	})
	stored.Transaction = int64(store.SQLTransactions().Stats().Held)
	database, writer := store.SQLUsage().Memory()
	stored.Data += database
	stored.Outside += writer
	if r.cfg.InMemory {
		// Without files, the log and the events are the only copies, not caches.
		stored.Data += r.sources.log() + r.sources.events()
	}
	return stored
}

// scan counts the part of the data that takes a pass over collections.
func (s memorySources) scan() (stored host.Stored) {
	s.store.View(func(v *fsm.View) { stored.Data, _ = v.Docs.Memory() })
	stored.Data += s.store.Vectors().Footprint()
	stored.Outside = int64(s.store.Vectors().OffHeapBytes())
	return stored
}
