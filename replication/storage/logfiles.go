package storage

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/kissvdb/kissvdb/internal/durable"
	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// maxOpenSegments is how many segments of the log are open at a time. raft-wal would keep all
// of them open.
const maxOpenSegments = 8

// logFiles is the file system through which raft-wal opens the log's segments. If the process has too many open
// files, logFiles waits and retries, because raft-wal cannot continue after it has failed to open a segment.
type logFiles struct {
	types.VFS
	failpoint failpoint.Hook
	torn      *tornWrite // nil unless the log ended with a torn write when it was opened

	mu   sync.Mutex // guards open; must be locked before segmentFile.mu
	open []*segmentFile
}

func newLogFiles(dir string, torn *tornWrite, hook failpoint.Hook) types.SegmentFiler {
	return segment.NewFiler(dir, &logFiles{VFS: fs.New(), failpoint: hook, torn: torn})
}

// Create implements types.VFS.
func (l *logFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f := l.segment(dir, name)
	f.unsynced.Store(true) // The new file's directory entry is not synced yet.
	return f, l.add(f, func() (types.WritableFile, error) { return l.create(dir, name, size) })
}

// create creates a file, and preallocates size bytes if they fit. A node must be able to start with less free space
// than a segment takes, even if it was killed before it could create its last segment.
func (l *logFiles) create(dir, name string, size uint64) (types.WritableFile, error) {
	file, err := l.VFS.Create(dir, name, size)
	if !space.Lacking(err) {
		return file, err
	}
	// The failed preallocation may have taken all the remaining space.
	if removeErr := l.Delete(dir, name); removeErr != nil {
		return nil, errors.Join(err, removeErr)
	}
	return l.VFS.Create(dir, name, 0)
}

// OpenReader implements types.VFS.
func (l *logFiles) OpenReader(dir, name string) (types.ReadableFile, error) {
	return l.OpenWriter(dir, name)
}

// OpenWriter implements types.VFS.
func (l *logFiles) OpenWriter(dir, name string) (types.WritableFile, error) {
	f := l.segment(dir, name)
	if l.torn != nil && l.torn.path == f.path {
		return &tornFile{WritableFile: f, torn: l.torn}, l.reopen(f)
	}
	return f, l.reopen(f)
}

func (l *logFiles) segment(dir, name string) *segmentFile {
	return &segmentFile{files: l, dir: dir, name: name, path: filepath.Join(dir, name)}
}

func (l *logFiles) reopen(f *segmentFile) error {
	return l.add(f, func() (types.WritableFile, error) { return l.VFS.OpenWriter(f.dir, f.name) })
}

// add calls open to open the file of segment f, unless that file is already open. If too many segments are open, it
// closes the synced segment that has been open longest.
func (l *logFiles) add(f *segmentFile, open func() (types.WritableFile, error)) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return os.ErrClosed
	}
	if f.file != nil {
		return nil
	}
	err := durable.Retry(func() error {
		file, err := open()
		if err == nil {
			f.file = file
		}
		return err
	})
	if err != nil {
		return err
	}
	if info, err := os.Stat(f.path); err == nil {
		f.preallocated = info.Size()
	}
	if len(l.open) >= maxOpenSegments {
		err = l.closeOldestSynced()
	}
	l.open = append(l.open, f)
	return err
}

// closeOldestSynced closes the synced segment that has been open longest, if there is any. l.mu must be held.
func (l *logFiles) closeOldestSynced() error {
	for i, f := range l.open {
		if closed, err := f.closeIfSynced(); closed {
			l.open = slices.Delete(l.open, i, i+1)
			return err
		}
	}
	return nil
}

// segmentFile is a log segment whose file is opened on demand.
type segmentFile struct {
	files     *logFiles
	dir, name string
	path      string
	unsynced  atomic.Bool
	dirSynced atomic.Bool // whether the file's directory entry has been synced

	mu     sync.RWMutex // held for reading while the file is in use
	file   types.WritableFile
	closed bool // whether Close has been called
	// preallocated is the size of the file when it was opened. The last write to a segment exceeds it.
	preallocated int64
}

// use calls the given function with the segment's file, which it reopens if necessary.
func (f *segmentFile) use(do func(types.WritableFile) error) error {
	for {
		f.mu.RLock()
		if f.file != nil {
			defer f.mu.RUnlock()
			return do(f.file)
		}
		f.mu.RUnlock()
		if err := f.files.reopen(f); err != nil {
			return err
		}
	}
}

// ReadAt implements io.ReaderAt.
func (f *segmentFile) ReadAt(b []byte, at int64) (n int, err error) {
	err = f.use(func(file types.WritableFile) (err error) {
		n, err = file.ReadAt(b, at)
		return err
	})
	return n, err
}

// WriteAt implements io.WriterAt.
func (f *segmentFile) WriteAt(b []byte, at int64) (n int, err error) {
	err = f.use(func(file types.WritableFile) (err error) {
		f.files.failpoint.Pass(failpoint.Point{Name: failpoint.BeforeWrite, Path: f.path})
		f.unsynced.Store(true)
		if at+int64(len(b)) > f.preallocated {
			durable.Allocate(file.(durable.File), at, int64(len(b)))
		}
		n, err = file.WriteAt(b, at)
		return err
	})
	return n, err
}

// Sync implements types.WritableFile. The first call also syncs the directory, because the process that
// created the file may have been killed before doing so.
func (f *segmentFile) Sync() error {
	return f.use(func(file types.WritableFile) error {
		if err := f.files.failpoint.Try(failpoint.Point{Name: failpoint.BeforeSync, Path: f.path}); err != nil {
			return err
		}
		err := durable.SyncData(file.(durable.File))
		if err == nil && !f.dirSynced.Load() {
			err = durable.SyncDir(f.dir)
		}
		if err == nil {
			f.dirSynced.Store(true)
			f.unsynced.Store(false)
			f.files.failpoint.Pass(failpoint.Point{Name: failpoint.AfterSync, Path: f.path})
		}
		return err
	})
}

// Close implements io.Closer. Later reads fail instead of reopening the file, which would keep the space of a
// deleted segment in use.
func (f *segmentFile) Close() error {
	f.files.mu.Lock()
	defer f.files.mu.Unlock()
	f.files.open = slices.DeleteFunc(f.files.open, func(other *segmentFile) bool { return other == f })
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	return f.closeLocked()
}

// closeIfSynced closes the file unless it has unsynced writes, whose write-back errors could be lost if the
// file were closed and reopened.
func (f *segmentFile) closeIfSynced() (closed bool, err error) {
	if f.unsynced.Load() { // Checking before locking avoids waiting for a running Sync.
		return false, nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.unsynced.Load() {
		return false, nil
	}
	return true, f.closeLocked()
}

func (f *segmentFile) closeLocked() error {
	if f.file == nil {
		return nil
	}
	file := f.file
	f.file = nil
	return file.Close()
}
