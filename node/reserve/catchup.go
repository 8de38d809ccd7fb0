package reserve

import (
	"context"
	"errors"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node/cluster"
)

// A follower that is behind needs room for the leader's snapshot beside its own data, or for the entries that lead up
// to a deletion. It tries these steps in order:
//
//  1. The cleaner removes what the node can do without.
//  2. The node deletes its SQL database, which its own snapshot and log can rebuild.
//  3. The node gives up its vote, deletes all of its data, and joins the cluster again. This requires that a majority
//     is up to date without the node, and that the cluster's data fits.

const (
	// installPatience is how long the cleaner gets to make room for a snapshot.
	installPatience = time.Minute
	// refusalTime is how long the refusal of a snapshot counts. The leader tries again well within this time.
	refusalTime = time.Minute
	// stuckTime is how long a follower must have lacked space, and applied nothing, before it starts over.
	stuckTime = 15 * time.Second
)

var errApplying = errors.New("the SQL database cannot make room while entries are being applied")

// PrepareInstall makes room for a snapshot of the given size from the leader. It returns an error if the snapshot
// cannot be installed, so that it is not received in vain.
func (r *Reserves) PrepareInstall(ctx context.Context, bytes int64) error {
	r.preparing.Store(true)
	defer r.preparing.Store(false)
	err := r.makeRoomForSnapshot(ctx, bytes)
	if err == nil || errors.Is(err, errApplying) {
		r.refusedAt.Store(0)
		return err
	}
	if !r.refusesSnapshot() {
		r.cfg.Logger.Warn("low disk: refusing the leader's snapshot", "error", err)
	}
	r.refusedAt.Store(time.Now().UnixNano())
	return err
}

// refusesSnapshot reports whether the leader's latest snapshot did not fit.
func (r *Reserves) refusesSnapshot() bool {
	return time.Since(time.Unix(0, r.refusedAt.Load())) < refusalTime
}

func (r *Reserves) makeRoomForSnapshot(ctx context.Context, bytes int64) error {
	disk, store := r.cfg.Disk, r.cfg.Store
	// A leader has all committed entries, so the damaged data from before a rebuild is of no further use.
	if err := r.cfg.Rebuilder.RemoveDamaged(); err != nil {
		return err
	}
	if needed, capacity := r.leaderFootprint(ctx)+space.Floor, r.capacity(); needed > capacity {
		return fault.New(fault.InsufficientStorage,
			"the cluster's data needs %d MiB, and the disk has room for %d MiB", needed>>20, capacity>>20)
	}
	// The node's debt does not count, because the snapshot replaces its data.
	if disk.Check(bytes+space.Reserve, true) == nil || disk.MakeRoom(ctx, bytes, installPatience) == nil {
		return nil
	}
	// The margin is for a snapshot that the cleaner may have begun.
	bytes += space.Floor
	err := disk.Check(bytes, true)
	if err == nil || ctx.Err() != nil || disk.Check(bytes-store.SQL().UsedBytes()-store.SQL().WALBytes(), true) != nil {
		return err
	}
	if r.cfg.Replica.Applying() {
		return errApplying
	}
	if err := store.Vacate(); err != nil {
		return err
	}
	return disk.Check(bytes, true)
}

// capacity returns the disk space that would be free without this node's data.
func (r *Reserves) capacity() int64 {
	own := r.cfg.Disk.StoreBytes(r.cfg.Store.SQL().Path())
	r.cfg.Disk.Measure()
	return own + r.cfg.Disk.Free()
}

// leaderFootprint returns the disk space that a copy of the leader's data needs, or 0 if that is unknown.
func (r *Reserves) leaderFootprint(ctx context.Context) int64 {
	leader := r.cfg.Replica.Status().Leader
	if leader.ID == "" {
		return 0
	}
	ctx, cancel := r.cfg.Replica.WithTimeout(ctx, Interval)
	defer cancel()
	_, info, _ := r.cfg.Replica.Members.Ask(ctx, leader) // There is no info after an error.
	return cluster.DecodeInfo(info).DiskFootprint
}

// watchProgress makes a follower start over if that is the only way for it to catch up. It runs until ctx ends.
func (r *Reserves) watchProgress(ctx context.Context) {
	var applied uint64
	for progressed := time.Now(); task.Sleep(ctx, Interval); {
		if index := r.cfg.Replica.Status().AppliedIndex; index != applied || !r.lacksRoom() {
			applied, progressed = index, time.Now()
		}
		if time.Since(progressed) < stuckTime || r.preparing.Load() || !r.startingOverHelps(ctx) {
			continue
		}
		err := r.cfg.Disk.ReleaseSpare()
		if err == nil {
			err = r.cfg.StartOver(ctx)
		}
		if err == nil {
			return
		}
		r.cfg.Logger.Warn("low disk: cannot replace the data of this node yet", "error", err)
		progressed = time.Now()
	}
}

// lacksRoom reports whether the disk keeps this node from storing entries, applying them, or receiving a snapshot.
func (r *Reserves) lacksRoom() bool {
	if r.cfg.Replica.Applying() {
		return r.cfg.Store.SQLTransactions().Stats().NoRoom
	}
	return !r.cfg.Replica.Installing() && (r.cfg.Disk.Full() || r.refusesSnapshot())
}

// startingOverHelps reports whether this node's own data is what keeps the cluster's data from fitting, and the cluster
// can do without it.
func (r *Reserves) startingOverHelps(ctx context.Context) bool {
	footprint := r.leaderFootprint(ctx)
	if footprint == 0 || r.cfg.Store.Offset() == 0 && !r.cfg.Disk.Full() {
		return false
	}
	return footprint+space.Reserve <= r.capacity() && r.cfg.Replica.Dispensable(ctx)
}
