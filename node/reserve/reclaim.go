package reserve

import (
	"context"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
)

// replacePause is the minimum time between two snapshots that are taken because the SQL database has shrunk.
const replacePause = 30 * time.Second

// reclaimSQL periodically shrinks the SQL database by returning the space of deleted rows to the file system. It
// also replaces the snapshots that still hold a copy of the database from before it shrank. It runs until ctx
// ends.
func (r *Reserves) reclaimSQL(ctx context.Context) {
	reclaimer := r.cfg.Store.NewSQLReclaimer()
	var replaced time.Time
	for task.Sleep(ctx, r.reclaimInterval()) {
		err := reclaimer.Reclaim(ctx, r.cfg.Disk.NeedsCleanup())
		if err == nil && reclaimer.SnapshotsAreOversized() && time.Since(replaced) > replacePause {
			if err = r.cfg.replaceSnapshots(ctx); err == nil {
				reclaimer.SnapshotsTrimmed()
			}
			replaced = time.Now()
		}
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			r.cfg.Logger.Warn("cannot reclaim the free space of the SQL database yet", "error", err)
			task.Sleep(ctx, cleanupRetry)
		}
	}
}

// reclaimInterval returns the pause between two attempts to shrink the SQL database and its WAL.
func (r *Reserves) reclaimInterval() time.Duration {
	if r.cfg.Disk.NeedsCleanup() {
		return 2 * cleanupInterval
	}
	return Interval
}
