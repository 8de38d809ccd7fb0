package offline

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/node/host"
	"github.com/kissvdb/kissvdb/replication"
	"github.com/kissvdb/kissvdb/replication/replay"
)

// Vacuum removes the deleted and replaced vectors of collection from the data directory of a node that is not
// running. It returns by how many bytes the file shrank. It fails if a process uses the directory. Entries after
// the newest snapshot are not affected.
func Vacuum(ctx context.Context, cfg Config, collection string) (reclaimed int64, err error) {
	cfg.setDefaults()
	if cfg.Dir == "" {
		return 0, errors.New("a vacuum needs a data directory")
	}
	raftDir := filepath.Join(cfg.Dir, "raft")
	if _, err := os.Stat(raftDir); err != nil {
		return 0, fmt.Errorf("no node has its data in %s: %w", cfg.Dir, err)
	}
	dir, err := host.OpenDataDir(cfg.Dir)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	// The node's SQL database may be ahead of the snapshot, so it is left alone. The snapshot's database is
	// restored to a temporary directory instead.
	temp := filepath.Join(cfg.Dir, "vacuum")
	defer func() { err = errors.Join(err, os.RemoveAll(temp)) }()
	store, err := fsm.Open(fsm.Config{
		Dir: cfg.Dir, Events: cfg.Events, Logger: cfg.Logger,
		SQL: sqlite.Config{Path: filepath.Join(temp, "sql.db")},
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
		// Without a snapshot there is nothing to vacuum, because the next start rewrites the files from the
		// log.
		return 0, nil
	}
	return reclaimed, err
}
