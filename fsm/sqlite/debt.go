package sqlite

import (
	"os"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
	"github.com/kissvdb/kissvdb/internal/durable"
)

// pageCounts describes the database as of the last commit.
type pageCounts struct {
	used    atomic.Int64 // the pages that are not free
	written atomic.Int64 // the pages that were written since the last snapshot began
	least   atomic.Int64 // the lowest value of used since the WAL restarted, or 0 before the first restart
}

// countPages updates s.pages. The writer must have begun its transaction.
func (s *Store) countPages() {
	s.pages.used.Store(s.w.growth.usedAtStart)
	s.pages.least.Store(min(s.pages.least.Load(), s.w.growth.usedAtStart))
	s.pages.written.Store(int64(s.w.dirty.committed.GetCardinality()))
}

// UsedBytes returns the size of the database without its free pages. It is safe for concurrent use.
func (s *Store) UsedBytes() int64 { return s.pages.used.Load() * pageSize }

// CopiedBytes is like UsedBytes for the copy in the newest snapshot.
func (s *Store) CopiedBytes() int64 { return s.copy.Used() }

// WALBytes returns the size of the WAL's file. It is safe for concurrent use.
func (s *Store) WALBytes() int64 { return sizeOnDisk(s.location.path + "-wal") }

// WALWillShrink reports whether work is in progress after which the WAL can return its space. It is safe for concurrent
// use.
func (s *Store) WALWillShrink() bool {
	return s.checkpointer.large.Load() > 0 || s.checkpointer.draining.Load()
}

// Waste returns how many bytes further thorough snapshots could free. It is safe for concurrent use.
func (s *Store) Waste() int64 { return s.copy.Waste() }

// Uncopied estimates the fewest bytes with which the next snapshot can update its copy of the database. It is safe
// for concurrent use.
func (s *Store) Uncopied() int64 {
	used := s.UsedBytes()
	changed := (s.pages.written.Load() + s.copy.OwedPages()) * dbfile.PatchBytes
	// After a restart, the changed pages are unknown, but the growth is not.
	return max(min(changed, used), used-s.copy.Used())
}

// Debt returns the disk space that the committed data needs beyond its present files, for the next checkpoint and the
// next snapshot. It is safe for concurrent use.
func (s *Store) Debt() int64 {
	info, err := os.Stat(s.location.path)
	if err != nil {
		return 0
	}
	allocated, _ := durable.Allocated(info)
	wal := s.readers.walPages.Load() * pageSize
	// A compressed file seems to lack pages that it has, but it cannot lack more than the WAL has added.
	present := max(allocated, s.pages.least.Load()*pageSize)
	checkpoint := min(max(s.UsedBytes()-present, 0), wal)
	// The WAL of a large statement is truncated before long, so the snapshot can have its space.
	returned := max(min(wal, s.WALBytes())-restartPages*pageSize, 0)
	return checkpoint + max(s.Uncopied()-returned, 0)
}
