package reserve

import (
	"context"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/task"
)

// replacePause is the minimum time between two snapshots that are taken because the SQL database has shrunk.
const replacePause = 30 * time.Second

// ReclaimSQL periodically shrinks the SQL database by returning the space of deleted rows to the file system. It
// also replaces the snapshots that still hold a copy of the database from before it shrank. It runs until ctx
// ends.
func (r *Reserves) ReclaimSQL(ctx context.Context) {
	reclaimer := r.cfg.Store.NewSQLReclaimer()
	var replaced time.Time
	for task.Sleep(ctx, Interval) {
		err := reclaimer.Reclaim(ctx, r.cfg.Disk.NeedsCleanup())
		if err == nil && reclaimer.SnapshotsAreOversized() && time.Since(replaced) > replacePause {
			if err = r.replaceSnapshots(ctx); err == nil {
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

// replaceSnapshots takes a snapshot and removes the older snapshots. Raft takes a snapshot only if the log has a
// new entry, so replaceSnapshots first proposes a record.Noop. That is safe during a rolling upgrade:
// replaceSnapshots is called only after the SQL database has shrunk, and the database does not shrink until all
// members understand record.Noop.
func (r *Reserves) replaceSnapshots(ctx context.Context) error {
	proposing, cancel := context.WithTimeout(ctx, Interval)
	defer cancel()
	// The error is ignored, because the snapshot can still be taken if another write has added a log entry.
	_, _ = r.cfg.Replica.Propose(proposing, record.Noop{}.Append(nil))
	return r.cfg.Replica.Snapshots.Trim(ctx)
}
