package sqlite

import (
	"os"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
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

// LargestBytes returns the size of the database or of its copy in the latest snapshot, whichever is larger. Another
// node needs room for both in turn. It is safe for concurrent use.
func (s *Store) LargestBytes() int64 { return max(s.UsedBytes(), s.CopiedBytes()) }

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

// Debt returns the space on the disk of Config.Space that the committed data needs beyond its present files, for the
// next checkpoint and the next snapshot. It is safe for concurrent use.
func (s *Store) Debt() int64 {
	if _, err := os.Stat(s.location.path); err != nil {
		return 0
	}
	if s.HasVolume() {
		return s.Uncopied()
	}
	// The WAL of a large statement is truncated before long, so the snapshot can have its space.
	wal := min(s.readers.walPages.Load()*pageSize, s.WALBytes())
	returned := max(wal-restartPages*pageSize, 0)
	return s.checkpointDebt() + max(s.Uncopied()-returned, 0)
}

// checkpointDebt returns the disk space that the next checkpoint adds to the database file.
func (s *Store) checkpointDebt() int64 {
	// A compressed file seems to lack pages that it has, but it cannot lack more than the WAL has added.
	present := max(allocatedOnDisk(s.location.path), s.pages.least.Load()*pageSize)
	return min(max(s.UsedBytes()-present, 0), s.readers.walPages.Load()*pageSize)
}
