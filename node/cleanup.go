package node

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/node/host"
)

const (
	// cleanupInterval is how often the free space is checked. While there is ampleSpace, it
	// is reserveInterval: a node cannot write that much between two checks.
	cleanupInterval = time.Second / 8
	ampleSpace      = 8 * host.DiskReserve
	// cleanupPause is the minimum time between a snapshot and one that is taken to free
	// space. After one of those, cleanupShare times its duration is added.
	cleanupPause = time.Second
	// See cleanupPause.
	cleanupShare = 10
)

// cleaner removes, while the disk is nearly full, what the node does not need: damaged data
// that was kept, all snapshots but one, half of the log, and finally the oldest events.
// Streams that need those report a gap.
type cleaner struct {
	disk      *host.Disk
	store     *fsm.FSM
	snapshots snapshots
	rebuilder *rebuilder
	log       *slog.Logger
	checksum  func(context.Context) (fsm.Checksum, error) // Node.Checksum

	saved          uint64    // offset of the newest event in a snapshot
	heldBySnapshot bool      // removed events are still in that snapshot
	nextSnapshot   time.Time // no snapshot is taken before
}

func (c *cleaner) run(ctx context.Context) {
	for host.Sleep(ctx, c.interval()) {
		c.disk.Measure()
		if !c.disk.NeedsCleanup() {
			continue
		}
		if err := c.clean(ctx); err != nil && ctx.Err() == nil {
			c.log.Warn("low disk: cannot free space yet", "error", err)
			host.Sleep(ctx, trimPause)
		}
	}
}

// interval returns when to check the free space again.
func (c *cleaner) interval() time.Duration {
	if c.disk.Below(ampleSpace) {
		return cleanupInterval
	}
	return reserveInterval
}

func (c *cleaner) clean(ctx context.Context) error {
	var aside error
	if c.rebuilder.plan.Load() == nil {
		aside = c.rebuilder.removeSetAside("")
	}
	if err := errors.Join(aside, c.snapshots.MakeRoom(ctx)); err != nil {
		return err
	}
	events := c.store.Events()
	if saved := events.Saved(); saved > c.saved {
		c.disk.Measure() // events that were removed earlier are no longer in a snapshot
		c.saved, c.heldBySnapshot = saved, events.Shrink(int64(host.DiskWarning)-int64(c.disk.Free())) > 0
		c.nextSnapshot = time.Now().Add(cleanupPause)
		if c.heldBySnapshot {
			c.log.Warn("low disk: removed the oldest events early", "oldest", events.Oldest())
		}
		return nil
	}
	start, written := time.Now(), c.store.Offset() > c.saved
	if start.Before(c.nextSnapshot) || !written && !c.heldBySnapshot {
		return nil
	}
	if !written {
		_, _ = c.checksum(ctx) // a snapshot needs a new entry
	}
	err := c.snapshots.Trim(ctx)
	c.heldBySnapshot = c.heldBySnapshot && err != nil
	c.nextSnapshot = time.Now().Add(cleanupPause + cleanupShare*time.Since(start))
	return err
}
