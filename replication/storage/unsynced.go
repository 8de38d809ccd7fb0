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

// syncInherited fsyncs everything that a killed process may have written without syncing: the log segments,
// and the directories that hold the vote, the list of segments and the snapshots. The node would otherwise
// read that data from the page cache and acknowledge it to its peers as if it were durable.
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

// After a failed fsync, the kernel may keep the data in memory and treat it as written. No later fsync
// writes that data, and a power failure would leave a hole in the middle of the log. So a node whose log
// has failed creates a marker file, and rewrites the end of the log at its next start.

// unsyncedFile marks a log whose last fsync may have failed. The marker itself needs no fsync, because a
// power failure also discards the cached data that it warns of.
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
	segments, err := fs.Glob(os.DirFS(dir), "log/*.wal") // The names sort from the oldest segment to the newest.
	if err == nil && len(segments) > 0 {
		err = rewriteFile(filepath.Join(dir, segments[len(segments)-1]))
	}
	if err != nil {
		return err
	}
	return os.Remove(marker)
}

// rewriteFile overwrites the file at path with its own content and syncs it. Overwriting marks the cached pages as
// dirty again, so that the sync really writes them to disk.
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
