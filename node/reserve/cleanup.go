package reserve

import (
	"context"
	"errors"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node/host"
)

const (
	// cleanupInterval is how often the free space is checked while less than ampleSpace is free. Otherwise
	// the longer Interval is enough, because a node cannot write that much between two checks.
	cleanupInterval = time.Second / 8
	ampleSpace      = 8 * host.DiskReserve
	// cleanupPause is the minimum time after any snapshot before the cleaner takes a snapshot to free
	// space.
	cleanupPause = time.Second
	// cleanupShare throttles the cleaner's snapshots. After a snapshot that took the time d, the cleaner's next
	// snapshot is due after cleanupPause + cleanupShare*d.
	cleanupShare = 10
	// cleanupRetry is the pause after a failure.
	cleanupRetry = 10 * time.Second
)

// cleaner frees space while the disk is nearly full. It removes the damaged data that rebuilds have set
// aside, all snapshots but one, half of the log, and finally the oldest events. Streams that need the
// removed events report a gap.
type cleaner struct {
	*Config

	saved          uint64    // offset of the newest event in a snapshot
	heldBySnapshot bool      // true if a snapshot still holds the files of removed events
	nextSnapshot   time.Time // the earliest time for the next snapshot
}

func (c *cleaner) run(ctx context.Context) {
	for task.Sleep(ctx, c.interval()) {
		c.Disk.Measure()
		if !c.Disk.NeedsCleanup() {
			continue
		}
		if err := c.clean(ctx); err != nil && ctx.Err() == nil {
			c.Logger.Warn("low disk: cannot free space yet", "error", err)
			task.Sleep(ctx, cleanupRetry)
		}
	}
}

// interval returns when to check the free space again.
func (c *cleaner) interval() time.Duration {
	if c.Disk.Below(ampleSpace) {
		return cleanupInterval
	}
	return Interval
}

func (c *cleaner) clean(ctx context.Context) error {
	if err := errors.Join(c.Rebuilder.FreeSpace(), c.Replica.Snapshots.MakeRoom(ctx)); err != nil {
		return err
	}
	events := c.Store.Events()
	if saved := events.Saved(); saved > c.saved {
		// A new snapshot has been taken. Unlike the previous snapshot, it has no hard links to the event files
		// that were removed earlier, so their space may be free now. Measure again before removing more events.
		c.Disk.Measure()
		c.saved = saved
		c.heldBySnapshot = events.Shrink(int64(host.DiskWarning)-int64(c.Disk.Free())) > 0
		c.nextSnapshot = time.Now().Add(cleanupPause)
		if c.heldBySnapshot {
			c.Logger.Warn("low disk: removed the oldest events early", "oldest", events.Oldest())
		}
		return nil
	}
	start, written := time.Now(), c.Store.Offset() > c.saved
	if start.Before(c.nextSnapshot) || !written && !c.heldBySnapshot {
		return nil
	}
	if !written {
		// Raft takes a snapshot only if the log has a new entry. Checksum is called just to append an entry.
		_, _ = c.Checksum(ctx)
	}
	err := c.Replica.Snapshots.Trim(ctx)
	c.heldBySnapshot = c.heldBySnapshot && err != nil
	c.nextSnapshot = time.Now().Add(cleanupPause + cleanupShare*time.Since(start))
	return err
}
