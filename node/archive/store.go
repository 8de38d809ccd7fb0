package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kissvdb/kissvdb/internal/durable"
	"github.com/kissvdb/kissvdb/internal/task"
)

// store holds small objects under slash-separated names.
type store interface {
	// get returns the content of the named object, reusing buf if it is large enough. If the object does
	// not exist, the error is fs.ErrNotExist.
	get(ctx context.Context, name string, buf []byte) ([]byte, error)
	has(ctx context.Context, name string) (bool, error)
	// put stores an object. The write is atomic and durable.
	put(ctx context.Context, name string, data []byte) error
	// batch starts storing many objects. The caller must call end after the last call of put. The objects
	// are durable once end has returned.
	batch() (put putFunc, end func() error)
	// list calls fn with all objects whose name begins with prefix, which is empty or ends
	// in a slash, in the order of their names.
	list(ctx context.Context, prefix string, fn func(name string, size int64) error) error
	remove(ctx context.Context, name string) error
	// lock waits until no other client holds a conflicting lock. A store
	// holds one lock at a time. If it loses the lock, its methods fail until unlock is called.
	lock(ctx context.Context, mode lockMode) (unlock func(), err error)
}

type putFunc func(ctx context.Context, name string, data []byte) error

// maxRelistings limits the retries when an object is removed between listing and reading it.
const maxRelistings = 5

// relisting calls read, which lists objects and reads them, and calls it again if a listed object no longer
// exists. A running cluster replaces the last run of its log, and prunes a bucket without waiting for readers.
func relisting[T any](read func() (T, error)) (T, error) {
	for retries := 0; ; retries++ {
		result, err := read()
		if !errors.Is(err, fs.ErrNotExist) || retries == maxRelistings {
			return result, err
		}
	}
}

// readAll is like io.ReadAll, but reuses the memory of buf.
func readAll(r io.Reader, buf []byte) ([]byte, error) {
	all := bytes.NewBuffer(buf[:0])
	_, err := all.ReadFrom(r)
	return all.Bytes(), err
}

// lockMode is the operation that a store is locked for.
type lockMode int

const (
	// lockNone opens a repository without a lock. Save then takes a lock for each backup that it adds.
	lockNone lockMode = iota
	lockRead
	// lockAdd is a shared lock for adding objects.
	lockAdd
	// lockRemove is an exclusive lock for removing objects.
	lockRemove
)

// directory is a store in the file system.
type directory string

func (f directory) path(name string) string {
	return filepath.Join(string(f), filepath.FromSlash(name))
}

// checkLinks returns an error if path or one of its parents is a dangling symbolic link, for example to a
// volume that is not mounted. The error is not fs.ErrNotExist, because the objects behind the link may exist.
func checkLinks(path string) error {
	for path = filepath.Clean(path); path != filepath.Dir(path); path = filepath.Dir(path) {
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if target, err := os.Readlink(path); err == nil {
			return fmt.Errorf("%s is a symbolic link to %s, which does not exist", path, target)
		}
	}
	return nil
}

func (f directory) get(_ context.Context, name string, buf []byte) ([]byte, error) {
	file, err := os.Open(f.path(name))
	if err != nil {
		return nil, cmp.Or(checkLinks(f.path(name)), err)
	}
	defer file.Close()
	defer durable.Uncache(file)
	if info, err := file.Stat(); err == nil {
		buf = slices.Grow(buf[:0], int(min(info.Size(), 2*maxChunk))+bytes.MinRead)
	}
	return readAll(file, buf)
}

func (f directory) has(_ context.Context, name string) (bool, error) {
	_, err := os.Stat(f.path(name))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

func (f directory) put(_ context.Context, name string, data []byte) error {
	path := f.path(name)
	if err := durable.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return durable.Write(path, func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
}

func (f directory) batch() (put putFunc, end func() error) {
	b := &dirBatch{directory: f}
	return b.put, func() error { return commit(b.files) }
}

// objectDir matches the subdirectories that hold chunks or the log of a cluster. A listing follows a symbolic link
// with such a name, and treats other links as files.
var objectDir = regexp.MustCompile(`^(` + chunksPrefix + `[0-9a-f]{2}|` + logPrefix + `[0-9a-f]+)$`)

// list implements store. A file that is removed meanwhile may be listed, with a size of 0.
func (f directory) list(ctx context.Context, prefix string, fn func(name string, size int64) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	names, err := readChangingDir(f.path(prefix))
	if errors.Is(err, fs.ErrNotExist) {
		return checkLinks(f.path(prefix))
	}
	if err != nil {
		return err
	}
	for _, base := range names {
		name := prefix + base
		info, err := os.Lstat(f.path(name))
		switch {
		case errors.Is(err, fs.ErrNotExist):
			err = fn(name, 0)
		case err != nil:
			return err
		case info.Mode().Type() == fs.ModeSymlink && objectDir.MatchString(name):
			err = f.list(ctx, name+"/", fn)
		case !info.IsDir():
			err = fn(name, info.Size())
		case base != "lost+found": // Only root may read lost+found.
			err = f.list(ctx, name+"/", fn)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readChangingDir returns the sorted names that are found in either of two passes over a directory.
//
// Reading a directory is not atomic. If a file is replaced by a file with another name, as the last run of the
// log is, a single pass can miss both names. Two passes miss the file only if it is replaced during each pass.
func readChangingDir(path string) ([]string, error) {
	var names []string
	for range 2 {
		entries, err := os.ReadDir(path)
		if err != nil {
			return nil, err
		}
		for _, entry := range entries {
			names = append(names, entry.Name())
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

func (f directory) remove(_ context.Context, name string) error { return os.Remove(f.path(name)) }

// lock locks the file that identifies the repository.
func (f directory) lock(ctx context.Context, mode lockMode) (unlock func(), err error) {
	how, flag := unix.LOCK_SH, os.O_RDONLY
	if mode == lockRemove {
		// NFS grants an exclusive lock only on a file that is open for writing.
		how, flag = unix.LOCK_EX, os.O_RDWR
	}
	file, err := os.OpenFile(f.path(repositoryFile), flag, 0)
	if errors.Is(err, fs.ErrPermission) {
		// On a local file system, read access is enough for an exclusive lock.
		file, err = os.Open(f.path(repositoryFile))
	}
	if err != nil {
		return nil, err
	}
	for {
		if err = unix.Flock(int(file.Fd()), how|unix.LOCK_NB); !errors.Is(err, unix.EWOULDBLOCK) {
			break
		}
		if !task.Sleep(ctx, 50*time.Millisecond) {
			return nil, errors.Join(fmt.Errorf("another process is using the backups: %w", ctx.Err()), file.Close())
		}
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("lock %s: %w", file.Name(), err), file.Close())
	}
	return func() { file.Close() }, nil
}
