package reserve

import (
	"context"
	"errors"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/task"
)

const (
	// cleanupInterval is how often the disk is measured while less than ampleSpace is available. Otherwise
	// the longer Interval is enough, because a node cannot write that much between two measurements.
	cleanupInterval = time.Second / 8
	ampleSpace      = 8 * space.Reserve
	// Unless something waits for the cleaner, a round that took the time d is followed by a pause of cleanupPause +
	// cleanupShare*d, and at most longestCleanupPause. The pause ends once writes have used cleanupBytes.
	cleanupPause        = time.Second
	cleanupShare        = 10
	longestCleanupPause = 30 * time.Second
	cleanupBytes        = 48 << 20
	// cleanupRetry is the pause after a failure.
	cleanupRetry = 10 * time.Second
)

// cleaner frees space while the disk is nearly full. It removes the damaged data that rebuilds have set aside, all
// snapshots but one, half of the log, replaced and deleted data, and finally the oldest events. Streams that need the
// removed events report a gap.
type cleaner struct {
	*Config
	account space.Cleaner

	last round // used only by compact
}

// A round of the cleaner takes one snapshot, which pays the node's debt and lets go of the files that only the previous
// snapshot has kept.
type round struct {
	began, next time.Time // next is when the pause after the round ends
	index       uint64    // the last applied entry at the beginning
	available   int64     // the available space at the end
	waste       int64     // the result of fsm.FSM.Waste at the end
	failed      bool
	unfinished  bool // whether another round would free more space
	futile      bool // whether nothing was left to remove, and nothing was about to give space back
}

// interval returns when to measure the disk again.
func (c *Config) interval() time.Duration {
	if c.Disk.Available() < ampleSpace {
		return cleanupInterval
	}
	return Interval
}

// discard removes the files that can go without a new snapshot, until ctx ends. It is separate from compact, which
// has to wait while an entry is being applied, and that entry may itself be waiting for space.
func (c *cleaner) discard(ctx context.Context) {
	for task.Sleep(ctx, c.interval()) {
		c.Disk.Measure()
		if !c.Disk.NeedsCleanup() {
			continue
		}
		c.Store.Vectors().FreeDiskSpace()
		damagedErr := c.Rebuilder.FreeSpace()
		_, oldErr := c.removeOld(ctx)
		if err := errors.Join(damagedErr, oldErr); err != nil && ctx.Err() == nil {
			c.Logger.Warn("low disk: cannot remove old files yet", "error", err)
			task.Sleep(ctx, cleanupRetry)
		}
	}
}

// removeOld removes older snapshots and part of the log. It leaves a gap in the continuous backup only if writes or
// other work lack the space. spared is the size of the log that remains only for that backup.
func (c *cleaner) removeOld(ctx context.Context) (spared int64, err error) {
	urgent := c.Disk.State() != space.Ample || c.account.Awaited()
	return c.Replica.Snapshots.MakeRoom(ctx, urgent)
}

// compact runs rounds while the disk needs a cleanup, until ctx ends. It gives up on those who wait for space after two
// futile rounds, the second of which has covered whatever was written during the first.
func (c *cleaner) compact(ctx context.Context) {
	for task.Sleep(ctx, c.interval()) {
		if !c.Disk.NeedsCleanup() {
			c.last = round{}
			c.account.SetInsolvent(false)
			continue
		}
		if !c.due() {
			continue
		}
		now := c.runRound(ctx)
		c.account.SetInsolvent(now.failed)
		if now.futile && c.last.futile {
			c.account.GiveUp(c.last.began)
		}
		c.last = now
	}
}

// due reports whether to begin another round.
func (c *cleaner) due() bool {
	last := &c.last
	changed := c.applied() != last.index || !last.futile || last.failed || c.Disk.Owed() > cleanupBytes
	return last.unfinished || c.account.Awaited() || c.Disk.Available() < last.available-cleanupBytes ||
		changed && time.Now().After(last.next)
}

// applied returns the last entry that the store has applied since the node started, or 0.
func (c *Config) applied() (index uint64) {
	c.Store.View(func(v *fsm.View) { index = v.Index })
	return index
}

func (c *cleaner) runRound(ctx context.Context) round {
	awaitWAL(ctx, c.Store, c.Disk.Account, smallWAL)
	r := round{began: time.Now(), index: c.applied()}
	busy := c.Disk.Busy()
	snapshotErr := c.replaceSnapshots(ctx)
	spared, oldErr := c.removeOld(ctx)
	err := errors.Join(snapshotErr, oldErr)
	if r.failed = err != nil; r.failed && !c.last.failed && ctx.Err() == nil {
		c.Logger.Warn("low disk: cannot free space yet", "error", err)
	}
	c.Disk.Measure()
	r.available, r.waste = c.Disk.Available(), c.Store.Waste()
	r.unfinished = !r.failed && r.waste > 0 && (c.last.waste == 0 || r.waste < c.last.waste)
	if !r.unfinished || c.account.Awaited() {
		r.unfinished = c.shrinkHistory(spared) || r.unfinished
	}
	r.futile = !r.unfinished && !busy && !c.Disk.Busy()
	r.next = time.Now().Add(min(cleanupPause+cleanupShare*time.Since(r.began), longestCleanupPause))
	return r
}

// shrinkHistory removes the oldest events if space is still needed, and reports whether it did. Their files are freed
// by the next snapshot. The bytes that removeOld has spared count as free, because they give way when they are needed.
func (c *cleaner) shrinkHistory(spared int64) bool {
	events, shortfall := c.Store.Events(), c.Disk.Shortfall()-spared
	// A vacuum or a snapshot that would not fit anyway is no reason to give up the history. Both may use the reserve.
	removable := events.Stats().Bytes + c.Store.Waste() + c.Store.SQLUsage().UsedBytes()
	hopeless := c.Disk.Available() >= space.Cleanup && shortfall > removable+space.Cleanup
	if shortfall <= 0 || hopeless || events.Shrink(shortfall+space.Warning-space.Cleanup) == 0 {
		return false
	}
	c.Logger.Warn("low disk: removed the oldest events early", "oldest", events.Oldest())
	return true
}

// replaceSnapshots takes a snapshot and removes the older snapshots. After a start, Raft takes no snapshot until an
// entry has been applied, so replaceSnapshots then proposes a record.Noop if all members understand it. A node
// that has not caught up proposes nothing, because it could not apply the entry.
func (c *Config) replaceSnapshots(ctx context.Context) error {
	var needsEntry bool
	c.Store.View(func(v *fsm.View) { needsEntry = v.Index == 0 && v.Format >= record.FormatStamps })
	if status := c.Replica.Status(); needsEntry && status.AppliedIndex >= status.CommitIndex {
		proposing, cancel := context.WithTimeout(ctx, 2*slowPause)
		defer cancel()
		// The error is ignored, because the snapshot can still be taken if another write has added a log entry.
		_, _ = c.Replica.Propose(proposing, record.Noop{}.Append(nil))
	}
	return c.Replica.Snapshots.Trim(ctx)
}
