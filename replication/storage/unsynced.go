package storage

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kissvdb/kissvdb/internal/durable"
	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// syncInherited makes durable what a process that was killed may have written and not synced:
// the end of the log, and the names of the vote, the list of segments and the snapshots. A start
// reads all that from the page cache, and the node confirms it to others as if it were on disk.
func syncInherited(dir string, hook failpoint.Hook) error {
	segments, err := fs.Glob(os.DirFS(dir), "log/*.wal")
	if err != nil {
		return err
	}
	for _, name := range append(segments, "log", snapshotsDir, ".") {
		f, err := durable.Open(filepath.Join(dir, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		if err := errors.Join(f.Sync(), f.Close()); err != nil {
			return errors.Join(err, markUnsynced(dir))
		}
		hook.Pass(failpoint.Point{Name: failpoint.AfterSync, Path: f.Name()})
	}
	return nil
}

// After a failed fsync, the system may keep the data in memory and treat it as written. No later
// fsync writes it, and a power failure would lose it from the middle of the log. So a node whose
// log has failed creates a file, and writes the end of the log again at its next start.

// unsyncedFile is that file. It needs no fsync, because a power failure also removes the reason
// for it.
const unsyncedFile = "log.unsynced"

func markUnsynced(dir string) error {
	return os.WriteFile(filepath.Join(dir, unsyncedFile), nil, 0o600)
}

// rewriteUnsynced writes the newest segment again if the last run could not sync it.
func rewriteUnsynced(dir string) error {
	marker := filepath.Join(dir, unsyncedFile)
	if _, err := os.Stat(marker); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	segments, err := fs.Glob(os.DirFS(dir), "log/*.wal") // in their order
	if err == nil && len(segments) > 0 {
		err = rewriteFile(filepath.Join(dir, segments[len(segments)-1]))
	}
	if err != nil {
		return err
	}
	return os.Remove(marker)
}

// rewriteFile writes the content of a file again, and syncs it.
func rewriteFile(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	content, err := io.ReadAll(f)
	if err == nil {
		_, err = f.WriteAt(content, 0)
	}
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
