package host

import (
	"errors"
	"fmt"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// Thresholds of free disk space.
const (
	// DiskWarning is the free space below which operators are warned.
	DiskWarning = 2 * DiskReserve
	// cleanupThreshold is the free space below which a node starts to remove files. It is above
	// DiskReserve, so that writes need not be refused if something can be removed.
	cleanupThreshold = DiskReserve + DiskReserve/2
	// DiskReserve is the free space below which writes that make the store larger are refused.
	DiskReserve = 256 << 20
	// trimReserve is the free space below which writes that make the store larger are refused immediately.
	// Between trimReserve and DiskReserve they are still accepted for trimTime, so that a cleanup can free
	// space first.
	trimReserve = 192 << 20
	trimTime    = 2 * time.Second
	// deleteReserve is the free space below which deletes are refused too. The space between deleteReserve and
	// DiskReserve is kept for writes that free space, and for the background work that they cause.
	deleteReserve = 96 << 20
	// HardReserve is the free space below which a follower accepts no more entries. It still serves reads,
	// and catches up once there is space again.
	HardReserve = 64 << 20
	// compactionReserve is the free space that must remain after writing a file that replaces a larger
	// file. It is enough for the next log segment, which is preallocated.
	compactionReserve = 32 << 20
)

// Disk measures the free space for the data directory.
type Disk struct {
	dir         string // empty for an in-memory node, whose disk is never full
	probe       func(dir string) (free, total uint64, err error)
	free, total atomic.Uint64
	err         atomic.Pointer[error] // the error of the last probe, or nil
	lastAbove   atomic.Int64          // the last time that at least DiskReserve bytes were free, in Unix nanoseconds
}

// NewDisk returns the disk of the data directory dir, not yet measured. If freeSpace is not
// nil, it replaces the free space that the file system reports.
func NewDisk(dir string, freeSpace func(dir string) (uint64, error)) *Disk {
	d := &Disk{dir: dir, probe: space}
	if freeSpace != nil {
		d.probe = func(dir string) (free, total uint64, err error) {
			if _, total, err = space(dir); err == nil {
				free, err = freeSpace(dir)
			}
			return free, total, err
		}
	}
	return d
}

// Measure probes the disk. If that fails, the disk counts as full.
func (d *Disk) Measure() {
	if d.dir == "" {
		return
	}
	free, total, err := d.probe(d.dir)
	if err != nil {
		d.free.Store(0)
		d.err.Store(&err)
		return
	}
	d.free.Store(free)
	d.total.Store(total)
	d.err.Store(nil)
	if free >= DiskReserve {
		d.lastAbove.Store(time.Now().UnixNano())
	}
}

// Refresh calls Measure only if free space is getting low, so it is cheap enough to call often.
func (d *Disk) Refresh() {
	if d.Below(2 * DiskWarning) {
		d.Measure()
	}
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

// Below reports whether less than reserve was free at the last measurement.
func (d *Disk) Below(reserve uint64) bool { return d.dir != "" && d.free.Load() < reserve }

// Low reports whether writes that make the store larger must be refused.
func (d *Disk) Low() bool {
	return d.Below(trimReserve) || d.Below(DiskReserve) && time.Since(time.Unix(0, d.lastAbove.Load())) > trimTime
}

// Check reports the free space, with a warning if it is low.
func (d *Disk) Check() Check {
	if d.dir == "" {
		return Check{Name: "disk", Detail: "memory only"}
	}
	free := d.free.Load()
	c := Check{Name: "disk", Detail: fmt.Sprintf("%d MiB free", free>>20)}
	switch err := d.err.Load(); {
	case err != nil:
		c.Err = *err
	case free < DiskReserve:
		c.Warning = fmt.Sprintf("%d MiB free, below the reserve of %d MiB: "+
			"only writes that free space are accepted; delete data or use a larger disk",
			free>>20, DiskReserve>>20)
	case free < DiskWarning:
		c.Warning = fmt.Sprintf("%d MiB free: below %d MiB, writes that make the store larger are refused",
			free>>20, DiskReserve>>20)
	}
	return c
}

// NeedsCleanup reports whether the node should remove the files that it can do without.
func (d *Disk) NeedsCleanup() bool { return d.Below(cleanupThreshold) }

// RefusesDeletes reports whether even writes that free space must be refused.
func (d *Disk) RefusesDeletes() bool { return d.Below(deleteReserve) }

// Full reports whether the free space is below HardReserve, so that the node must not append log entries even as
// a follower.
func (d *Disk) Full() bool { return d.Below(HardReserve) }

// Free returns the free bytes at the last measurement, or 0 if they are unknown.
func (d *Disk) Free() uint64 { return d.free.Load() }

// Total returns the size of the disk in bytes; 0 if unknown.
func (d *Disk) Total() uint64 { return d.total.Load() }

// Reserve returns DiskReserve, or 0 for a node in memory.
func (d *Disk) Reserve() uint64 {
	if d.dir == "" {
		return 0
	}
	return DiskReserve
}

// CheckSpace returns an error if a file of the given size does not fit without using the reserve. If frees
// is true, the file replaces a larger file and may use most of the reserve.
func (d *Disk) CheckSpace(bytes int64, frees bool) error {
	reserve := uint64(DiskReserve)
	if frees {
		reserve = compactionReserve
	}
	free, err := d.FreeSpace(d.dir)
	if err != nil {
		return fault.New(fault.InsufficientStorage, "cannot read the free space of the disk: %v", err)
	}
	if free < reserve+uint64(bytes) {
		return fault.New(fault.InsufficientStorage,
			"the disk has %d MiB free, %d MiB are needed and %d MiB are kept in reserve: "+
				"delete data or use a larger disk",
			free>>20, bytes>>20, reserve>>20)
	}
	return nil
}

// ExplainFull adds an explanation to err if the cause is a full disk.
func (d *Disk) ExplainFull(err error) error {
	if !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) {
		return err
	}
	free, _ := d.FreeSpace(d.dir)
	return fmt.Errorf("the disk of the data directory %s is full, %d MiB are free: "+
		"remove other files or use a larger disk, then start the node again; no confirmed write is lost: %w",
		d.dir, free>>20, err)
}
