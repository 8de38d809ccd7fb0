package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/kissvdb/kissvdb/internal/durable"
)

// lockFile is locked by the process that uses the data directory.
const lockFile = "LOCK"

// dataDir is a data directory that is locked by this process.
type dataDir struct {
	path string
	lock *os.File
}

// openDataDir locks the directory at path, which it creates if necessary. It fails if
// another process has locked it. Replication checks that the directory belongs to this
// node.
func openDataDir(path string) (*dataDir, error) {
	if err := durable.MkdirAll(path, 0o755); err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	if err := checkRestored(path); err != nil {
		return nil, err
	}
	return lockDataDir(path)
}

// readDataDir locks a directory against nodes without changing it: it may be read-only. It
// returns nil if there is no lock file, so that no node uses the directory.
func readDataDir(path string) (*dataDir, error) {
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
		return fmt.Errorf("a restore to %s has not finished: empty the directory and restore again", path)
	}
	return nil
}

func lockDataDir(path string) (*dataDir, error) {
	return acquireDataDir(path, os.O_RDWR|os.O_CREATE, unix.LOCK_EX)
}

// acquireDataDir locks the lock file. The kernel releases the lock when the process ends,
// however that happens, so there are no stale locks.
func acquireDataDir(path string, flag, how int) (*dataDir, error) {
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
	return &dataDir{path: path, lock: f}, nil
}

func (d *dataDir) close() error { return d.lock.Close() }
