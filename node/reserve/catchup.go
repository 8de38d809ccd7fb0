package reserve

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node/cluster"
	"github.com/kissvdb/kissvdb/replication"
)

// A follower that is behind needs room for the leader's snapshot beside its own data, or for the entries that lead up
// to a deletion. It tries these steps in order:
//
//  1. The node replays its own log, and the cleaner removes what the node can do without. If neither of the next
//     steps can help, the replay includes a last entry that only the leader's snapshot proves to be committed.
//  2. The node gives up the entries that it has not applied, and deletes its SQL database, which its own snapshot and
//     log can rebuild.
//  3. The node gives up its vote, deletes all of its data, and joins the cluster again. This requires that a majority
//     is up to date without the node, and that the cluster's data fits (startover.go).
//
// No step depends on the end of a replay, because an entry may wait for disk space forever. A snapshot that has arrived
// ends that wait as well; see machine.Machine.Supersede.

const (
	// installPatience is how long the cleaner gets to make room for a snapshot.
	installPatience = time.Minute
	// shortPatience replaces installPatience if the cluster needs this node, and the snapshot can be received without
	// the cleaner's help.
	shortPatience = 3 * time.Second
	// refusalTime is how long the refusal of a snapshot counts. The leader tries again well within this time.
	refusalTime = time.Minute
)

var errUnknownSize = errors.New("the leader has not reported the size of its data")

// PrepareInstall makes room for a snapshot of the given size from the leader. It returns an error if the snapshot
// cannot be installed, so that it is not received in vain.
func (r *Reserves) PrepareInstall(ctx context.Context, leader replication.Member, bytes int64) error {
	r.preparing.Store(true)
	defer r.preparing.Store(false)
	err := r.makeRoomForSnapshot(ctx, leader, bytes)
	if err != nil && ctx.Err() == nil && !r.refusesSnapshot() {
		r.cfg.Logger.Warn("low disk: refusing the leader's snapshot", "error", err)
	}
	switch {
	case err == nil:
		r.refusedAt.Store(0)
	case space.Lacking(err):
		r.refusedAt.Store(time.Now().UnixNano())
	}
	return err
}

// refusesSnapshot reports whether the leader's latest snapshot did not fit.
func (r *Reserves) refusesSnapshot() bool {
	return time.Since(time.Unix(0, r.refusedAt.Load())) < refusalTime
}

func (r *Reserves) makeRoomForSnapshot(ctx context.Context, leader replication.Member, bytes int64) error {
	if err := r.checkSQLVolume(ctx, leader, bytes); err != nil || r.cfg.Disk.Check(2*bytes, false) == nil {
		return err
	}
	// A leader has all committed entries, so the damaged data from before a rebuild is of no further use.
	if err := r.cfg.Rebuilder.RemoveDamaged(); err != nil {
		return err
	}
	// Restoring a snapshot takes at most as much space again.
	if r.checkFree(2*bytes) == nil {
		return nil
	}
	footprint, known := r.footprintOf(ctx, leader)
	if !known {
		return errUnknownSize
	}
	if needed, capacity := footprint+space.Floor, r.capacity(); needed > capacity {
		return fault.New(fault.InsufficientStorage,
			"the cluster's data needs %d MiB, and the disk has room for %d MiB", needed>>20, capacity>>20)
	}
	if r.fits(bytes, footprint) {
		return nil
	}
	r.cleanForSnapshot(ctx, r.cfg.Replica.Reapply, bytes, footprint)
	if ctx.Err() == nil && !r.fitsWithoutSQL(bytes) && r.cfg.Replica.OfferProvesMore() && r.isNeeded(ctx) {
		// Neither of the later steps can help, so the last entry of the log is worth its risk.
		r.cleanForSnapshot(ctx, r.cfg.Replica.ReapplyOffered, bytes, footprint)
	}
	switch err := r.checkFree(bytes); {
	case ctx.Err() != nil:
		return ctx.Err()
	case err == nil || !r.fitsWithoutSQL(bytes):
		return err
	}
	r.cfg.Replica.SupersedeByOffer()
	if err := r.cfg.Store.Vacate(); err != nil {
		return err
	}
	return r.checkFree(bytes)
}

// checkFree returns an error unless the given bytes of a snapshot can be written now. The node's debt does not count,
// because the snapshot replaces its data. The margin is for a snapshot that the cleaner may have begun.
func (r *Reserves) checkFree(bytes int64) error { return r.cfg.Disk.Check(bytes+space.Floor, true) }

// fits reports whether a snapshot of the given size can be received now, and restored to the given footprint. A restore
// can use the space of this node's SQL database and its copy.
func (r *Reserves) fits(bytes, footprint int64) bool {
	sql := r.cfg.Store.SQLUsage()
	own := sql.Copy.Used() + sql.OnDataDisk(sql.UsedBytes())
	return r.checkFree(max(bytes, footprint-own)) == nil
}

// fitsWithoutSQL reports whether a snapshot of the given size could be received after fsm.FSM.Vacate.
func (r *Reserves) fitsWithoutSQL(bytes int64) bool {
	sql := r.cfg.Store.SQLUsage()
	return r.checkFree(bytes-sql.OnDataDisk(sql.UsedBytes()+sql.WALBytes())) == nil
}

// cleanForSnapshot calls replay, and lets the cleaner work until the snapshot fits, the cleaner gives up, or its time is
// over. It does not wait for the reserve, because the cluster may be unable to write until the snapshot is installed.
func (r *Reserves) cleanForSnapshot(ctx context.Context, replay func(context.Context), bytes, footprint int64) {
	var cleaning sync.WaitGroup
	defer cleaning.Wait()
	ctx, cancel := context.WithTimeout(ctx, installPatience)
	defer cancel()
	cleaning.Go(func() {
		defer cancel()
		replay(ctx)
		_ = r.cfg.Disk.MakeRoom(ctx, bytes, installPatience) // The caller measures the disk itself.
	})
	cleaning.Go(func() {
		defer cancel()
		for pause := shortPatience; task.Sleep(ctx, pause); pause = Interval {
			if r.isNeeded(ctx) && r.fitsWithoutSQL(bytes) {
				return
			}
		}
	})
	for task.Sleep(ctx, space.Poll) && !r.fits(bytes, footprint) {
	}
}

// isNeeded reports whether the other voters may be unable to write without this node.
func (r *Reserves) isNeeded(ctx context.Context) bool {
	return !cluster.VotersOf(r.cfg.Members.Poll(ctx)).Majority(func(v cluster.Voter) bool {
		return v.ID != r.cfg.Members.Self() && v.StaleMS == 0 && !v.DiskLow
	})
}

// capacity returns the disk space that would be free without this node's data.
func (r *Reserves) capacity() int64 {
	own := r.cfg.Disk.StoreBytes(r.cfg.Store.SQLUsage().Path())
	r.cfg.Disk.Measure()
	return own + r.cfg.Disk.Free()
}

// footprintOf asks the leader once how much space a copy of its data needs on the disk of the data directory.
func (r *Reserves) footprintOf(ctx context.Context, leader replication.Member) (bytes int64, known bool) {
	info := r.ask(ctx, leader)
	bytes = info.DiskFootprint - info.SQLBytes + r.cfg.Store.SQLUsage().OnDataDisk(info.SQLBytes)
	return bytes, bytes > 0
}

// ask returns the report of the leader, or the zero value if it does not answer in time.
func (r *Reserves) ask(ctx context.Context, leader replication.Member) cluster.Info {
	ctx, cancel := r.cfg.Members.WithTimeout(ctx)
	defer cancel()
	_, info, _ := r.cfg.Replica.Members.Ask(ctx, leader) // There is no info after an error.
	return cluster.DecodeInfo(info)
}
