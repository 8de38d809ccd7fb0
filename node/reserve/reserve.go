// Package reserve keeps the disk and the memory of a node from filling up.
//
// A node stops accepting writes before its disk or memory is full. Each member measures
// its own and reports it to the others; the leader decides which writes to accept.
// Writes that make the store larger need memory on all members, because each holds all
// data, and disk space on a majority. Writes that free space are accepted for longer: a
// part of the reserve is kept for them.
//
//	reserve.go       measuring, and the leader's refusals
//	memoryparts.go   what takes the memory, by name
//	caches.go        the limits of the caches
//	cleanup.go       freeing disk space
//	reclaim.go       returning the space of deleted SQL rows
package reserve

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/cache"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node/cluster"
	"github.com/kissvdb/kissvdb/node/host"
	"github.com/kissvdb/kissvdb/node/integrity"
	"github.com/kissvdb/kissvdb/replication"
	"github.com/kissvdb/kissvdb/replication/write"
)

// Interval is how often disk and memory are measured. A node cannot write 256
// MiB to its log in this time, even if it takes a moment to find a new leader.
const Interval = time.Second

// reactionPause is the minimum time between two updates by React.
const reactionPause = 25 * time.Millisecond

// UrgencyOf returns the urgency with which Reserves.Admit is asked about a record.
func UrgencyOf(rec []byte) write.Urgency {
	switch {
	case record.EndsSQL(rec):
		return write.Ending
	case record.FreesSpace(rec):
		return write.Freeing
	}
	return write.Growing
}

// refusals holds, for each urgency, the error that the leader returns. It is nil while such writes are accepted.
type refusals [write.Ending + 1]atomic.Pointer[fault.Error]

func (r *refusals) admit(urgency write.Urgency) error {
	if err := r[urgency].Load(); err != nil {
		return err
	}
	return nil
}

// update decides from the infos of the members which writes node self refuses
// as the leader. It refuses none while it cannot reach a majority, as right after a
// restart: no write is confirmed then, and members that did not answer may have space.
func (r *refusals) update(members []replication.MemberStatus, self string) {
	var voters, reachable, withSpace, writable, appending int
	var diskShort, diskUse, memoryShort string
	for _, m := range members {
		i := cluster.DecodeInfo(m.Info)
		if i.MemoryLow != "" {
			memoryShort = m.ID + i.MemoryLow + MemoryParts(i.MemoryParts).explain()
		}
		if !m.Voter {
			continue
		}
		voters++
		if i.DiskLow && (diskShort == "" || m.ID == self) {
			diskShort = fmt.Sprintf("%s has %d MiB free on its disk and keeps %d MiB in reserve",
				m.ID, i.DiskFree>>20, host.DiskReserve>>20)
			diskUse = ": delete data"
			if i.DiskUse != "" {
				diskUse = "; " + i.DiskUse
			}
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
		if i.DiskFree >= host.HardReserve || !i.DiskFull {
			appending++
		}
	}
	var growing, freeing, ending *fault.Error
	if memoryShort != "" {
		growing = fault.New(fault.InsufficientStorage, "%s", memoryShort)
	}
	if diskShort != "" && reachable > voters/2 && withSpace <= voters/2 {
		growing = fault.New(fault.InsufficientStorage, "%s%s, or give it a larger disk", diskShort, diskUse)
		if writable <= voters/2 {
			freeing = fault.New(fault.InsufficientStorage,
				"%s, and is too full even for deletes: give it a larger disk", diskShort)
		}
		if appending <= voters/2 {
			ending = freeing
		}
	}
	r[write.Growing].Store(growing)
	r[write.Freeing].Store(freeing)
	r[write.Ending].Store(ending)
}

// Config has what Reserves work with.
type Config struct {
	Store     *fsm.FSM
	Replica   *replication.Replica
	Members   *cluster.Members
	Rebuilder *integrity.Rebuilder
	Disk      *host.Disk
	Memory    *host.Memory
	Logger    *slog.Logger

	Checksum func(context.Context) (fsm.Checksum, error) // adds an entry to the log
	// OnMeasured is called after each measurement, with the members if this node has polled them.
	OnMeasured func([]replication.MemberStatus)
}

// Reserves keeps a reserve of disk space and memory.
type Reserves struct {
	cfg      Config
	caches   caches
	refusals refusals
	sources  memorySources
	parts    atomic.Pointer[MemoryParts] // nil = not measured yet
	diskUse  atomic.Value                // holds the string that DiskUse returns

	overdrawn task.Signal // wakes React
}

// New returns Reserves that refuse nothing until Run is called.
func New(cfg Config) *Reserves {
	return &Reserves{
		cfg:     cfg,
		caches:  caches{memory: cfg.Memory, store: cfg.Store, log: cfg.Logger},
		sources: memorySources{store: cfg.Store, replica: cfg.Replica},

		overdrawn: task.NewSignal(),
	}
}

// Admit is called on the leader before each entry. If it returns an error, nothing is written.
func (r *Reserves) Admit(urgency write.Urgency) error {
	err := r.refusals.admit(urgency)
	if err == nil && urgency == write.Growing {
		r.cfg.Disk.Refresh()
		if r.cfg.Disk.Low() {
			r.overdrawn.Notify()
		}
	}
	return err
}

// React updates the refusals as soon as this node admits a write although its disk is low, until ctx ends. Short SQL
// statements can write enough within one Interval to use up the room for deletes.
func (r *Reserves) React(ctx context.Context) {
	r.overdrawn.Serve(ctx, reactionPause, func(ctx context.Context) {
		r.measureDiskUse()
		r.refusals.update(r.cfg.Members.Poll(ctx), r.cfg.Members.Self())
	})
}

// Clean frees disk space whenever it runs short, until ctx ends.
func (r *Reserves) Clean(ctx context.Context) { (&cleaner{Config: &r.cfg}).run(ctx) }

// Run measures disk and memory, and updates the refusals. If this node leads and its disk is
// low, it hands over to a member with more space.
func (r *Reserves) Run(ctx context.Context) {
	for ok := true; ok; ok = r.caches.followCollections(ctx, Interval) {
		r.cfg.Disk.Measure()
		if err := r.cfg.Disk.CreateSpare(); err != nil {
			r.cfg.Logger.Warn("cannot create the spare file", "error", err)
		}
		r.measureDiskUse()
		r.cfg.Memory.SetStored(r.sources.stored())
		r.caches.balance()
		parts := r.sources.measure(r.cfg.Memory.Total())
		r.parts.Store(&parts)
		low, leads := r.cfg.Disk.Low(), r.cfg.Members.Leads()
		if low && leads {
			r.cfg.Members.HandOver(ctx, "low disk")
		}
		var members []replication.MemberStatus // none = no refusals
		if low || leads {
			members = r.cfg.Members.Poll(ctx)
		}
		r.refusals.update(members, r.cfg.Members.Self())
		r.cfg.OnMeasured(members)
	}
}

func (r *Reserves) measureDiskUse() {
	var use string
	if r.cfg.Disk.Below(host.DiskWarning) {
		use = r.cfg.Disk.Explain(r.cfg.Store.SQL().Path())
	}
	r.diskUse.Store(use)
}

// DiskUse returns host.Disk.Explain as of the last measurement, or "" if the disk has room.
func (r *Reserves) DiskUse() string {
	use, _ := r.diskUse.Load().(string)
	return use
}

// stored measures the parts that outlast the running requests, without the cached indexes.
func (s memorySources) stored() (stored host.Stored) {
	stored.Bytes = s.keys() + s.vectors() + s.tombstones() + s.answers() + s.sqlTransactions() + s.events()
	s.store.View(func(v *fsm.View) { stored.Released = v.State.Size().Released() })
	return stored
}

// Resources is the disk space and memory of a node in bytes; 0 = unknown.
type Resources struct {
	DiskFree, DiskTotal, DiskReserve uint64
	MemoryLive, MemoryLimit          uint64
}

// Resources returns the values of the last measurement.
func (r *Reserves) Resources() Resources {
	live, limit := r.cfg.Memory.Usage()
	live = max(live, r.MemoryParts().InUse()) // they are newer than the last garbage collection
	return Resources{
		DiskFree: r.cfg.Disk.Free(), DiskTotal: r.cfg.Disk.Total(), DiskReserve: r.cfg.Disk.Reserve(),
		MemoryLive: live, MemoryLimit: limit,
	}
}

// MemoryParts returns the parts of the last measurement, which must not be changed.
func (r *Reserves) MemoryParts() MemoryParts {
	if parts := r.parts.Load(); parts != nil {
		return *parts
	}
	return nil
}

// Caches describes the memory that a node evicts before it refuses writes.
type Caches struct {
	Indexes              cache.Stats
	EventBytes, SQLBytes int64
}

// Caches returns the current state of the caches.
func (r *Reserves) Caches() Caches {
	store := r.caches.store
	return Caches{
		Indexes:    store.Cache().Stats(),
		EventBytes: store.Events().CacheBytes(),
		SQLBytes:   store.SQL().CacheBytes(),
	}
}
