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

// Vacuum removes the dead rows of a collection from the data directory of a node
// that is not running. It returns by how many bytes the file shrank. It fails if a
// process uses the directory. Entries after the newest snapshot are not affected.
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
	// The SQL database of the node may be ahead of the snapshot. So it is left alone,
	// and the one in the snapshot is restored to a temporary directory.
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
		return 0, nil // the next start writes the files again, from the log
	}
	return reclaimed, err
}
