package replication

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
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

// Create takes a snapshot of everything that was applied here and opens it. If from is not
// nil, it returns how many of the first bytes of a file are left out, whose checksum the
// reader must then compare.
func (r *Replica) Create(ctx context.Context, from func(BackupFile) int64) (*Backup, error) {
	take := r.Take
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

// Origin is the state with which a cluster began: nothing, or what it was restored to.
type Origin struct {
	Index    uint64    // of the last log entry in it; 0 = the cluster began empty
	Time     time.Time // of the first election, if it began empty
	snapshot string
}

// Origin returns the origin of the cluster; nil if this node does not have it.
func (r *Replica) Origin() (*Origin, error) {
	list, err := r.storage.Snapshots.List()
	if err != nil {
		return nil, err
	}
	for _, meta := range list {
		if meta.Term == foundingTerm {
			return &Origin{Index: meta.Index, snapshot: meta.ID}, nil
		}
	}
	var l raft.Log
	if err = r.storage.Log.GetLog(1, &l); err == nil { // the founding configuration, which has no time
		err = r.storage.Log.GetLog(2, &l)
	}
	if errors.Is(err, raft.ErrLogNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return &Origin{Time: l.AppendedAt}, nil
}

// OpenOrigin is Backup for the origin of a restored cluster.
func (r *Replica) OpenOrigin(o *Origin, from func(BackupFile) int64) (*Backup, error) {
	files, content, err := r.storage.OpenSnapshot(o.snapshot, from)
	if err != nil {
		return nil, err
	}
	return &Backup{content, o.Index, files}, nil
}

// SkipHeader reads what comes before the state machine's own part of a backup.
func SkipHeader(content io.Reader) error {
	_, err := readSnapshotHeader(content)
	return err
}
