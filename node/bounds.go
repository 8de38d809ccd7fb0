package node

import (
	"context"
	"log/slog"
	"math"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/idempotency"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node/cluster"
	"github.com/kissvdb/kissvdb/node/host"
	"github.com/kissvdb/kissvdb/node/reserve"
	"github.com/kissvdb/kissvdb/replication"
)

// Tombstones (the last revisions of deleted keys) and idempotency keys are not user data, but they affect the
// results of writes, so all members must evict them at the same position in the log. Each member reports how
// much memory it has left for these two tables, and the leader proposes size limits (a record.Bounds) based on
// the smallest report. The leader sets the limits in advance, because the tables can outgrow the memory between
// two measurements.

const (
	// boundsTimeout is the time limit for proposing one record.
	boundsTimeout = 5 * time.Second
	// shortInterval is how often a node that is short of memory proposes a no-op record to release memory; see
	// bounder.advance.
	shortInterval = 5 * time.Second
)

// boundsFor returns the size limits of the tombstone and idempotency tables. The parameter room is the available
// memory in bytes. The two tables normally get half of that memory, which leaves the other half to the caches.
// The idempotency table may grow further, up to Bounds.Answers, to hold a burst of large responses.
func boundsFor(room uint64) record.Bounds {
	return record.Bounds{
		Tombstones: min(room/6, state.MaxTombstoneBytes),
		Keys:       min(room/3, idempotency.MaxBytes),
		Answers:    min(room/3*2, idempotency.MaxBytes),
	}
}

// worthChanging reports whether current and wanted differ by more than the normal fluctuation of the memory
// measurement.
func worthChanging(current, wanted record.Bounds) bool {
	if wanted == boundsFor(math.MaxUint64) {
		return current != wanted
	}
	differs := func(current, wanted uint64) bool { return wanted < current/8*7 || wanted > current/4*5 }
	// Comparing Keys alone is not enough. Lowering the tombstone limit can take several records, so that limit
	// is still too high if a leader stopped partway through.
	return differs(current.Keys, wanted.Keys) || differs(current.Tombstones, wanted.Tombstones)
}

// bounder limits the size of the tombstone and idempotency tables so that they fit in every member's
// memory.
type bounder struct {
	store     *fsm.FSM
	members   *cluster.Members
	memory    *host.Memory
	log       *slog.Logger
	replicate replicateFunc

	// room is the smallest amount of memory that any member has left for tombstones and idempotency keys. It is
	// zero unless this node is the leader.
	room atomic.Uint64
	// observed is signaled each time that bounder.observe has updated the room field.
	observed task.Signal
	// advancedAt is the last time that bounder.advance was called because memory was short.
	advancedAt time.Time
}

// observe is called after each memory measurement. members is empty unless this node has polled the
// cluster.
func (b *bounder) observe(members []replication.MemberStatus) {
	var room uint64
	if len(members) > 0 && b.members.Leads() {
		room = b.smallestRoom(members)
	}
	b.room.Store(room)
	b.observed.Notify()
}

// smallestRoom returns the smallest amount of memory that any member has left for tombstones and idempotency
// keys. For a member that is down, it uses the member's last report, because that member must be able to rejoin.
func (b *bounder) smallestRoom(members []replication.MemberStatus) uint64 {
	room := uint64(math.MaxUint64)
	for _, m := range members {
		if i, _ := b.members.LastInfo(m.ID); i.TableRoom != 0 {
			room = min(room, i.TableRoom)
		}
	}
	return room
}

func (b *bounder) run(ctx context.Context) {
	b.observed.Serve(ctx, 0, func(ctx context.Context) {
		if room := b.room.Load(); room != 0 {
			b.adjust(ctx, boundsFor(room))
		}
		if b.memory.Crowded() && time.Since(b.advancedAt) >= shortInterval {
			b.advancedAt = time.Now()
			b.advance(ctx)
		}
	})
}

// adjust runs on the leader and proposes the wanted size limits if they differ enough from the current limits.
// Otherwise it checks whether idempotency keys are due for eviction. Keys are evicted only when a log entry is
// applied, so if there are no other writes, adjust proposes an empty record.Bounds to trigger the eviction.
func (b *bounder) adjust(ctx context.Context, wanted record.Bounds) {
	current, table, storeTime := b.state()
	now := b.store.Now()
	due := table.Rows > 0 && table.Expiry <= now || uint64(table.Bytes) > current.Keys
	idle := now-storeTime >= reserve.Interval.Milliseconds()/2
	switch {
	case worthChanging(current, wanted):
		b.set(ctx, wanted)
		b.log.Debug("set the bounds of tombstones and idempotency keys", "bounds", wanted)
	case due && idle && b.begun():
		b.set(ctx, record.Bounds{})
	}
}

// state returns the bounds that are in effect, the statistics of the idempotency table and the store's
// time.
func (b *bounder) state() (bounds record.Bounds, table idempotency.Stats, storeTime int64) {
	b.store.View(func(v *fsm.View) { bounds, table, storeTime = v.Bounds, v.Idempotency, v.Time })
	if bounds.Keys == 0 {
		bounds = boundsFor(math.MaxUint64)
	}
	return bounds, table, storeTime
}

// set proposes the given size limits for tombstones and idempotency keys. Applying one record evicts only a
// limited number of them, so the proposal is repeated until nothing more needs to be evicted.
func (b *bounder) set(ctx context.Context, bounds record.Bounds) {
	for more := true; more; {
		more = b.propose(ctx, bounds.Append(nil)).More
	}
}

// advance proposes a no-op record. Applying the record advances the store's time and frees the memory that still
// holds the results of this node's most recent writes.
func (b *bounder) advance(ctx context.Context) { b.propose(ctx, new(record.StateExpire).Append(nil)) }

// begin is called before a write with an idempotency key. It proposes a record.Bounds if the log has none yet.
// The first such record enables per-client accounting: from then on, the memory of
// each idempotency key is charged to the client (the principal) that sent the key.
func (b *bounder) begin(ctx context.Context) {
	if !b.begun() {
		b.propose(ctx, new(record.Bounds).Append(nil))
	}
}

// begun reports whether the log has a record.Bounds.
func (b *bounder) begun() (begun bool) {
	b.store.View(func(v *fsm.View) { begun = v.Bounds.Keys != 0 })
	return begun
}

// propose replicates rec and returns its result. An error is only logged, because the proposal is made again
// after the next memory measurement or before the next write with an idempotency key.
func (b *bounder) propose(ctx context.Context, rec []byte) record.Result {
	ctx, cancel := context.WithTimeout(ctx, boundsTimeout)
	defer cancel()
	res, err := b.replicate(ctx, rec)
	if err != nil {
		b.log.Debug("cannot set the bounds of tombstones and idempotency keys", "error", err)
	}
	return res
}
