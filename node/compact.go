package node

import (
	"context"
	"log/slog"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
)

const (
	trimPause     = 10 * time.Second // minimum time between two calls of Trim
	snapshotPause = 30 * time.Second // minimum time between two snapshots for new graphs
)

// snapshots takes and removes the snapshots of the replicated log.
type snapshots interface {
	Take(ctx context.Context) error
	Trim(ctx context.Context) error
}

// compactor takes the snapshots that background work of the vector store calls for.
type compactor struct {
	log        *slog.Logger
	vacuumed   task.Signal // a vacuum has replaced files that older snapshots still hold
	graphSaved task.Signal
}

func (c *compactor) loops(s snapshots) []func(context.Context) {
	trim := func(ctx context.Context) {
		if err := s.Trim(ctx); err != nil && ctx.Err() == nil {
			// For example, a membership change is not applied yet.
			c.log.Warn("cannot free the space of a vacuumed collection yet", "error", err)
			c.vacuumed.Notify()
		}
	}
	// With new graphs in a snapshot, the next start loads them instead of building them
	// again. The snapshot shares the files of the points.
	take := func(ctx context.Context) {
		if err := s.Take(ctx); err != nil && ctx.Err() == nil {
			c.log.Info("cannot take a snapshot of new graphs", "error", err)
		}
	}
	return []func(context.Context){
		func(ctx context.Context) { c.vacuumed.Serve(ctx, trimPause, trim) },
		func(ctx context.Context) { c.graphSaved.Serve(ctx, snapshotPause, take) },
	}
}
