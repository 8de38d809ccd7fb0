package dbfile

import (
	"os"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/internal/durable"
	"github.com/kissvdb/kissvdb/internal/space"
)

const (
	// RestartPages is the size of the WAL at which the store makes a gap between its readers (see package
	// readergap), so that the WAL restarts. Otherwise it would grow as long as there are writes.
	RestartPages = 16000
	// pageEntryBytes is the approximate memory that an in-memory database needs for each page beside its content.
	pageEntryBytes = 64
)

// Usage measures the space that a database takes, and decides what else fits on its disk. It needs no connection, and
// is safe for concurrent use. The writer of the database keeps it current through the methods that begin with Count.
type Usage struct {
	// Copy is the copy for snapshots. It is unused for an in-memory database.
	Copy *Copy
	// Space is the account of the data directory's disk. It may be nil.
	Space *space.Account
	// AwaitsVolume is true while apply waits for room on the database's own volume.
	AwaitsVolume atomic.Bool

	loc    Location
	volume func() space.Volume

	// These counters describe the database as of the last commit.
	used        atomic.Int64 // the pages that are not free
	least       atomic.Int64 // the lowest value of used since the WAL restarted, or 0 before the first restart
	walPages    atomic.Int64
	dirtyPages  atomic.Int64 // the pages that were written since the last snapshot began
	dirtyChunks atomic.Int64 // the chunks that contain those pages
	writerBytes atomic.Int64
}

// NewUsage returns the Usage of the database at loc. volume measures the file system of loc, and is nil if that is the
// disk of account.
func NewUsage(loc Location, account *space.Account, volume func() space.Volume) *Usage {
	return &Usage{Copy: &Copy{}, Space: account, loc: loc, volume: volume}
}

// OpenCopy opens u.Copy before u is shared. The copy is beside the database, or in dir if the database has a volume. Any
// copy in the other place is removed, which is safe because snapshots have their own links or copies of its files.
func (u *Usage) OpenCopy(dir string) (err error) {
	unused := u.loc.Path + copySuffix
	if !u.HasVolume() {
		dir, unused = unused, dir
	}
	if err := durable.RemoveAll(unused); err != nil {
		return err
	}
	u.Copy, err = OpenCopy(dir, u.Space)
	return err
}

// CountUsed records the number of pages that are not free, and the memory of the writing connection.
func (u *Usage) CountUsed(pages, writerBytes int64) {
	u.used.Store(pages)
	u.least.Store(min(u.least.Load(), pages))
	u.writerBytes.Store(writerBytes)
}

// CountDirty records how many pages and chunks were written since the last snapshot began.
func (u *Usage) CountDirty(pages, chunks int64) {
	u.dirtyPages.Store(pages)
	u.dirtyChunks.Store(chunks)
}

// CountWAL records the number of pages in the WAL.
func (u *Usage) CountWAL(pages int64) {
	if pages < u.WALPages() { // The WAL has restarted, so the file has all earlier commits.
		u.least.Store(u.used.Load())
	}
	u.walPages.Store(pages)
}

// Path returns the file of the database, or "" for an in-memory database.
func (u *Usage) Path() string { return u.loc.Path }

// FileBytes returns the size of the database and its WAL, or 0 for an in-memory database.
func (u *Usage) FileBytes() int64 { return SizeOnDisk(u.loc.Path) + u.WALBytes() }

// UsedBytes returns the size of the database without its free pages.
func (u *Usage) UsedBytes() int64 { return u.used.Load() * PageSize }

// UnusedBytes returns the disk space of the free pages.
func (u *Usage) UnusedBytes() int64 {
	return max(min(SizeOnDisk(u.loc.Path), AllocatedOnDisk(u.loc.Path))-u.UsedBytes(), 0)
}

// LargestBytes returns the size of the database or of its copy in the latest snapshot, whichever is larger. Another
// node needs room for both in turn.
func (u *Usage) LargestBytes() int64 { return max(u.UsedBytes(), u.Copy.Used()) }

// WALPages returns the number of committed pages in the WAL.
func (u *Usage) WALPages() int64 { return u.walPages.Load() }

// WALBytes returns the size of the WAL's file.
func (u *Usage) WALBytes() int64 { return SizeOnDisk(u.loc.WAL()) }

// Memory returns the memory that the store cannot give up. heap is the size of an in-memory database, and outside is
// the memory of the writing connection, which is not part of Go's heap.
func (u *Usage) Memory() (heap, outside int64) {
	if u.loc.Path == "" {
		heap = u.used.Load() * (PageSize + pageEntryBytes)
	}
	return heap, u.writerBytes.Load()
}

// SnapshotCost returns an upper bound of the bytes that the next snapshot writes.
func (u *Usage) SnapshotCost() int64 { return u.dirtyChunks.Load() * ChunkBytes }

// Uncopied estimates the fewest bytes with which the next snapshot can update its copy of the database.
func (u *Usage) Uncopied() int64 {
	used := u.UsedBytes()
	changed := (u.dirtyPages.Load() + u.Copy.OwedPages()) * PatchBytes
	// After a restart, the changed pages are unknown, but the growth is not.
	return max(min(changed, used), used-u.Copy.Used())
}

// Debt returns the space on the disk of u.Space that the committed data needs beyond its present files, for the next
// checkpoint and the next snapshot.
func (u *Usage) Debt() int64 {
	if _, err := os.Stat(u.loc.Path); err != nil {
		return 0
	}
	if u.HasVolume() {
		return u.Uncopied()
	}
	// The WAL of a large statement is truncated before long, so the snapshot can have its space.
	wal := min(u.WALPages()*PageSize, u.WALBytes())
	returned := max(wal-RestartPages*PageSize, 0)
	return u.checkpointDebt() + max(u.Uncopied()-returned, 0)
}

// checkpointDebt returns the disk space that the next checkpoint adds to the database file.
func (u *Usage) checkpointDebt() int64 {
	// A compressed file seems to lack pages that it has, but it cannot lack more than the WAL has added.
	present := max(AllocatedOnDisk(u.loc.Path), u.least.Load()*PageSize)
	return min(max(u.UsedBytes()-present, 0), u.WALPages()*PageSize)
}
