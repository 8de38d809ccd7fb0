// Package storage keeps raft's log, votes and snapshots on disk. Everything has checksums:
// if data is not what was written, the error is ErrDamaged.
//
//	storage.go                  opening and checking everything
//	logstore.go, logfiles.go    the log, and its files; recent.go keeps its end in memory
//	compaction.go               how much of the log is kept
//	tornwrite.go                a write that a power failure has interrupted
//	obsoletelog.go              a log that a snapshot has replaced
//	stablestore.go              term, vote and identity
//	applied.go                  how far the log was applied
//	halt.go                     the marker file of a node whose data has diverged
//	snapshots.go                the snapshots; snapshotsink.go writes one,
//	                            snapshotreader.go reads it, snapshotreap.go removes it
//	memorysnapshots.go          the snapshots of an in-memory node
//	damage.go, check.go         checksums
//	unsynced.go                 writes that the last process did not sync
package storage

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"

	"github.com/kissvdb/kissvdb/internal/durable"
	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// Config configures a Store.
type Config struct {
	// Dir is the directory of the storage. If it is empty, everything is kept in memory.
	Dir string
	// Self is this node. It becomes the only member of a cluster that is restored from a backup.
	Self raft.Server
	// LogBytes limits the size of the log on disk.
	LogBytes uint64
	// FreeSpace returns how many bytes can still be written to dir.
	FreeSpace func(dir string) (uint64, error)
	// Space is told when a snapshot is being read. It may be nil.
	Space *space.Account
	// Fatal is called for every failed write, because raft itself would continue after some failures.
	Fatal     func(error)
	Logger    *slog.Logger
	WalLogger hclog.Logger // the logger for raft-wal
	Failpoint failpoint.Hook
}

// Store holds the log (raft-wal), the term, vote and identity (raft-boltdb), and the snapshots.
// With an empty Config.Dir, all of it is in memory.
type Store struct {
	cfg       Config
	Log       *Log
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore
	Applied   *Applied

	segments *segmentCatalog // the log's segments; empty if the storage is in memory
	disk     *Snapshots      // the implementation of Snapshots on disk; nil if the storage is in memory
	memory   memorySnapshots // the implementation of Snapshots if the storage is in memory
	closers  []func() error
}

const (
	snapshotsDir    = "snapshots"
	retainSnapshots = 2
)

// Open opens or creates the storage. Call PrepareReplay or DropObsoleteLog before reading the log.
func Open(cfg Config) (*Store, error) {
	s := &Store{cfg: cfg, segments: newSegmentCatalog(segmentBytes(cfg.LogBytes))}
	if cfg.Dir == "" {
		mem := raft.NewInmemStore()
		s.Applied = &Applied{}
		s.Log, s.Stable, s.Snapshots = newLog(&memoryLog{InmemStore: mem}, cfg.Fatal), mem, &s.memory
		return s, nil
	}
	if err := s.open(cfg.Dir); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *Store) open(dir string) error {
	walDir := filepath.Join(dir, "log")
	if err := durable.MkdirAll(walDir, 0o700); err != nil {
		return err
	}
	if err := removeUnfinished(dir); err != nil {
		return err
	}
	stable, known, err := openStableStore(dir, s.cfg.Fatal)
	if err != nil {
		return asDamage("read term and vote", err)
	}
	s.closers = append(s.closers, stable.Close)
	s.Stable, stable.failpoint = stable, s.cfg.Failpoint
	if err := rewriteUnsynced(dir); err != nil {
		return fmt.Errorf("rewrite the unsynced end of the log: %w", err)
	}
	if err := syncInherited(dir, s.cfg.Failpoint); err != nil {
		return fmt.Errorf("sync the log: %w", err)
	}
	w, err := s.openSegments(walDir)
	if err != nil {
		return asDamage("open log", err)
	}
	s.closers = append(s.closers, w.Close)
	s.Log = newLog(w, func(err error) { s.cfg.Fatal(errors.Join(err, markUnsynced(dir))) })
	s.Log.failpoint = s.cfg.Failpoint
	// Detect a missing stable store now. Once the node has written its identity to a new stable store, the next
	// start could no longer tell that the term and the vote were lost.
	if !known && s.Log.lastAtOpen > 0 {
		return fmt.Errorf("%w: the log exists, but the stored term and vote are missing", ErrDamaged)
	}
	if s.Applied, err = openApplied(dir); err != nil {
		return err
	}
	s.closers = append(s.closers, s.Applied.file.Close)
	s.disk, err = newSnapshots(filepath.Join(dir, snapshotsDir), retainSnapshots, s.cfg.FreeSpace, s.cfg.Logger)
	if err != nil {
		return fmt.Errorf("open snapshots: %w", err)
	}
	s.disk.space = s.cfg.Space
	s.disk.self.Servers = []raft.Server{s.cfg.Self}
	s.Snapshots, s.disk.failpoint = s.disk, s.cfg.Failpoint
	return s.loadHalt()
}

// openSegments opens the files of the log, and recovers from a crash during their last write.
func (s *Store) openSegments(dir string) (*wal.WAL, error) {
	torn, err := s.segments.findTornWrite(dir)
	if err != nil {
		return nil, err
	}
	files := newLogFiles(dir, torn, s.cfg.Failpoint)
	if err := s.segments.finishRotation(dir, files); err != nil {
		return nil, err
	}
	return wal.Open(dir, wal.WithLogger(s.cfg.WalLogger), wal.WithMetaStore(s.segments),
		wal.WithSegmentSize(int(s.segments.limit)), wal.WithSegmentFiler(files))
}

// Close closes all files.
func (s *Store) Close() error {
	var errs []error
	for i := len(s.closers) - 1; i >= 0; i-- {
		errs = append(errs, s.closers[i]())
	}
	return errors.Join(errs...)
}

// Trim verifies the newest snapshot, and removes all others.
func (s *Store) Trim(ctx context.Context) error {
	if s.disk == nil {
		return nil
	}
	return s.disk.trim(ctx)
}

// Check verifies the checksums of the newest snapshot and of the whole log. If a checksum is wrong, the
// error wraps ErrDamaged. Check calls pace before each snapshot chunk and each log entry; pace can sleep to
// slow the check down, or return an error to abort it.
func (s *Store) Check(pace func() error) error {
	if s.disk != nil {
		if err := s.disk.check(pace); err != nil {
			return err
		}
	}
	return s.Log.check(pace)
}

// SnapshotDamage returns an error if there are snapshots, but none is intact.
func (s *Store) SnapshotDamage() error {
	if s.disk == nil {
		return nil
	}
	if _, err := s.disk.NewestVerified(); errors.Is(err, ErrDamaged) {
		return err
	}
	return nil
}
