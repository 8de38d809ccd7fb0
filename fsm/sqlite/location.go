package sqlite

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"sync"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/vfs/mvcc"

	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
	"github.com/kissvdb/kissvdb/internal/durable"
	"github.com/kissvdb/kissvdb/internal/space"
)

// location is where the database is stored: in a file or in memory.
type location struct {
	path      string              // the database file; empty for an in-memory database
	memory    string              // name of the in-memory database
	space     *space.Account      // Config.Space
	volume    func() space.Volume // Config.Volume
	shrinking bool                // true if a new file gets auto-vacuum; see FollowFormat

	// replacing is write-locked while the database is being replaced. Without it, a new connection could
	// find the old database, no database, or the old database with the new WAL. It is acquired before any
	// other lock of the store.
	replacing *sync.RWMutex
}

// Suffixes of the files next to the database.
const (
	quarantineSuffix = ".aside"    // an unusable database
	restoreSuffix    = ".restore"  // the database of a snapshot, while it is read
	copySuffix       = ".snapshot" // the directory of the chunked copy
)

func newLocation(cfg Config) location {
	loc := location{path: cfg.Path, space: cfg.Space, volume: cfg.Volume, replacing: &sync.RWMutex{}}
	if loc.path != "" {
		return loc
	}
	loc.memory = "kissvdb-" + rand.Text()
	mvcc.Create(loc.memory, mvcc.Snapshot{}) // This keeps the database alive while no connection is open.
	return loc
}

// prepare creates the directory and removes files left by a crash.
func (loc *location) prepare() (exists bool, err error) {
	if loc.path == "" {
		return mvcc.TakeSnapshot(loc.memory) != (mvcc.Snapshot{}), nil
	}
	if err := os.MkdirAll(filepath.Dir(loc.path), 0o700); err != nil {
		return false, err
	}
	if err := remove(loc.path + restoreSuffix); err != nil {
		return false, err
	}
	if err := loc.removeScratch(); err != nil {
		return false, err
	}
	_, err = os.Stat(loc.path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// openCopy opens the copy for snapshots, and removes any copy in the other place. Snapshots do not depend on it,
// because they have their own links or copies of its files.
func openCopy(cfg Config) (*dbfile.Copy, error) {
	dir, unused := cfg.Path+copySuffix, cfg.CopyDir
	if cfg.Volume != nil {
		dir, unused = unused, dir
	}
	if err := durable.RemoveAll(unused); err != nil {
		return nil, err
	}
	return dbfile.OpenCopy(dir, cfg.Space)
}

// checkSize returns an error if the file ends within a page. SQLite would read the rest as
// zeros, without verifying the page's checksum.
func (loc *location) checkSize() error {
	if info, err := os.Stat(loc.path); err == nil && info.Size()%pageSize != 0 {
		return fmt.Errorf("%w: the file ends within a page", sqlite3.CORRUPT)
	}
	return nil
}

// remove removes the database.
func (loc *location) remove() error {
	if loc.path == "" {
		mvcc.Create(loc.memory, mvcc.Snapshot{})
		return nil
	}
	// After a crash, SQLite ignores a WAL without a database, but a database without its WAL could be inconsistent.
	if err := errors.Join(remove(loc.path), durable.SyncDir(filepath.Dir(loc.path))); err != nil {
		return err
	}
	return errors.Join(remove(loc.path+"-wal"), remove(loc.path+"-shm"))
}

// quarantine renames an unusable database, so that it can be examined.
func (loc *location) quarantine() error {
	if loc.path == "" {
		return loc.remove()
	}
	for _, suffix := range []string{"-wal", "-shm", ""} {
		err := os.Rename(loc.path+suffix, loc.path+quarantineSuffix+suffix)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return durable.SyncDir(filepath.Dir(loc.path))
}

// Quarantine renames the database at path, which must not be open, so that it can be
// examined.
func Quarantine(path string) error {
	if _, err := os.Stat(filepath.Dir(path)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	loc := location{path: path}
	return errors.Join(durable.RemoveAll(path+copySuffix), loc.quarantine())
}

// RemoveQuarantined removes what Quarantine has kept of the database at path.
func RemoveQuarantined(path string) error {
	path += quarantineSuffix
	return errors.Join(remove(path), remove(path+"-wal"), remove(path+"-shm"))
}

// Path returns the file of the database, or "" for an in-memory database.
func (s *Store) Path() string { return s.location.path }

// FileBytes returns the size of the database and its WAL, or 0 for an in-memory database.
func (s *Store) FileBytes() (bytes int64) {
	if s.location.path == "" {
		return 0
	}
	for _, suffix := range []string{"", "-wal"} {
		if info, err := os.Stat(s.location.path + suffix); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}

// close deletes an in-memory database.
func (loc *location) close() error {
	if loc.path == "" {
		mvcc.Delete(loc.memory)
	}
	return nil
}

func remove(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// fileURI returns the URI of the database at path.
func fileURI(path string, query url.Values) string {
	return (&url.URL{Scheme: "file", OmitHost: true, Path: path, RawQuery: query.Encode()}).String()
}
