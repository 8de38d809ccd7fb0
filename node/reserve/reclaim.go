package reserve

import (
	"context"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/task"
)

// replacePause is the minimum time between two snapshots that are taken because the SQL database has shrunk.
const replacePause = 30 * time.Second

// ReclaimSQL returns the space of deleted rows to the file system until ctx ends. It also replaces the snapshots
// that still hold a copy of the larger database.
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
// new entry, so replaceSnapshots first proposes a record.Noop. It need not check that all members understand
// that record, because the SQL database shrinks only once they do.
func (r *Reserves) replaceSnapshots(ctx context.Context) error {
	proposing, cancel := context.WithTimeout(ctx, Interval)
	defer cancel()
	// The error is ignored, because any other new entry serves as well.
	_, _ = r.cfg.Replica.Propose(proposing, record.Noop{}.Append(nil))
	return r.cfg.Replica.Snapshots.Trim(ctx)
}
