package vector

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
)

// directory is the directory that holds a collection's files. It is renamed when the collection is dropped
// or restored. Files that a snapshot may need are not removed until the snapshot is released, so the
// snapshot does not have to keep them open.
type directory struct {
	// mu is held while a file or the directory is renamed, and while a file is opened by name.
	mu     sync.Mutex
	path   string
	pins   int      // number of snapshots that may need files
	unused []string // files to remove after the last unpin
}

// pin defers the removal of files until unpin.
func (d *directory) pin() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.pins++
}

// unpin undoes one call of pin. When no pins remain, it removes the unused files.
func (d *directory) unpin() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.pins--; d.pins > 0 {
		return nil
	}
	unused := d.unused
	d.unused = nil
	for _, name := range unused {
		if err := os.Remove(filepath.Join(d.path, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func (d *directory) pinned() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.pins > 0
}

// open opens a file for reading.
func (d *directory) open(name string) (*os.File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return os.Open(filepath.Join(d.path, name))
}

// reopen opens a vectors.bin by its current name.
func (f *file) reopen() (*os.File, error) {
	f.directory.mu.Lock()
	defer f.directory.mu.Unlock()
	return os.OpenFile(filepath.Join(f.directory.path, f.name), os.O_RDWR, 0)
}

// path returns the current path of a vectors.bin.
func (f *file) path() string {
	f.directory.mu.Lock()
	defer f.directory.mu.Unlock()
	return filepath.Join(f.directory.path, f.name)
}

// size returns the size of a file.
func (d *directory) size(name string) (int64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	info, err := os.Stat(filepath.Join(d.path, name))
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// move renames the directory.
func (d *directory) move(to string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := os.Rename(d.path, to); err != nil {
		return err
	}
	d.path = to
	return nil
}

// remove removes a file, now or when no snapshot needs it.
func (d *directory) remove(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.pins > 0 {
		d.unused = append(d.unused, name)
		return nil
	}
	return os.Remove(filepath.Join(d.path, name))
}

// replace gives a new file the name of the old file. If a snapshot needs the old file, that file is first
// moved aside. A crash between the two renames leaves no file under the name. This is safe: the next start
// then reads the collection from the snapshot, as it does whenever a vacuum has run since the snapshot.
func (d *directory) replace(old, by *file) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	name := old.name
	if d.pins > 0 {
		aside := fmt.Sprintf("%s%d", oldFilePrefix, old.header.id)
		if err := os.Rename(filepath.Join(d.path, name), filepath.Join(d.path, aside)); err != nil {
			return err
		}
		old.name = aside
		d.unused = append(d.unused, aside)
	}
	if err := os.Rename(filepath.Join(d.path, by.name), filepath.Join(d.path, name)); err != nil {
		return err
	}
	by.name = name
	return nil
}
