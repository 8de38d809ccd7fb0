// Package sqlite is the SQL store: one SQLite database on each node, changed
// only by the records of the log, and the same on all nodes.
//
// Statements travel in the log and run on every node. So everything that a statement
// can see must be the same everywhere: the version of the engine; the clock, the time
// zone and random numbers, which come from the entry; the limits, which are constants;
// and the counters of a connection, which are reset for each record. The sqlite3
// program can read the file.
//
//	sqlite.go, apply.go, writer.go              the store, and the connection that writes
//	replaylog.go                                which entries the file contains, and their results
//	plan.go, script.go, undump.go, validate.go  before the log: requests, scripts, dumps, validation
//	host.go, math.go, scratch.go                what SQLite gets instead of the machine's clock, math and /tmp
//	limits.go, work.go, meter.go                the work of a statement, counted the same everywhere
//	changelog.go, tables.go, counters.go        the rows and tables that a record changes
//	authorize.go                                what statements may do
//	reader.go, query.go, stream.go, timeslice.go  queries, concurrent with writes
//	frozen.go, image.go, copies.go, digest.go   snapshots and checksums
//	patches.go                                  single pages in snapshots of a large database
//	location.go, checkpoint.go                  the database file, and checkpoints of its log
package sqlite

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync/atomic"

	"github.com/ncruces/go-sqlite3"
)

// Version is the version of the engine and, after the dash, how often this package has
// changed the results of statements, for example with another limit. Nodes with
// different versions may have different results.
const Version = "3.54.1-2"

// FilesPerReader is the approximate number of files that a query keeps open: the
// database, its log, the index of the log, and temporary files.
const FilesPerReader = 4

// Config holds the settings of the database.
type Config struct {
	Path string // empty = in memory
	// Open opens the database at once, so that it can be queried. Otherwise the first
	// SQL record opens it.
	Open bool
	// CheckSpace returns an error if a query must not use this many more bytes of the
	// disk. frees is set for snapshots, which allow older ones to be removed. nil = no
	// check.
	CheckSpace func(bytes int64, frees bool) error
	// Readers is how many queries may run at a time, each with FilesPerReader open
	// files. Others wait. 0 = 64.
	Readers int
	Logger  *slog.Logger
}

// Store is the SQL database of a node.
//
// Exec, Savepoint, Keep, Undo, Flush, Commit, Start, Freeze and NewRestore must be
// called by the writer, the goroutine that applies entries. Commit, Start and
// Restore.Commit must be called with readers excluded by a lock.
type Store struct {
	cfg          Config
	log          *slog.Logger
	location     location
	w            *writer // nil = there is no database yet
	checkpointer *checkpointer
	readers      *readers
	copy         *chunkedCopy // for snapshots; nil = in memory
	validated    validated
	damaged      atomic.Bool  // Close sets the file aside
	uncopied     atomic.Int64 // chunks that were written since the last snapshot

	at       position // the newest applied entry with SQL
	ahead    uint64
	logEnd   uint64        // see SetLogEnd
	saved    atomic.Uint64 // the entry of the newest snapshot: older ones are not needed in the replay log
	entry    entry         // the current one
	shared   *budget       // for all records since the savepoint; nil = there is none
	counters counters      // after the last record since the savepoint
	// committed is true from Commit to Next, while the writer has no transaction.
	committed bool

	// replaying is set while the database, from an earlier run, contains entries that were
	// not applied yet in this one, up to ahead.
	replaying atomic.Bool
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
	s := &Store{cfg: cfg, log: cfg.Logger, location: newLocation(cfg), logEnd: math.MaxUint64}
	exists, err := s.location.prepare()
	if err == nil {
		s.copy, err = openChunkedCopy(s.location.path+copiesEnding, s.location.checkSpace)
	}
	if err != nil {
		return nil, fmt.Errorf("sqlite: open: %w", err)
	}
	s.checkpointer = newCheckpointer(s.location, s.log)
	s.readers = newReaders(s.location, cfg.Readers)
	if !exists && !cfg.Open {
		return s, nil
	}
	if err = s.location.checkSize(); err == nil {
		err = s.open()
	}
	if err != nil && exists && s.isDamage(err) {
		s.log.Warn("the SQL database cannot be used: it is set aside and will be restored", "path", cfg.Path, "error", err)
		if err = s.location.quarantine(); err == nil {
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
	w, err := openWriter(s.location, s.logged)
	if err != nil {
		return err
	}
	newest, err := w.lastPosition()
	if err != nil {
		return errors.Join(err, w.close())
	}
	s.w, s.ahead = w, newest.entry
	s.replaying.Store(newest.entry != 0)
	return nil
}

// logged is called after each commit with the number of pages in the database's log.
func (s *Store) logged(pages int) {
	s.readers.logged.Store(int64(pages))
	s.checkpointer.committed(pages)
}

// Start clears the database before the first entry, if no snapshot was restored.
// Replaying the log restores the content.
func (s *Store) Start() error {
	if s.ahead == 0 {
		return nil
	}
	if err := s.renew(s.location.remove); err != nil {
		return fmt.Errorf("sqlite: start: %w", err)
	}
	return nil
}

// renew calls replace, which replaces the database, while no connection is open.
func (s *Store) renew(replace func() error) error {
	s.location.replacing.Lock()
	defer s.location.replacing.Unlock()
	if err := s.disconnect(); err != nil {
		return err
	}
	if err := replace(); err != nil {
		return err
	}
	exists, err := s.location.prepare()
	if err != nil || !exists && !s.cfg.Open {
		return err
	}
	return s.open()
}

// disconnect closes all connections of the store.
func (s *Store) disconnect() error {
	s.readers.renew()
	s.copy.replaced()
	err := s.checkpointer.pause()
	if s.w != nil {
		err = errors.Join(err, s.w.close())
		s.w = nil
	}
	return err
}

// Close closes the database. It may be called more than once.
func (s *Store) Close() error {
	s.readers.close()
	err := s.disconnect()
	err = errors.Join(err, s.checkpointer.close())
	if s.damaged.Swap(false) {
		err = errors.Join(err, s.location.quarantine())
	}
	return errors.Join(err, s.location.close())
}

// SetLogEnd is called before the first restore, with the last entry that can be replayed. A database
// with later ones, as in a copy of a running node's folder, is replaced by that of the snapshot.
func (s *Store) SetLogEnd(index uint64) { s.logEnd = index }

// Replaying reports whether the database is ahead of the other stores, as after a crash.
// It must not be read until the log was replayed or a snapshot restored.
func (s *Store) Replaying() bool { return s.replaying.Load() }

// CheckCorruption reports whether an error means that the database file is damaged. If so, the
// node must stop; its next start restores the database from a snapshot and the log.
func (s *Store) CheckCorruption(err error) (damaged bool) {
	if !s.isDamage(err) {
		return false
	}
	s.damaged.Store(true)
	return true
}

func (s *Store) isDamage(err error) bool {
	return errors.Is(err, sqlite3.NOTADB) || errors.Is(err, sqlite3.IOERR_DATA) || errors.Is(err, sqlite3.CORRUPT) || errors.Is(err, errOtherHistory)
}
