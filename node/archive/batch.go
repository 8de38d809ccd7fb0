package archive

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"

	"github.com/kissvdb/kissvdb/internal/durable"
)

// batchFiles is how many files are fsynced together. A crash loses the files of an unfinished batch.
const batchFiles = 128

// dirBatch stores many objects in a directory. Each file is renamed to its final name only after an fsync,
// so a crash leaves no incomplete objects.
type dirBatch struct {
	directory

	mu    sync.Mutex // guards the fields below
	files []batchFile
}

// batchFile is a temporary file that commit will rename to path.
type batchFile struct {
	*os.File
	path string
}

func (b *dirBatch) put(_ context.Context, name string, data []byte) error {
	path := b.path(name)
	if err := durable.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(path), "*"+durable.Tmp)
	if err != nil {
		return err
	}
	if _, err = f.Write(data); err == nil {
		err = durable.WriteBack(f, int64(len(data)))
	}
	if err != nil {
		return errors.Join(err, f.Close(), os.Remove(f.Name()))
	}
	b.mu.Lock()
	b.files = append(b.files, batchFile{f, path})
	var full []batchFile
	if len(b.files) == batchFiles {
		full, b.files = b.files, nil
	}
	b.mu.Unlock()
	return commit(full)
}

// commit fsyncs files and renames them to their final names. After an error, it removes the remaining
// files.
func commit(files []batchFile) (err error) {
	dirs := map[string]bool{}
	for _, f := range files {
		if err == nil {
			err = f.Sync()
			durable.Uncache(f)
		}
		err = errors.Join(err, f.Close())
		if err == nil {
			err = os.Rename(f.Name(), f.path)
			dirs[filepath.Dir(f.path)] = true
		}
		if err != nil {
			err = errors.Join(err, os.Remove(f.Name()))
		}
	}
	for dir := range dirs {
		err = errors.Join(err, durable.SyncDir(dir))
	}
	return err
}
