package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/replication"
	"github.com/kissvdb/kissvdb/replication/replay"
)

// trimPause is the minimum time between two calls of Trim.
const trimPause = 10 * time.Second

// trimSnapshots releases the files that a vacuum has replaced. Older snapshots still hold
// them.
func (n *Node) trimSnapshots(ctx context.Context) {
	if err := n.replica.Snapshots.Trim(ctx); err != nil && ctx.Err() == nil {
		// For example, a membership change is not applied yet.
		n.log.Warn("cannot free the space of a vacuumed collection yet", "error", err)
		notifier(n.vacuumed)()
	}
}

// snapshotPause is the minimum time between two snapshots that are taken for new graphs.
const snapshotPause = 30 * time.Second

// snapshotGraphs takes a snapshot after graphs were saved, even if none is due. The next
// start then loads them instead of building them again. The snapshot shares the files of
// the points.
func (n *Node) snapshotGraphs(ctx context.Context) {
	if err := n.replica.Snapshots.Take(ctx); err != nil && ctx.Err() == nil {
		n.log.Info("cannot take a snapshot of new graphs", "error", err)
	}
}

// VacuumOffline removes the dead rows of a collection from the data directory of a node
// that is not running. It returns by how many bytes the file shrank. It fails if a
// process uses the directory. Entries after the newest snapshot are not affected.
func VacuumOffline(ctx context.Context, cfg Config, collection string) (reclaimed int64, err error) {
	if err := cfg.validate(); err != nil {
		return 0, err
	}
	if cfg.Dir == "" {
		return 0, errors.New("a vacuum needs a data directory")
	}
	raftDir := filepath.Join(cfg.Dir, "raft")
	if _, err := os.Stat(raftDir); err != nil {
		return 0, fmt.Errorf("no node has its data in %s: %w", cfg.Dir, err)
	}
	dir, err := openDataDir(cfg.Dir)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, dir.close()) }()
	// The SQL database of the node may be ahead of the snapshot. So it is left alone,
	// and the one in the snapshot is restored to a temporary folder.
	passing := filepath.Join(cfg.Dir, "vacuum")
	defer func() { err = errors.Join(err, os.RemoveAll(passing)) }()
	store, err := fsm.Open(fsm.Config{
		Dir: cfg.Dir, Events: cfg.Events, Vectors: cfg.Vectors, Logger: cfg.Logger,
		SQL: sqlite.Config{Path: filepath.Join(passing, "sql.db")},
	})
	if err != nil {
		return 0, fmt.Errorf("open store: %w", err)
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	err = replay.RewriteSnapshot(raftDir, store, cfg.Logger, func() (err error) {
		reclaimed, err = store.Vectors().Vacuum(ctx, collection)
		return err
	})
	if errors.Is(err, replication.ErrNoSnapshot) {
		return 0, nil // the next start writes the files again, from the log
	}
	return reclaimed, err
}
