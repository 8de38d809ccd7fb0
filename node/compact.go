package node

import (
	"context"
	"log/slog"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
)

const (
	trimPause     = 10 * time.Second // minimum time between two calls of Trim
	snapshotPause = 30 * time.Second // minimum time between snapshots that save new vector graphs
)

// snapshots takes and removes the snapshots of the replicated log.
type snapshots interface {
	Take(ctx context.Context) error
	Trim(ctx context.Context) error
}

// compactor takes a snapshot after the vector store has vacuumed a collection or saved a search graph.
type compactor struct {
	log *slog.Logger
	// vacuumed is signaled when a vacuum has rewritten a vector collection without its deleted vectors. The old
	// files take up disk space until the snapshots that reference them are removed.
	vacuumed   task.Signal
	graphSaved task.Signal
}

func (c *compactor) loops(s snapshots) []func(context.Context) {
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
	}
}
