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

// Tombstones and idempotency keys are not data, but they decide results, so all members must give
// them up at the same place in the log. Each member reports how much memory its data leaves for these
// tables, and the leader sets their bounds by a record, from the smallest report. It does so before
// they are reached, because the tables can grow faster than memory is measured.

const (
	// boundsTimeout limits one proposal.
	boundsTimeout = 5 * time.Second
	// shortInterval is how often a node that is short of memory adds an entry to an idle log.
	shortInterval = 5 * time.Second
)

// boundsFor divides room among the tables. It leaves half of it to the caches, except during a burst
// of large answers.
func boundsFor(room uint64) record.Bounds {
	return record.Bounds{
		Tombstones: min(room/6, state.MaxTombstoneBytes),
		Keys:       min(room/3, idempotency.MaxBytes),
		Answers:    min(room/3*2, idempotency.MaxBytes),
	}
}

// worthChanging reports whether bounds differ by more than the measurement fluctuates.
func worthChanging(current, wanted record.Bounds) bool {
	if wanted == boundsFor(math.MaxUint64) {
		return current != wanted
	}
	differs := func(current, wanted uint64) bool { return wanted < current/8*7 || wanted > current/4*5 }
	// The tombstones lag behind if a leader has ended while it lowered their bound.
	return differs(current.Keys, wanted.Keys) || differs(current.Tombstones, wanted.Tombstones)
}

// bounder keeps the replicated tables within the memory of all members.
type bounder struct {
	store     *fsm.FSM
	members   *cluster.Members
	formats   *formats
	memory    *host.Memory
	log       *slog.Logger
	replicate replicateFunc

	room       atomic.Uint64             // the smallest report; 0 = this node does not lead
	observed   task.Signal               // room was set
	outdatedAt atomic.Pointer[time.Time] // when a member last did not understand the record
	advancedAt time.Time                 // when run last added an entry because memory was short
}

// observe is called after each measurement, with the members if this node has polled them.
func (b *bounder) observe(members []replication.MemberStatus) {
	var room uint64
	if len(members) > 0 && b.members.Leads() {
		room = b.smallestRoom(members)
	}
	b.room.Store(room)
	b.observed.Notify()
}

// smallestRoom includes the last report of a member that is down, because it must be able to return.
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
		if b.memory.Shortage() != "" && time.Since(b.advancedAt) >= shortInterval {
			b.advancedAt = time.Now()
			b.advance(ctx)
		}
	})
}

// adjust sets the bounds on the leader. If they stay, it lets the tables give up what is due, which
// only an entry can do.
func (b *bounder) adjust(ctx context.Context, wanted record.Bounds) {
	current, table, storeTime := b.state()
	now := b.store.Now()
	due := table.Rows > 0 && table.Expiry <= now || uint64(table.Bytes) > current.Keys
	idle := now-storeTime >= reserve.Interval.Milliseconds()/2
	switch {
	case worthChanging(current, wanted) && b.supported(ctx):
		b.set(ctx, wanted)
		b.log.Debug("set the bounds of tombstones and idempotency keys", "bounds", wanted)
	case due && idle && b.begun():
		b.set(ctx, record.Bounds{})
	}
}

// state returns the bounds that are in effect, the idempotency table and the store's time.
func (b *bounder) state() (bounds record.Bounds, table idempotency.Stats, storeTime int64) {
	b.store.View(func(v *fsm.View) { bounds, table, storeTime = v.Bounds, v.Idempotency, v.Time })
	if bounds.Keys == 0 {
		bounds = boundsFor(math.MaxUint64)
	}
	return bounds, table, storeTime
}

// set proposes bounds until the tables have given up what they can.
func (b *bounder) set(ctx context.Context, bounds record.Bounds) {
	for more := true; more; {
		more = b.propose(ctx, bounds.Append(nil)).More
	}
}

// advance adds an entry without an effect of its own, which members of all versions understand. It
// moves the store's time, and releases the results of this node's last writes.
func (b *bounder) advance(ctx context.Context) { b.propose(ctx, new(record.StateExpire).Append(nil)) }

// begin is called before a write with an idempotency key. It makes sure that the log has a
// record.Bounds, if all members understand it, so that the key is charged to its principal.
func (b *bounder) begin(ctx context.Context) {
	if !b.begun() && b.supported(ctx) {
		b.propose(ctx, new(record.Bounds).Append(nil))
	}
}

// begun reports whether the log has a record.Bounds.
func (b *bounder) begun() (begun bool) {
	b.store.View(func(v *fsm.View) { begun = v.Bounds.Keys != 0 })
	return begun
}

// supported reports whether all members understand record.Bounds. After a no, it does not ask them
// again for a while.
func (b *bounder) supported(ctx context.Context) bool {
	if at := b.outdatedAt.Load(); at != nil && time.Since(*at) < formatPollInterval {
		return false
	}
	if b.formats.allSupport(ctx, record.FormatBounds) {
		return true
	}
	b.outdatedAt.Store(new(time.Now()))
	return false
}

// propose returns the zero result after an error. The next measurement or write tries again.
func (b *bounder) propose(ctx context.Context, rec []byte) record.Result {
	ctx, cancel := context.WithTimeout(ctx, boundsTimeout)
	defer cancel()
	res, err := b.replicate(ctx, rec)
	if err != nil {
		b.log.Debug("cannot set the bounds of tombstones and idempotency keys", "error", err)
	}
	return res
}
