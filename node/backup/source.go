package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/replication"
	"github.com/kissvdb/kissvdb/replication/logpart"
)

// Source is what backups need from a node.
type Source struct {
	NodeID, Version string
	Store           *fsm.FSM
	Log             Log

	Status    func() replication.Status
	KeepLog   func(from uint64)               // protects the entries from this index on against compaction
	Await     func(ctx context.Context) error // waits until the node may answer a local read
	CaughtUp  func() bool                     // reports whether the node has recovered its state after a start
	Contested func() bool                     // reports whether another cluster may still use the same target

	// LeaderProgress asks the leader for the progress of the continuous backup. It returns nil if the
	// progress is unknown. The result has the latest Attempts that any member knows.
	LeaderProgress func(ctx context.Context) *Progress
}

// Log reads the snapshots and entries of the replicated log.
type Log interface {
	Create(ctx context.Context, from func(replication.BackupFile) int64) (*replication.Backup, error)
	Origin() (*replication.Origin, error)
	OpenOrigin(o *replication.Origin, from func(replication.BackupFile) int64) (*replication.Backup, error)
	ReadLog(after uint64, limit int) (*logpart.Part, error)
}

// storedBytes returns a function that reports how many leading bytes of a file are stored.
func storedBytes(stored archive.Stored) func(replication.BackupFile) int64 {
	omitted := stored.Omitted()
	return func(f replication.BackupFile) int64 { return omitted(f.ID, f.Size, f.Sum) }
}

// format returns the value of archive.Info.Format. A log without stamps is assumed to belong to a cluster whose
// leader is about to raise the format.
func (s *Source) format() (format uint64) {
	s.Store.View(func(v *fsm.View) { format = v.Format })
	if format < record.FormatStamps {
		return record.Format
	}
	return format
}

// originBackup returns a backup of the cluster's initial state, omitting the data listed in stored.
func (s *Source) originBackup(origin *replication.Origin, stored archive.Stored) (*archive.Backup, error) {
	if origin.Index == 0 {
		info := archive.Info{
			Cluster: s.Status().Cluster, Node: s.NodeID, Version: s.Version, SQLite: fsm.SQLiteVersion,
			Format: s.format(), TimeMS: origin.Time.UnixMilli(),
		}
		return &archive.Backup{Info: info, ReadCloser: io.NopCloser(&bytes.Reader{})}, nil
	}
	content, err := s.Log.OpenOrigin(origin, storedBytes(stored))
	if err != nil {
		return nil, err
	}
	return s.describe(content, true)
}

// backup returns a backup of the current state. If the callback is not nil, it is asked how many leading bytes
// of each file to omit.
func (s *Source) backup(ctx context.Context, from func(replication.BackupFile) int64) (*archive.Backup, error) {
	if err := s.Await(ctx); err != nil {
		return nil, err
	}
	defer s.Store.BeginBackup()()
	content, err := s.Log.Create(ctx, from)
	if err != nil {
		return nil, err
	}
	return s.describe(content, from != nil)
}

// describe wraps a snapshot in an archive.Backup, reading the offset and time from its header. It closes
// content if that fails.
func (s *Source) describe(content *replication.Backup, withFiles bool) (_ *archive.Backup, err error) {
	var beginning bytes.Buffer
	head := io.TeeReader(content, &beginning)
	var at fsm.Position
	if err = replication.SkipHeader(head); err == nil {
		at, err = fsm.ReadPosition(head)
	}
	if err != nil {
		return nil, errors.Join(err, content.Close())
	}
	b := &archive.Backup{
		Info: archive.Info{
			Cluster: s.Status().Cluster, Node: s.NodeID, Version: s.Version, SQLite: fsm.SQLiteVersion,
			Format: s.format(), Index: content.Index, Offset: at.Offset,
			// A snapshot from before the first write has no time.
			TimeMS: cmp.Or(at.Time, s.Store.Now()),
		},
		ReadCloser: &readCloser{io.MultiReader(&beginning, content), content},
		Unpack:     Unpack,
	}
	if withFiles {
		for _, f := range content.Files {
			b.Files = append(b.Files, archive.File{ID: f.ID, Size: f.Size, Sum: f.Sum, From: f.From})
		}
	}
	return b, nil
}

// save takes a full backup and adds it to a repository. As soon as the backup's snapshot has been taken, save
// passes the snapshot's log index to the callback.
func (s *Source) save(ctx context.Context, to *archive.Repository, started func(index uint64)) error {
	_, _, err := to.Save(ctx, func(stored archive.Stored) (*archive.Backup, error) {
		b, err := s.backup(ctx, storedBytes(stored))
		if err == nil {
			b.Continuous = true
			started(b.Index)
		}
		return b, err
	})
	return err
}

// saveOrigin adds the initial state of the cluster to a repository.
func (s *Source) saveOrigin(ctx context.Context, to *archive.Repository, origin *replication.Origin) error {
	_, _, err := to.Save(ctx, func(stored archive.Stored) (*archive.Backup, error) {
		b, err := s.originBackup(origin, stored)
		if err == nil {
			b.Continuous = true
		}
		return b, err
	})
	return err
}

// readCloser combines a reader with the closer of its source.
type readCloser struct {
	io.Reader
	io.Closer
}

// Unpack decompresses content, the first file of a backup. Without compression, consecutive backups differ only
// where the data has changed, so a repository can deduplicate the rest.
func Unpack(content io.Reader) (io.ReadCloser, error) {
	var header bytes.Buffer
	if err := replication.SkipHeader(io.TeeReader(content, &header)); err != nil {
		return nil, err
	}
	unpacked, err := fsm.Unpack(content)
	if err != nil {
		return nil, err
	}
	return &readCloser{io.MultiReader(&header, unpacked), unpacked}, nil
}
