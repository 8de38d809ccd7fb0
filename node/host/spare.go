package host

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kissvdb/kissvdb/internal/space"
)

// A node must write a few small files to start. While there is enough free space, it
// therefore reserves some in spareFile, and deletes that file when it starts on a disk
// that other programs have filled.
const (
	spareFile  = "SPARE"
	spareBytes = 16 << 20
)

// ReleaseSpare deletes the spare file if the disk is full.
func (d *Disk) ReleaseSpare() error {
	if d.Free() >= spareBytes {
		return nil
	}
	if err := os.Remove(filepath.Join(d.dir, spareFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	d.Measure()
	return nil
}

// CreateSpare creates the spare file if it is missing and there is enough free space.
func (d *Disk) CreateSpare() error {
	if d.dir == "" || d.Available() < space.Cleanup+spareBytes {
		return nil
	}
	f, err := os.OpenFile(filepath.Join(d.dir, spareFile), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(allocate(f, spareBytes), f.Close())
}
