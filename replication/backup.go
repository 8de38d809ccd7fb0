package replication

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/consensus"
	"github.com/kissvdb/kissvdb/replication/logpart"
	"github.com/kissvdb/kissvdb/replication/machine"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// Backups gives access to the snapshots and the log of a running replica, in the forms that
// package replay reads.
type Backups struct {
	raft     *consensus.Raft
	storage  *storage.Store
	applied  *machine.Watermark
	halter   *Halter
	inMemory bool
	running  context.Context // ends when the replica stops
}

// Backup is the content of a snapshot. Reading it fails before the last bytes if
// the snapshot is damaged.
type Backup struct {
	io.ReadCloser
	Index uint64       // of the last log entry in it
	Files []BackupFile // in the order of the content
}

// BackupFile is a file of a snapshot.
type BackupFile = storage.SnapshotFile

// Create takes a snapshot of everything that was applied here and opens it. If from is not
// nil, it returns how many bytes to skip at the beginning of a file; the reader must then
// verify that file's checksum.
func (b *Backups) Create(ctx context.Context, from func(BackupFile) int64) (*Backup, error) {
	take := b.raft.Snapshot
	if from == nil {
		take, from = b.raft.WholeSnapshot, func(BackupFile) int64 { return 0 }
	}
	if b.inMemory {
		index, files, content, err := b.storage.TakeTemporary(func() error { return take(b.running) }, from)
		if err != nil {
			return nil, err
		}
		return &Backup{content, index, files}, nil
	}
	if b.halter.Err() != nil {
		take = func(context.Context) error { return b.halter.backup() }
	}
	if err := take(ctx); err != nil {
		return nil, err
	}
	for {
		list, err := b.storage.Snapshots.List()
		if err != nil {
			return nil, err
		}
		if len(list) == 0 {
			return nil, fault.New(fault.NoLeader, "this node has no data yet")
		}
		files, content, err := b.storage.OpenSnapshot(list[0].ID, from)
		if err == nil {
			return &Backup{content, list[0].Index, files}, nil
		}
		if now, listErr := b.storage.Snapshots.List(); listErr != nil || len(now) > 0 && now[0].ID == list[0].ID {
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
func (b *Backups) Origin() (*Origin, error) {
	list, err := b.storage.Snapshots.List()
	if err != nil {
		return nil, err
	}
	for _, meta := range list {
		if meta.Term == storage.FoundingTerm {
			return &Origin{Index: meta.Index, snapshot: meta.ID}, nil
		}
	}
	var l raft.Log
	if err = b.storage.Log.GetLog(1, &l); err == nil { // the founding configuration, which has no time
		err = b.storage.Log.GetLog(2, &l)
	}
	if errors.Is(err, raft.ErrLogNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return &Origin{Time: l.AppendedAt}, nil
}

// OpenOrigin is like Create, for the origin of a restored cluster.
func (b *Backups) OpenOrigin(o *Origin, from func(BackupFile) int64) (*Backup, error) {
	files, content, err := b.storage.OpenSnapshot(o.snapshot, from)
	if err != nil {
		return nil, err
	}
	return &Backup{content, o.Index, files}, nil
}

// ReadLog returns the applied entries after an index; see logpart.Read.
func (b *Backups) ReadLog(after uint64, limit int) (*logpart.Part, error) {
	return logpart.Read(b.storage.Log, after, b.applied.Index(), limit)
}

// SkipHeader reads a backup up to the state machine's own bytes.
func SkipHeader(content io.Reader) error { return machine.SkipHeader(content) }
