package node

import (
	"context"
	"log/slog"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/task"
)

const (
	trimPause     = 10 * time.Second       // minimum time between two calls of Trim
	snapshotPause = 30 * time.Second       // minimum time between snapshots that save new vector graphs
	outdatedPause = time.Second            // time between two checks of supersedeOutdated
	resultsPause  = 250 * time.Millisecond // time between two checks of releaseResults

	// maxSavedResults is the size of the saved results of SQL writes at which a node takes a snapshot.
	maxSavedResults = 64 << 20
)

// snapshots takes and removes the snapshots of the replicated log.
type snapshots interface {
	Take(ctx context.Context) error
	Trim(ctx context.Context) error
}

// compactor takes a snapshot after an upgrade, after SQL writes have returned many rows, and after the vector store
// has vacuumed a collection or saved a search graph.
type compactor struct {
	log *slog.Logger
	// vacuumed is signaled when a vacuum has rewritten a vector collection without its deleted vectors. The old
	// files take up disk space until the snapshots that reference them are removed.
	vacuumed   task.Signal
	graphSaved task.Signal
}

func (c *compactor) loops(store *fsm.FSM, s snapshots) []func(context.Context) {
	trim := func(ctx context.Context) {
		if err := s.Trim(ctx); err != nil && ctx.Err() == nil {
			// Trim can fail temporarily, for example while a membership change is not yet applied.
			c.log.Warn("cannot free the space of a vacuumed collection yet", "error", err)
			c.vacuumed.Notify()
		}
	}
	// Once a snapshot contains the new search graphs, the next start loads them instead of rebuilding them.
	// The snapshot shares the vector files with the store.
	take := func(ctx context.Context) {
		if err := s.Take(ctx); err != nil && ctx.Err() == nil {
			c.log.Info("cannot take a snapshot of new vector search graphs", "error", err)
		}
	}
	return []func(context.Context){
		func(ctx context.Context) { c.vacuumed.Serve(ctx, trimPause, trim) },
		func(ctx context.Context) { c.graphSaved.Serve(ctx, snapshotPause, take) },
		func(ctx context.Context) { c.supersedeOutdated(ctx, store, s) },
		func(ctx context.Context) { c.releaseResults(ctx, store, s) },
	}
}

// supersedeOutdated takes a snapshot once the cluster is upgraded, if the log has SQL in an older record format. A
// restart then does not have to replay that SQL. A transaction that began before the upgrade causes another snapshot.
func (c *compactor) supersedeOutdated(ctx context.Context, store *fsm.FSM, s snapshots) {
	var covered uint64
	for task.Sleep(ctx, outdatedPause) {
		var format, outdated uint64
		store.View(func(v *fsm.View) { format, outdated = v.Format, v.OutdatedSQL })
		if format < record.FormatVersioned || outdated <= covered {
			continue
		}
		if err := s.Take(ctx); err == nil {
			covered = outdated
		} else if ctx.Err() == nil {
			c.log.Warn("cannot take the snapshot that follows an upgrade yet", "error", err)
			task.Sleep(ctx, snapshotPause)
		}
	}
}

// releaseResults takes a snapshot whenever SQL writes have returned maxSavedResults. The SQL database keeps their results
// until then. The size of the log does not bound them, because a short statement can return megabytes.
func (c *compactor) releaseResults(ctx context.Context, store *fsm.FSM, s snapshots) {
	var covered uint64
	for task.Sleep(ctx, resultsPause) {
		var saved uint64
		store.View(func(v *fsm.View) { saved = v.SavedSQLBytes })
		if saved-covered < maxSavedResults {
			continue
		}
		if err := s.Take(ctx); err == nil {
			covered = saved
		} else if ctx.Err() == nil {
			c.log.Warn("cannot take the snapshot that frees the results of SQL writes yet", "error", err)
			task.Sleep(ctx, snapshotPause)
		}
	}
}
