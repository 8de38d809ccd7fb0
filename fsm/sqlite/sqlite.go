package sqlite

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync/atomic"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
	"github.com/kissvdb/kissvdb/internal/space"
)

// Version is the version of the engine and, after the dash, a revision that increases when
// this package changes the results of statements, for example through a limit. Nodes with
// different versions may compute different results.
const Version = "3.54.1-2"

const pageSize = dbfile.PageSize

// FilesPerReader is the approximate number of files that a query keeps open: the database, the
// WAL, the WAL index and temporary files.
const FilesPerReader = 4

// Config holds the settings of the database.
type Config struct {
	Path string // the database file; empty for an in-memory database
	// If Open is true, the database is opened at once, so that it can be queried. Otherwise the first SQL
	// record opens it.
	Open bool
	// Space is the account of the disk. If it is nil, space is not checked.
	Space *space.Account
	// Volume measures the file system of Path. It is nil if that is the disk of Space.
	Volume func() space.Volume
	// CopyDir is a directory on the disk of Space. If Volume is set, the copy for snapshots is kept there instead of
	// beside the database, so that snapshots can link its files.
	CopyDir string
	// Readers is the maximum number of concurrent queries, each with FilesPerReader open files. Further
	// queries wait. Zero means 64.
	Readers int
	// MeterScale lets a test simulate a node that counts steps differently: the step count of each request
	// is multiplied by its result. It may be nil.
	MeterScale func() float64
	// RehearsalTime limits the leader's trial run of a request (see Rehearsal). A request that takes longer
	// counts as slow and runs in the background. Zero means LongStep.
	RehearsalTime time.Duration
	// OnWrite is called with each table that a statement of a record is about to create or may change, even if the
	// statement turns out to change nothing. It may be nil, and is also called by a Lane's goroutine.
	OnWrite func(table string)
	// OnRefusedStep is called when a step in a Lane is refused. OnWrite has then missed the step's remaining
	// statements. It may be nil.
	OnRefusedStep func()
	Logger        *slog.Logger
}

// Store applies the SQL of log entries to a node's database.
//
// Its methods must be called by the goroutine that applies entries, or while that goroutine is locked out. The only
// exceptions are StopWaiting, Interrupt and BackgroundTime. Commit, Start and Restore.Commit also need a lock that excludes
// readers. Other goroutines use the Store's three exported parts, which are safe for concurrent use.
type Store struct {
	Usage   *dbfile.Usage
	Queries *Queries
	WAL     *WAL

	cfg          Config
	log          *slog.Logger
	location     dbfile.Location
	shrinking    bool    // true if a new file gets auto-vacuum; see FollowFormat
	w            *writer // nil until the database is opened
	lastOutdated uint64
	savedBytes   uint64 // see SavedBytes

	at          position // the latest applied entry with SQL
	replayUntil uint64
	logEnd      uint64 // the index of the last entry that can be replayed
	// saved is the index of the last entry with SQL in the latest snapshot. Older entries can be pruned
	// from the replay log.
	saved atomic.Uint64
	entry entry // the state of the entry that is being applied

	lane         *Lane         // set while background SQL owns the writing connection
	laneTime     time.Duration // the running time of the background SQL that ended last
	longLaneTime atomic.Int64  // see BackgroundTime
	waits        *waits
	// committed is true from Commit to Next, while the writer has no transaction.
	committed bool

	chore atomic.Pointer[chore] // the pending maintenance task; see RunChore
}

// Open opens the store. The database must not be read before a snapshot was restored or
// Start was called.
func Open(cfg Config) (*Store, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Readers == 0 {
		cfg.Readers = defaultReaders
	}
	if cfg.RehearsalTime == 0 {
		cfg.RehearsalTime = LongStep
	}
	s := &Store{cfg: cfg, log: cfg.Logger, location: dbfile.NewLocation(cfg.Path), logEnd: math.MaxUint64}
	s.waits = newWaits()
	exists, err := s.location.Prepare()
	s.Usage = dbfile.NewUsage(s.location, cfg.Space, cfg.Volume)
	if err == nil && cfg.Path != "" {
		err = s.Usage.OpenCopy(cfg.CopyDir)
	}
	if err != nil {
		return nil, fmt.Errorf("sqlite: open: %w", err)
	}
	s.Queries = newQueries(s.location, s.Usage, cfg.Readers)
	s.WAL = newWAL(s.Queries, s.log)
	if !exists && !cfg.Open {
		return s, nil
	}
	if err = s.location.CheckSize(); err == nil {
		err = s.open()
	}
	if err != nil && exists && IsCorruption(err) {
		s.log.Warn("the SQL database cannot be used: it is set aside and will be restored",
			"path", cfg.Path, "error", err)
		if err = s.location.Quarantine(); err == nil {
			err = s.open()
		}
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("sqlite: open: %w", err), s.Close())
	}
	return s, nil
}

// open connects to the database, and creates it if necessary.
func (s *Store) open() error {
	w, err := openWriter(s.location, s.Usage, &s.Queries.journal, s.shrinking, s.WAL.afterCommit)
	if err != nil {
		return err
	}
	w.meterScale, w.onWrite, w.onRefusedStep = s.cfg.MeterScale, s.cfg.OnWrite, s.cfg.OnRefusedStep
	newest, err := w.replayLog.lastPosition()
	if err != nil {
		return errors.Join(err, w.close())
	}
	s.w, s.replayUntil = w, newest.entry
	s.Queries.replaying.Store(newest.entry != 0)
	s.countPages()
	return nil
}

// countPages updates s.Usage. The writer must have begun its transaction.
func (s *Store) countPages() {
	s.Usage.CountUsed(s.w.growth.usedAtStart, s.w.c.host.Memory())
	s.Usage.CountDirty(int64(s.w.dirty.committed.GetCardinality()), int64(len(s.w.dirty.chunks)))
}

// replaysFromStart reports whether the database is left over from before a restart, and still has the saved
// results of every SQL record in the log. No results are deleted until a snapshot has copied the database.
// Keeping such a database preserves the results that clients have received, even if running the statements
// again would give different results.
func (s *Store) replaysFromStart() bool {
	inLog := s.replayUntil != 0 && s.replayUntil <= s.logEnd && s.logEnd != math.MaxUint64
	return inLog && s.at.entry == 0 && s.Usage.Copy.Size() == 0
}

// Start is called before the first entry if no snapshot was restored. It keeps an existing database only if
// that database has the saved results of the whole log. Otherwise it deletes the database, and replaying
// the log rebuilds it.
func (s *Store) Start() error {
	if s.replayUntil == 0 || s.replaysFromStart() {
		return nil
	}
	s.replayUntil = 0
	s.Queries.replaying.Store(false)
	if err := s.replaceDatabase(s.location.Remove); err != nil {
		return fmt.Errorf("sqlite: start: %w", err)
	}
	return nil
}

// replaceDatabase closes all connections, calls replace, and reopens the database.
func (s *Store) replaceDatabase(replace func() error) error {
	s.location.Replacing.Lock()
	defer s.location.Replacing.Unlock()
	if err := s.disconnect(); err != nil {
		return err
	}
	if err := replace(); err != nil {
		return err
	}
	exists, err := s.location.Prepare()
	if err != nil || !exists && !s.cfg.Open {
		return err
	}
	return s.open()
}

// disconnect closes all connections of the store.
func (s *Store) disconnect() error {
	s.Queries.invalidate()
	s.Usage.Copy.Replaced()
	s.Usage.CountUsed(0, 0)
	err := s.WAL.pause()
	if s.w != nil {
		err = errors.Join(err, s.w.close())
		s.w = nil
	}
	return err
}

// Close closes the database. It is idempotent.
func (s *Store) Close() error {
	_, err := s.closeLane()
	s.Queries.close()
	err = errors.Join(err, s.disconnect())
	err = errors.Join(err, s.WAL.close())
	if s.Queries.corrupted.Swap(false) {
		err = errors.Join(err, s.location.Quarantine())
	}
	return errors.Join(err, s.location.Close())
}

// SetLogEnd sets the index of the last entry that can be replayed. It is called before the first restore.
// If the database contains later entries, as it can in a copy of a running node's directory, the restore
// replaces it with the snapshot's database.
func (s *Store) SetLogEnd(index uint64) { s.logEnd = index }

// ReplayEnd returns the log index at which the replay will have caught up with the database, or 0 if
// Replaying is false. It must be called between entries.
func (s *Store) ReplayEnd() uint64 { return s.replayUntil }

// IsCorruption reports whether err means that the database file is corrupt.
func IsCorruption(err error) bool {
	return errors.Is(err, sqlite3.NOTADB) || errors.Is(err, sqlite3.IOERR_DATA) ||
		errors.Is(err, sqlite3.CORRUPT) || errors.Is(err, errDiverged)
}
