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
	running  context.Context // canceled when the replica stops
}

// Backup is the content of a snapshot. Reading it fails before the last bytes if
// the snapshot is damaged.
type Backup struct {
	io.ReadCloser
	Index uint64       // index of the last log entry that the snapshot includes
	Files []BackupFile // the snapshot's files, in the order in which they are read
}

// BackupFile is a file of a snapshot.
type BackupFile = storage.SnapshotFile

// Create takes a snapshot of everything that this node has applied, and opens it. The optional callback returns how
// many bytes to skip at the beginning of each file. The returned Backup cannot verify the checksum of a file whose
// beginning is skipped, so the caller must verify that checksum.
func (b *Backups) Create(ctx context.Context, from func(BackupFile) int64) (*Backup, error) {
	take := b.raft.Snapshot
	if from == nil {
		take, from = b.raft.CompactSnapshot, func(BackupFile) int64 { return 0 }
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
			return nil, err // A retry helps only if a newer snapshot has replaced this one. Otherwise it is damaged.
		}
	}
}

// Origin is the initial state of a cluster, which is either empty or restored from a backup.
type Origin struct {
	// Index is the index of the last log entry in the restored state. Zero means that the cluster began
	// empty.
	Index uint64
	// Time is the time of the first election. It is set only if the cluster began empty.
	Time     time.Time
	snapshot string
}

// Origin returns the initial state of the cluster, or nil if this node does not have that state.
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
	// Entry 1 is the initial configuration and has no timestamp, so the time is taken from entry 2.
	if err = b.storage.Log.GetLog(1, &l); err == nil {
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

// OpenOrigin opens the snapshot with which a restored cluster began. The callback returns how many bytes to skip at
// the beginning of each file; see Create.
func (b *Backups) OpenOrigin(o *Origin, from func(BackupFile) int64) (*Backup, error) {
	files, content, err := b.storage.OpenSnapshot(o.snapshot, from)
	if err != nil {
		return nil, err
	}
	return &Backup{content, o.Index, files}, nil
}

// ReadLog returns about limit bytes of applied entries, beginning at index after+1. See logpart.Read.
func (b *Backups) ReadLog(after uint64, limit int) (*logpart.Part, error) {
	return logpart.Read(b.storage.Log, after, b.applied.Index(), limit)
}

// SkipHeader consumes the replication header of a backup, so that content is positioned at the state
// machine's data.
func SkipHeader(content io.Reader) error { return machine.SkipHeader(content) }
