package reserve

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/node/cluster"
)

// tightTime is how long a disk counts as tight after it was below its reserve. Disks that run short in turn therefore
// do not pass the leadership around.
const tightTime = time.Minute

// diskHistory remembers when the disk was below its reserve.
type diskHistory struct {
	short   bool // whether that was the case at the previous call of observe
	shortAt atomic.Pointer[time.Time]
}

// observe records a state of the disk, and reports whether this state and the previous state both delay writes. It
// must be called from one goroutine.
func (h *diskHistory) observe(state space.State) (lasting bool) {
	before := h.short
	h.short = state != space.Ample
	if h.short {
		h.shortAt.Store(new(time.Now()))
	}
	return before && h.short
}

// DiskIsTight returns this node's cluster.Info.DiskTight.
func (r *Reserves) DiskIsTight() bool {
	at := r.history.shortAt.Load()
	return at != nil && time.Since(*at) < tightTime
}

// leaveShortDisk hands the leadership over if this node's disk refuses writes, or delays writes that would not have to
// wait under another leader. It is called once per Interval.
//
// A delay is no reason to cancel a full backup. The backup itself holds disk space, so each successor could run short
// in the same way, and none would finish it.
func (r *Reserves) leaveShortDisk(ctx context.Context) {
	state, members := r.cfg.Disk.State(), r.cfg.Members
	switch lasting := r.history.observe(state); {
	case !members.Leads():
	case state == space.Low:
		members.HandOver(ctx, "low disk")
	case lasting && !r.cfg.BackingUp():
		if among := relievers(cluster.VotersOf(members.Poll(ctx))); len(among) > 0 {
			members.HandOverAmong(ctx, among, "low disk")
		}
	}
}

// relievers returns the ids of the voters under whose leadership writes would not wait for disk space.
func relievers(voters cluster.Voters) []string {
	if majorityState(voters) != space.Ample {
		return nil
	}
	return voters.IDs(func(v cluster.Voter) bool { return v.AtEase() })
}
