package replication

import (
	"context"
	"io"

	"github.com/kissvdb/kissvdb/fault"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// Backup is the content of a snapshot, for Replay. Reading it fails before the last bytes if
// the snapshot is damaged.
type Backup struct {
	io.ReadCloser
	Index uint64       // of the last log entry in it
	Files []BackupFile // whose content follows one another
}

// BackupFile is a file of a snapshot.
type BackupFile = storage.SnapshotFile

// Backup takes a snapshot of everything that was applied here and opens it. If from is not
// nil, it returns how many of the first bytes of a file are left out, whose checksum the
// reader must then compare.
func (r *Replica) Backup(ctx context.Context, from func(BackupFile) int64) (*Backup, error) {
	take := r.Snapshot
	if from == nil {
		take, from = r.wholeSnapshot, func(BackupFile) int64 { return 0 }
	}
	if r.cfg.Dir == "" {
		index, files, content, err := r.storage.TakeTemporary(func() error { return take(r.ctx) }, from)
		if err != nil {
			return nil, err
		}
		return &Backup{content, index, files}, nil
	}
	if err := take(ctx); err != nil {
		return nil, err
	}
	for {
		list, err := r.storage.Snapshots.List()
		if err != nil {
			return nil, err
		}
		if len(list) == 0 {
			return nil, fault.New(fault.NoLeader, "this node has no data yet")
		}
		files, content, err := r.storage.OpenSnapshot(list[0].ID, from)
		if err == nil {
			return &Backup{content, list[0].Index, files}, nil
		}
		if now, listErr := r.storage.Snapshots.List(); listErr != nil || len(now) > 0 && now[0].ID == list[0].ID {
			return nil, err // it was not replaced by a newer one: it is damaged
		}
	}
}

// SkipHeader reads what comes before the state machine's own part of a backup.
func SkipHeader(content io.Reader) error {
	_, err := readSnapshotHeader(content)
	return err
}
