package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/kissvdb/kissvdb/fault/durable"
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
	if _, err := os.Stat(filepath.Join(path, restoringFile)); err == nil {
		return nil, fmt.Errorf("a restore to %s has not finished: empty the directory and restore again", path)
	}
	return lockDataDir(path)
}

func lockDataDir(path string) (*dataDir, error) {
	d := &dataDir{path: path}
	if err := d.acquire(); err != nil {
		return nil, err
	}
	return d, nil
}

// acquire locks the lock file. The kernel releases the lock when the process ends,
// however that happens, so there are no stale locks.
func (d *dataDir) acquire() error {
	f, err := os.OpenFile(filepath.Join(d.path, lockFile), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		f.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return fmt.Errorf("data directory %s is in use by another process", d.path)
		}
		return fmt.Errorf("lock data directory %s: %w", d.path, err)
	}
	d.lock = f
	return nil
}

func (d *dataDir) close() error { return d.lock.Close() }
