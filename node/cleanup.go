package node

import (
	"context"
	"errors"
	"time"
)

const (
	// cleanupThreshold is the free space below which a node starts to remove files. It
	// is above the reserve, so that writes need not be refused if something can be
	// removed.
	cleanupThreshold = diskReserve + diskReserve/2
	// cleanupInterval is how often the free space is checked. While there is ampleSpace, it
	// is reserveInterval: a node cannot write that much between two checks.
	cleanupInterval = time.Second / 8
	ampleSpace      = 8 * diskReserve
	// cleanupPause is the minimum time between a snapshot and one that is taken to free
	// space. After one of those, cleanupShare times its duration is added.
	cleanupPause = time.Second
	// See cleanupPause.
	cleanupShare = 10
)

// freeDiskSpace removes, while the disk is nearly full, what the node does not need:
// damaged data that was kept, all snapshots but one, half of the log, and finally the
// oldest events. Streams that need those report a gap.
func (n *Node) freeDiskSpace(ctx context.Context) {
	var r cleanup
	for sleep(ctx, n.disk.untilCleanup()) {
		if n.disk.measure(); !n.disk.below(cleanupThreshold) {
			continue
		}
		if err := r.run(ctx, n); err != nil && ctx.Err() == nil {
			n.log.Warn("low disk: cannot free space yet", "error", err)
			sleep(ctx, trimPause)
		}
	}
}

// untilCleanup returns when to check the free space again.
func (d *disk) untilCleanup() time.Duration {
	if d.below(ampleSpace) {
		return cleanupInterval
	}
	return reserveInterval
}

// cleanup is the state of freeDiskSpace.
type cleanup struct {
	saved          uint64    // the newest event that a snapshot had
	heldBySnapshot bool      // removed events are still in that snapshot
	nextSnapshot   time.Time // no snapshot is taken before
}

func (r *cleanup) run(ctx context.Context, n *Node) error {
	var aside error
	if n.rebuilding.Load() == nil {
		aside = n.removeSetAside("")
	}
	if err := errors.Join(aside, n.replica.Snapshots.MakeRoom(ctx)); err != nil {
		return err
	}
	events := n.fsm.Events()
	if saved := events.Saved(); saved > r.saved {
		n.disk.measure() // events that were removed earlier are no longer in a snapshot
		r.saved, r.heldBySnapshot = saved, events.Shrink(int64(diskWarning)-int64(n.disk.free.Load())) > 0
		r.nextSnapshot = time.Now().Add(cleanupPause)
		if r.heldBySnapshot {
			n.log.Warn("low disk: removed the oldest events early", "oldest", events.Oldest())
		}
		return nil
	}
	began, written := time.Now(), n.fsm.Offset() > r.saved
	if began.Before(r.nextSnapshot) || !written && !r.heldBySnapshot {
		return nil
	}
	if !written {
		_, _ = n.Checksum(ctx) // a snapshot needs a new entry
	}
	err := n.replica.Snapshots.Trim(ctx)
	r.heldBySnapshot = r.heldBySnapshot && err != nil
	r.nextSnapshot = time.Now().Add(cleanupPause + cleanupShare*time.Since(began))
	return err
}
