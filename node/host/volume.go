package host

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"

	"github.com/kissvdb/kissvdb/internal/space"
)

// FindSQLVolume finds out whether the SQL database at path is on another file system than the data directory. It must
// be called after the data directory is locked, and before d is used concurrently.
//
// That is the case if no hard link can connect the two, unless they are two mounts of the same space. A file system
// that reports no size, such as ramfs, does not count, because it would always seem full.
func (d *Disk) FindSQLVolume(path string) error {
	dir, link := filepath.Dir(path), path+".link"
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	_ = os.Remove(link) // The link exists only after a crash.
	err := os.Link(filepath.Join(d.dir, lockFile), link)
	if err == nil {
		return os.Remove(link)
	}
	if errors.Is(err, syscall.EXDEV) && reportsSize(dir) && !sharesSpace(d.dir, dir) {
		d.sqlDir = dir
	}
	return nil
}

func reportsSize(dir string) bool {
	_, total, err := diskSpace(dir)
	return err == nil && total > 0
}

// sharesSpace reports whether two directories are on the same device, and have no project quotas of different sizes.
func sharesSpace(a, b string) bool {
	var statA, statB syscall.Stat_t
	_, totalA, errA := diskSpace(a)
	_, totalB, errB := diskSpace(b)
	err := errors.Join(errA, errB, syscall.Stat(a, &statA), syscall.Stat(b, &statB))
	return err == nil && statA.Dev == statB.Dev && totalA == totalB
}

// SQLVolume returns a function that measures the file system of the SQL database, or nil if that is the file system of
// the data directory. If a measurement fails, the volume counts as full.
func (d *Disk) SQLVolume() func() space.Volume {
	if d.sqlDir == "" {
		return nil
	}
	return func() space.Volume {
		free, total, _ := d.probe(d.sqlDir)
		return space.Volume{Free: int64(free), Total: int64(total)}
	}
}

// SQLCopyDir returns the directory for the copy of an SQL database that is on another file system, or "" for an
// in-memory node. Version 0.6 takes this directory for an unfinished snapshot, and so frees its space after a rollback.
func (d *Disk) SQLCopyDir() string {
	if d.dir == "" {
		return ""
	}
	return filepath.Join(d.dir, "raft", "snapshots", "sqlcopy.tmp")
}
