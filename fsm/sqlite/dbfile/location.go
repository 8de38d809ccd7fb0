package dbfile

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/vfs/mvcc"

	"github.com/kissvdb/kissvdb/internal/durable"
)

// Location is where a database is stored: in a file or in memory.
type Location struct {
	Path   string // the database file; empty for an in-memory database
	Memory string // the name of the in-memory database

	// Replacing is write-locked while the database is being replaced. Without it, a new connection could
	// find the old database, no database, or the old database with the new WAL. It is acquired before any
	// other lock of the store.
	Replacing *sync.RWMutex
}

// Suffixes of the files next to the database.
const (
	quarantineSuffix = ".aside"    // an unusable database
	RestoreSuffix    = ".restore"  // the database of a snapshot, while it is read
	ScratchSuffix    = ".scratch"  // a temporary file, between its creation and its unlinking
	copySuffix       = ".snapshot" // the directory of the chunked copy
)

// NewLocation returns the Location of the file at path. If path is empty, it creates an in-memory database.
func NewLocation(path string) Location {
	loc := Location{Path: path, Replacing: &sync.RWMutex{}}
	if loc.Path != "" {
		return loc
	}
	loc.Memory = "kissvdb-" + rand.Text()
	mvcc.Create(loc.Memory, mvcc.Snapshot{}) // This keeps the database alive while no connection is open.
	return loc
}

// WAL returns the path of the write-ahead log.
func (loc Location) WAL() string { return loc.Path + "-wal" }

// Prepare creates the directory and removes files left by a crash.
func (loc Location) Prepare() (exists bool, err error) {
	if loc.Path == "" {
		return mvcc.TakeSnapshot(loc.Memory) != (mvcc.Snapshot{}), nil
	}
	if err := os.MkdirAll(filepath.Dir(loc.Path), 0o700); err != nil {
		return false, err
	}
	if err := RemoveFile(loc.Path + RestoreSuffix); err != nil {
		return false, err
	}
	if err := loc.removeScratch(); err != nil {
		return false, err
	}
	_, err = os.Stat(loc.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// CheckSize returns an error if the file ends within a page. SQLite would read the rest as
// zeros, without verifying the page's checksum.
func (loc Location) CheckSize() error {
	if info, err := os.Stat(loc.Path); err == nil && info.Size()%PageSize != 0 {
		return fmt.Errorf("%w: the file ends within a page", sqlite3.CORRUPT)
	}
	return nil
}

// Remove removes the database.
func (loc Location) Remove() error {
	if loc.Path == "" {
		mvcc.Create(loc.Memory, mvcc.Snapshot{})
		return nil
	}
	// After a crash, SQLite ignores a WAL without a database, but a database without its WAL could be inconsistent.
	if err := errors.Join(RemoveFile(loc.Path), durable.SyncDir(filepath.Dir(loc.Path))); err != nil {
		return err
	}
	return errors.Join(RemoveFile(loc.WAL()), RemoveFile(loc.Path+"-shm"))
}

// Quarantine renames an unusable database, so that it can be examined.
func (loc Location) Quarantine() error {
	if loc.Path == "" {
		return loc.Remove()
	}
	for _, suffix := range []string{"-wal", "-shm", ""} {
		err := os.Rename(loc.Path+suffix, loc.Path+quarantineSuffix+suffix)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return durable.SyncDir(filepath.Dir(loc.Path))
}

// Quarantine renames the database at path, which must not be open, so that it can be
// examined.
func Quarantine(path string) error {
	if _, err := os.Stat(filepath.Dir(path)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	loc := Location{Path: path}
	return errors.Join(durable.RemoveAll(path+copySuffix), loc.Quarantine())
}

// RemoveQuarantined removes what Quarantine has kept of the database at path.
func RemoveQuarantined(path string) error {
	path += quarantineSuffix
	return errors.Join(RemoveFile(path), RemoveFile(path+"-wal"), RemoveFile(path+"-shm"))
}

// Close deletes an in-memory database.
func (loc Location) Close() error {
	if loc.Path == "" {
		mvcc.Delete(loc.Memory)
	}
	return nil
}

// RemoveFile removes a file if it exists.
func RemoveFile(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// URI returns the URI of the database at path.
func URI(path string, query url.Values) string {
	return (&url.URL{Scheme: "file", OmitHost: true, Path: path, RawQuery: query.Encode()}).String()
}

// removeScratch removes temporary files left by a crash.
func (loc Location) removeScratch() error {
	entries, err := durable.ReadDir(filepath.Dir(loc.Path))
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), filepath.Base(loc.Path)+ScratchSuffix) {
			err = errors.Join(err, RemoveFile(filepath.Join(filepath.Dir(loc.Path), e.Name())))
		}
	}
	return err
}

// SizeOnDisk returns the size of a file, or 0 if that is unknown.
func SizeOnDisk(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}

// AllocatedOnDisk returns the disk space of a file, or 0 if that is unknown.
func AllocatedOnDisk(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	allocated, _ := durable.Allocated(info)
	return allocated
}
