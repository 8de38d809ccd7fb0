package node

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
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

// watchReserves measures disk and memory, and updates the refusals. If this node leads
// and its disk is low, it hands over to a member with more space.
func (n *Node) watchReserves(ctx context.Context) {
	for ok := true; ok; ok = n.followCollections(ctx, reserveInterval) {
		n.disk.measure()
		if err := n.disk.createSpare(); err != nil {
			n.log.Warn("cannot create the spare file", "error", err)
		}
		n.balanceMemory()
		low, leads := n.disk.low(), n.replica.Status().Leads
		if low && leads {
			n.handOver(ctx, "low disk")
		}
		if low || leads {
			n.updateRefusals(n.replica.Members.List(ctx))
		} else {
			n.refusals.growing.Store(nil)
			n.refusals.freeing.Store(nil)
		}
	}
}

// updateRefusals decides from the infos of the members which writes this node refuses
// as the leader. It refuses none while it cannot reach a majority, as right after a
// restart: no write is confirmed then, and members that did not answer may have space.
func (n *Node) updateRefusals(members []replication.MemberStatus) {
	voters, reachable, roomy, writable := 0, 0, 0, 0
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
		if i.DiskLow && (diskShort == "" || m.ID == n.cfg.ID) {
			diskShort = m.ID + i.diskShortage()
		}
		if !m.Reachable {
			continue
		}
		reachable++
		if !i.DiskLow {
			roomy++
		}
		if !i.DiskFull {
			writable++
		}
	}
	var growing, freeing *fault.Error
	if memoryShort != "" {
		growing = fault.New(fault.InsufficientStorage, "%s: delete data, or give it more memory", memoryShort)
	}
	if diskShort != "" && reachable > voters/2 && roomy <= voters/2 {
		growing = fault.New(fault.InsufficientStorage, "%s: delete data, or give it a larger disk", diskShort)
		if writable <= voters/2 {
			freeing = fault.New(fault.InsufficientStorage, "%s, and is too full even for deletes: give it a larger disk", diskShort)
		}
	}
	n.refusals.growing.Store(growing)
	n.refusals.freeing.Store(freeing)
}

// Resources is the disk space and memory of a node in bytes; 0 = unknown.
type Resources struct {
	DiskFree, DiskTotal, DiskReserve uint64
	MemoryLive, MemoryLimit          uint64
}

// Resources returns the values of the last measurement.
func (n *Node) Resources() Resources {
	r := Resources{MemoryLive: n.memory.live.Load(), MemoryLimit: n.memory.limit.Load()}
	if n.disk.dir != "" {
		r.DiskFree, r.DiskTotal, r.DiskReserve = n.disk.free.Load(), n.disk.total.Load(), diskReserve
	}
	return r
}

// diskShortage describes the free space of a member, to follow its id.
func (i *info) diskShortage() string {
	return fmt.Sprintf(" has %d MiB free on its disk and keeps %d MiB in reserve", i.DiskFree>>20, diskReserve>>20)
}
