package sqlite

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/vfs/mvcc"

	"github.com/kissvdb/kissvdb/internal/durable"
)

// location is where the database is stored: in a file or in memory.
type location struct {
	path       string                              // empty = in memory
	memory     string                              // name of the database in memory
	checkSpace func(bytes int64, frees bool) error // for queries and copies

	// replacing is locked while the database is replaced. A connection opened meanwhile
	// could get the old database, none, or the old one with the log of the new one. It
	// is locked before any other lock of the store.
	replacing *sync.RWMutex
}

// Extensions of files next to the database.
const (
	quarantineSuffix = ".aside"    // an unusable database
	restoreEnding    = ".restore"  // the database of a snapshot, while it is read
	copiesEnding     = ".snapshot" // the folder of the chunked copy
)

func newLocation(cfg Config) location {
	h := location{path: cfg.Path, checkSpace: cfg.CheckSpace, replacing: &sync.RWMutex{}}
	if h.path != "" {
		return h
	}
	h.memory = "kissvdb-" + rand.Text()
	mvcc.Create(h.memory, mvcc.Snapshot{}) // keeps it while there is no connection
	return h
}

// prepare creates the folder and removes files that remain from a crash.
func (h *location) prepare() (exists bool, err error) {
	if h.path == "" {
		return mvcc.TakeSnapshot(h.memory) != (mvcc.Snapshot{}), nil
	}
	if err := os.MkdirAll(filepath.Dir(h.path), 0o700); err != nil {
		return false, err
	}
	if err := remove(h.path + restoreEnding); err != nil {
		return false, err
	}
	if err := h.removeScratch(); err != nil {
		return false, err
	}
	_, err = os.Stat(h.path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// checkSize returns an error if the file ends within a page. SQLite would read the rest as zeros,
// without comparing the page's checksum.
func (h *location) checkSize() error {
	if info, err := os.Stat(h.path); err == nil && info.Size()%pageSize != 0 {
		return fmt.Errorf("%w: the file ends within a page", sqlite3.CORRUPT)
	}
	return nil
}

// remove removes the database.
func (h *location) remove() error {
	if h.path == "" {
		mvcc.Create(h.memory, mvcc.Snapshot{})
		return nil
	}
	return errors.Join(remove(h.path+"-wal"), remove(h.path+"-shm"), remove(h.path))
}

// quarantine renames an unusable database, so that it can be examined.
func (h *location) quarantine() error {
	if h.path == "" {
		return h.remove()
	}
	for _, ending := range []string{"-wal", "-shm", ""} {
		if err := os.Rename(h.path+ending, h.path+quarantineSuffix+ending); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return durable.SyncDir(filepath.Dir(h.path))
}

// Quarantine renames the database at path, which must not be open, so that it can be
// examined.
func Quarantine(path string) error {
	if _, err := os.Stat(filepath.Dir(path)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	h := location{path: path}
	return errors.Join(durable.RemoveAll(path+copiesEnding), h.quarantine())
}

// FileBytes returns the size of the database files; 0 in memory.
func (s *Store) FileBytes() (bytes int64) {
	if s.location.path == "" {
		return 0
	}
	for _, ending := range []string{"", "-wal"} {
		if info, err := os.Stat(s.location.path + ending); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}

// close removes a database in memory.
func (h *location) close() error {
	if h.path == "" {
		mvcc.Delete(h.memory)
	}
	return nil
}

func remove(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
