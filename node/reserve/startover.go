package reserve

import (
	"context"
	"time"

	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication"
)

const (
	// stuckTime is how long a follower must have lacked space, and applied nothing, before it starts over.
	stuckTime = 15 * time.Second
	// restoreRetry is the time after which a stranded node tries its restore again although it has seen no space appear.
	// If the cluster needs the node, that time is shortPatience.
	restoreRetry = time.Minute
)

// watchProgress makes a follower start over if that is the only way for it to catch up. It runs until ctx ends.
func (r *Reserves) watchProgress(ctx context.Context) {
	var applied uint64
	for progressed := time.Now(); task.Sleep(ctx, Interval); {
		if index := r.cfg.Replica.Status().AppliedIndex; index != applied || !r.lacksRoom() {
			applied, progressed = index, time.Now()
		}
		if time.Since(progressed) < stuckTime || r.preparing.Load() {
			continue
		}
		if empty := r.cfg.Store.Offset() == 0 && !r.cfg.Disk.Full(); empty || !r.startingOverHelps(ctx) {
			continue
		}
		if r.startOver(ctx) {
			return
		}
		progressed = time.Now()
	}
}

// AwaitRescue replaces all other loops on a node that is stranded; see replication.Replica.Stranded. It returns true
// when the node should try its restore again, and false once the node starts over or ctx ends.
func (r *Reserves) AwaitRescue(ctx context.Context) (retry bool) {
	disk, sql := r.cfg.Disk, r.cfg.Store.SQLUsage()
	disk.Measure()
	volume := sql.Volume()
	for began, free := time.Now(), disk.Free(); task.Sleep(ctx, Interval); {
		helps := r.startingOverHelps(ctx)
		due := time.Since(began) > restoreRetry || time.Since(began) > shortPatience && r.isNeeded(ctx)
		disk.Measure()
		if due || disk.Free() > free+space.Floor || sql.Volume().Free > volume.Free+volume.Reserve()/4 {
			return true
		}
		if helps && r.startOver(ctx) {
			break
		}
	}
	return false
}

// lacksRoom reports whether the disk keeps this node from storing entries, applying them, or receiving a snapshot.
func (r *Reserves) lacksRoom() bool {
	if r.cfg.Replica.Applying() {
		return r.cfg.Store.SQLTransactions().Stats().NoRoom || r.cfg.Store.SQLUsage().AwaitsVolume.Load()
	}
	return !r.cfg.Replica.Installing() && (r.cfg.Disk.Full() || r.refusesSnapshot())
}

// startingOverHelps reports whether this node's own data is what keeps the cluster's data from fitting, and the cluster
// can do without it.
func (r *Reserves) startingOverHelps(ctx context.Context) bool {
	leader, found := r.findLeader(ctx)
	if !found || r.checkSQLVolume(ctx, leader, space.Unlimited) != nil {
		return false
	}
	footprint, known := r.footprintOf(ctx, leader)
	return known && footprint+space.Reserve <= r.capacity() && r.cfg.Replica.Dispensable(ctx)
}

// findLeader returns the leader. A stranded node gets no heartbeats, and has to ask the members.
func (r *Reserves) findLeader(ctx context.Context) (_ replication.Member, found bool) {
	if leader := r.cfg.Replica.Status().Leader; leader.ID != "" {
		return leader, true
	}
	for _, m := range r.cfg.Members.Poll(ctx) {
		if m.Role == "leader" {
			return m.Member, true
		}
	}
	return replication.Member{}, false
}

// startOver calls Config.StartOver, and reports whether it has succeeded.
func (r *Reserves) startOver(ctx context.Context) bool {
	err := r.cfg.Disk.ReleaseSpare()
	if err == nil {
		err = r.cfg.StartOver(ctx)
	}
	if err != nil {
		r.cfg.Logger.Warn("low disk: cannot replace the data of this node yet", "error", err)
	}
	return err == nil
}
