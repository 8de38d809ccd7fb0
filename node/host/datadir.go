package host

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/kissvdb/kissvdb/internal/durable"
)

const (
	// lockFile is locked by the process that uses the data directory.
	lockFile = "LOCK"
	// restoringFile marks a data directory as incomplete while a restore writes to it.
	restoringFile = "RESTORING"
)

// StoreDirs returns the subdirectories of a data directory that hold the log and the store.
func StoreDirs() []string { return []string{"raft", "state", "events", "vectors", "sqlite"} }

// DataDir is a data directory that is locked by this process.
type DataDir struct {
	path string
	lock *os.File
}

// OpenDataDir locks the directory at path, which it creates if necessary. It fails if
// another process has locked it. Replication checks that the directory belongs to this
// node.
func OpenDataDir(path string) (*DataDir, error) {
	if err := durable.MkdirAll(path, 0o755); err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	if err := checkRestored(path); err != nil {
		return nil, err
	}
	return lockDataDir(path)
}

// ShareDataDir takes a shared lock on the directory at path, which keeps nodes from opening it. It writes
// nothing, so the directory may be read-only. It returns nil if there is no lock file, which means that no
// node uses the directory.
func ShareDataDir(path string) (*DataDir, error) {
	if err := checkRestored(path); err != nil {
		return nil, err
	}
	d, err := acquireDataDir(path, os.O_RDONLY, unix.LOCK_SH)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return d, err
}

func checkRestored(path string) error {
	if _, err := os.Stat(filepath.Join(path, restoringFile)); err == nil {
		return fmt.Errorf("a restore to %s has not finished: restore again", path)
	}
	return nil
}

func lockDataDir(path string) (*DataDir, error) {
	return acquireDataDir(path, os.O_RDWR|os.O_CREATE, unix.LOCK_EX)
}

// acquireDataDir locks the lock file. The kernel releases the lock when the process ends,
// however that happens, so there are no stale locks.
func acquireDataDir(path string, flag, how int) (*DataDir, error) {
	f, err := os.OpenFile(filepath.Join(path, lockFile), flag, 0o644)
	if err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	if err := unix.Flock(int(f.Fd()), how|unix.LOCK_NB); err != nil {
		f.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return nil, fmt.Errorf("data directory %s is in use by another process", path)
		}
		return nil, fmt.Errorf("lock data directory %s: %w", path, err)
	}
	return &DataDir{path: path, lock: f}, nil
}

// Close releases the lock. It unlocks the file before closing it, because closing releases a flock only once all
// copies of the descriptor are closed, and a child process holds a copy between fork and exec.
func (d *DataDir) Close() error {
	return errors.Join(unix.Flock(int(d.lock.Fd()), unix.LOCK_UN), d.lock.Close())
}

// ErrNotEmpty is wrapped by the error of CreateDataDir for a directory that has data.
var ErrNotEmpty = errors.New("is not empty")

// CreateDataDir locks the destination of a restore, and marks it as incomplete until FinishRestore. The
// directory must be empty, or hold only an interrupted restore, whose files are then removed.
func CreateDataDir(path string) (*DataDir, error) {
	if checkRestored(path) != nil {
		d, err := lockDataDir(path)
		if err != nil {
			return nil, err
		}
		if checkRestored(path) == nil { // A concurrent restore finished just before this call acquired the lock.
			err = fmt.Errorf("%s %w", path, ErrNotEmpty)
		} else {
			err = d.clear(restoringFile, lockFile)
		}
		if err != nil {
			return nil, errors.Join(err, d.Close())
		}
		return d, nil
	}
	entries, err := os.ReadDir(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, entry := range entries {
		if entry.Name() != "lost+found" {
			return nil, fmt.Errorf("%s %w: restore to a new directory", path, ErrNotEmpty)
		}
	}
	if err := durable.MkdirAll(path, 0o755); err != nil {
		return nil, err
	}
	mark := []byte("A restore to this directory has not finished. Restore again.\n")
	if err := os.WriteFile(filepath.Join(path, restoringFile), mark, 0o644); err != nil {
		return nil, err
	}
	return lockDataDir(path)
}

// FinishRestore marks the directory as complete.
func (d *DataDir) FinishRestore() error {
	// Sync before and after removing the marker file. After a power failure, the marker must neither be
	// gone while the data is incomplete, nor reappear.
	if err := durable.SyncDir(d.path); err != nil {
		return err
	}
	return errors.Join(os.Remove(filepath.Join(d.path, restoringFile)), durable.SyncDir(d.path))
}

// AbortRestore removes what a restore has written so far. It removes restoringFile last, so that a crash
// leaves nothing that looks like complete data.
func (d *DataDir) AbortRestore() error {
	if err := d.clear(restoringFile); err != nil {
		return err
	}
	return d.clear()
}

// clear empties the directory, except for the named files.
func (d *DataDir) clear(keep ...string) error {
	entries, err := os.ReadDir(d.path)
	for _, entry := range entries {
		if entry.Name() != "lost+found" && !slices.Contains(keep, entry.Name()) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(d.path, entry.Name())))
		}
	}
	return err
}
