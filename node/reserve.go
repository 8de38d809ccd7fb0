package node

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/fsm/cache"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node/host"
	"github.com/kissvdb/kissvdb/replication"
)

// A node stops accepting writes before its disk or memory is full. Each member measures
// its own and reports it to the others; the leader decides which writes to accept.
// Writes that make the store larger need memory on all members, because each holds all
// data, and disk space on a majority. Writes that free space are accepted for longer: a
// part of the reserve is kept for them.

// reserveInterval is how often disk and memory are measured. A node cannot write 256
// MiB to its log in this time, even if it takes a moment to find a new leader.
const reserveInterval = time.Second

// refusals holds the errors that the leader returns for writes; nil = they are
// accepted.
type refusals struct {
	growing atomic.Pointer[fault.Error] // for writes that make the store larger
	freeing atomic.Pointer[fault.Error] // for writes that free space
}

// admit is called before each entry. If it returns an error, nothing is written.
func (r *refusals) admit(frees bool) error {
	refusal := &r.growing
	if frees {
		refusal = &r.freeing
	}
	if err := refusal.Load(); err != nil {
		return err
	}
	return nil
}

// update decides from the infos of the members which writes node self refuses
// as the leader. It refuses none while it cannot reach a majority, as right after a
// restart: no write is confirmed then, and members that did not answer may have space.
func (r *refusals) update(members []replication.MemberStatus, self string) {
	voters, reachable, withSpace, writable := 0, 0, 0, 0
	var diskShort, memoryShort string
	for _, m := range members {
		i := decodeInfo(m.Info)
		if i.MemoryLow != "" {
			memoryShort = m.ID + i.MemoryLow
		}
		if !m.Voter {
			continue
		}
		voters++
		if i.DiskLow && (diskShort == "" || m.ID == self) {
			diskShort = m.ID + i.diskShortage()
		}
		if !m.Reachable {
			continue
		}
		reachable++
		if !i.DiskLow {
			withSpace++
		}
		if !i.DiskFull {
			writable++
		}
	}
	var growing, freeing *fault.Error
	if memoryShort != "" {
		growing = fault.New(fault.InsufficientStorage, "%s: delete data, or give it more memory", memoryShort)
	}
	if diskShort != "" && reachable > voters/2 && withSpace <= voters/2 {
		growing = fault.New(fault.InsufficientStorage, "%s: delete data, or give it a larger disk", diskShort)
		if writable <= voters/2 {
			freeing = fault.New(fault.InsufficientStorage, "%s, and is too full even for deletes: give it a larger disk", diskShort)
		}
	}
	r.growing.Store(growing)
	r.freeing.Store(freeing)
}

// Reserves keeps a reserve of disk space and memory.
type Reserves struct {
	disk     *host.Disk
	caches   caches
	members  *Members
	log      *slog.Logger
	refusals refusals
}

// run measures disk and memory, and updates the refusals. If this node leads and its disk is
// low, it hands over to a member with more space.
func (r *Reserves) run(ctx context.Context) {
	for ok := true; ok; ok = r.caches.followCollections(ctx, reserveInterval) {
		r.disk.Measure()
		if err := r.disk.CreateSpare(); err != nil {
			r.log.Warn("cannot create the spare file", "error", err)
		}
		r.caches.balance()
		low, leads := r.disk.Low(), r.members.leads()
		if low && leads {
			r.members.handOver(ctx, "low disk")
		}
		var members []replication.MemberStatus // none = no refusals
		if low || leads {
			members = r.members.poll(ctx)
		}
		r.refusals.update(members, r.members.self)
	}
}

// Resources is the disk space and memory of a node in bytes; 0 = unknown.
type Resources struct {
	DiskFree, DiskTotal, DiskReserve uint64
	MemoryLive, MemoryLimit          uint64
}

// Resources returns the values of the last measurement.
func (r *Reserves) Resources() Resources {
	live, limit := r.caches.memory.Usage()
	return Resources{DiskFree: r.disk.Free(), DiskTotal: r.disk.Total(), DiskReserve: r.disk.Reserve(), MemoryLive: live, MemoryLimit: limit}
}

// Caches describes the memory that a node evicts before it refuses writes.
type Caches struct {
	Indexes              cache.Stats
	EventBytes, SQLBytes int64
}

// Caches returns the current state of the caches.
func (r *Reserves) Caches() Caches {
	store := r.caches.store
	return Caches{Indexes: store.Cache().Stats(), EventBytes: store.Events().CacheBytes(), SQLBytes: store.SQL().CacheBytes()}
}
