package host

import (
	"errors"
	"fmt"
	"sync/atomic"
	"syscall"

	"github.com/kissvdb/kissvdb/internal/space"
)

// Disk is the disk of the data directory.
type Disk struct {
	*space.Account // nil for an in-memory node, whose disk is never full

	dir    string
	sqlDir string // the directory of the SQL database if it is on another file system, and otherwise ""
	probe  func(dir string) (free, total uint64, err error)
	total  atomic.Uint64
	err    atomic.Pointer[error] // the error of the last probe, or nil
}

// NewDisk returns the disk of the data directory dir, not yet measured. If freeSpace is not
// nil, it replaces the free space that the file system reports.
func NewDisk(dir string, freeSpace func(dir string) (uint64, error)) *Disk {
	d := &Disk{dir: dir, probe: diskSpace}
	if freeSpace != nil {
		d.probe = func(dir string) (free, total uint64, err error) {
			if _, total, err = diskSpace(dir); err == nil {
				free, err = freeSpace(dir)
			}
			return free, total, err
		}
	}
	if dir != "" {
		d.Account = space.New(d.probeFree)
	}
	return d
}

// probeFree returns the free space. If the probe fails, the disk counts as full.
func (d *Disk) probeFree() uint64 {
	free, total, err := d.probe(d.dir)
	if err != nil {
		d.err.Store(&err)
		return 0
	}
	d.total.Store(total)
	d.err.Store(nil)
	return free
}

// FreeSpace probes the free space for a subdirectory of the data directory.
func (d *Disk) FreeSpace(dir string) (uint64, error) {
	free, _, err := d.probe(dir)
	return free, err
}

const (
	diskShare    = 8 // DefaultShare is 1/diskShare of the disk.
	minDiskShare = 16 << 20
)

// DefaultShare returns the default size limit of the Raft log and of the event log.
func (d *Disk) DefaultShare() uint64 { return max(d.total.Load()/diskShare, minDiskShare) }

// Health reports the free space, with a warning if it is low.
func (d *Disk) Health() Check {
	if d.dir == "" {
		return Check{Name: "disk", Detail: "memory only"}
	}
	free, _, reserve := d.Usage()
	c := Check{Name: "disk", Detail: fmt.Sprintf("%d MiB free", free>>20)}
	switch err := d.err.Load(); {
	case err != nil:
		c.Err = *err
	case d.State() == space.Low:
		c.Warning = fmt.Sprintf("%d MiB free, below the reserve of %d MiB: "+
			"only writes that free space are accepted; delete data or use a larger disk",
			free>>20, reserve>>20)
	case d.Available() < space.Warning:
		c.Warning = fmt.Sprintf("%d MiB free: below %d MiB, writes that make the store larger are refused",
			free>>20, reserve>>20)
	}
	return c
}

// Full reports whether the node must not append log entries even as a follower.
func (d *Disk) Full() bool {
	d.Refresh()
	return d.Headroom() < 0
}

// Usage returns the free bytes and the size of the disk at the last measurement. reserve is the free space below which
// writes are refused, which includes what the node still has to write. All are 0 for an in-memory node.
func (d *Disk) Usage() (free, total, reserve uint64) {
	if d.dir == "" {
		return 0, 0, 0
	}
	return uint64(d.Free()), d.total.Load(), uint64(space.Reserve + d.Owed())
}

// ExplainFull adds an explanation to err if the cause is a full disk.
func (d *Disk) ExplainFull(err error) error {
	if !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) {
		return err
	}
	what := "the data directory " + d.dir
	free, _ := d.FreeSpace(d.dir)
	if measure := d.SQLVolume(); measure != nil {
		if forSQL := uint64(measure().Free); forSQL < free {
			what, free = "the SQL database in "+d.sqlDir, forSQL
		}
	}
	return fmt.Errorf("the disk of %s is full, %d MiB are free: "+
		"remove other files or use a larger disk; no confirmed write is lost: %w",
		what, free>>20, err)
}
