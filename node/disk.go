package node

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
	// diskWarning is where operators are warned.
	diskWarning = 2 * diskReserve
	// diskReserve is where writes that make the store larger are refused.
	diskReserve = 256 << 20
	// trimReserve is where these writes are refused at once. Between the two, they are
	// accepted for trimTime, so that a cleanup can free space first.
	trimReserve = 192 << 20
	trimTime    = 2 * time.Second
	// deleteReserve is where deletes are refused, too. The space between the two is for
	// writes that free space, and for the background work that they cause.
	deleteReserve = 96 << 20
	// hardReserve is where a follower accepts no more entries. It still serves reads,
	// and catches up once there is space again.
	hardReserve = 64 << 20
	// upkeepReserve must remain after writing a file that will free space. It is enough
	// for the next segment of the log, which is allocated at once.
	upkeepReserve = 32 << 20
)

// disk measures the free space for the data directory.
type disk struct {
	dir         string // empty = in memory: never full
	probe       func(dir string) (free, total uint64, err error)
	free, total atomic.Uint64
	err         atomic.Pointer[error] // why the last probe failed; nil = it did not
	lastAmple   atomic.Int64          // when there was more than diskReserve, in Unix ns
}

func newDisk(dir string, freeSpace func(dir string) (uint64, error)) *disk {
	d := &disk{dir: dir, probe: space}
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

// measure probes the disk. If that fails, the disk counts as full.
func (d *disk) measure() {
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
	if free >= diskReserve {
		d.lastAmple.Store(time.Now().UnixNano())
	}
}

// freeSpace returns the free space for a folder of the data directory.
func (d *disk) freeSpace(dir string) (uint64, error) {
	free, _, err := d.probe(dir)
	return free, err
}

// By default, the Raft log and the event log may each use this share of the disk.
const (
	diskShare    = 8
	minDiskShare = 16 << 20
)

func (d *disk) defaultShare() uint64 { return max(d.total.Load()/diskShare, minDiskShare) }

// below reports whether less than reserve was free at the last measurement.
func (d *disk) below(reserve uint64) bool { return d.dir != "" && d.free.Load() < reserve }

// low reports whether writes that make the store larger must be refused.
func (d *disk) low() bool {
	return d.below(trimReserve) || d.below(diskReserve) && time.Since(time.Unix(0, d.lastAmple.Load())) > trimTime
}

// check reports the free space, with a warning if it is low.
func (d *disk) check() Check {
	if d.dir == "" {
		return Check{Name: "disk", Detail: "memory only"}
	}
	free := d.free.Load()
	c := Check{Name: "disk", Detail: fmt.Sprintf("%d MiB free", free>>20)}
	switch err := d.err.Load(); {
	case err != nil:
		c.Err = *err
	case free < diskReserve:
		c.Warning = fmt.Sprintf("%d MiB free, below the reserve of %d MiB: only writes that free space are accepted; delete data or use a larger disk",
			free>>20, diskReserve>>20)
	case free < diskWarning:
		c.Warning = fmt.Sprintf("%d MiB free: below %d MiB, writes that make the store larger are refused", free>>20, diskReserve>>20)
	}
	return c
}

// full reports whether even a follower must not write.
func (d *disk) full() bool { return d.below(hardReserve) }

// checkSpace returns an error if a file of this size does not fit without using the
// reserve. frees says that the file replaces a larger one; it may then use most of it.
func (d *disk) checkSpace(bytes int64, frees bool) error {
	reserve := uint64(diskReserve)
	if frees {
		reserve = upkeepReserve
	}
	free, err := d.freeSpace(d.dir)
	if err != nil {
		return fault.New(fault.InsufficientStorage, "cannot read the free space of the disk: %v", err)
	}
	if free < reserve+uint64(bytes) {
		return fault.New(fault.InsufficientStorage, "the disk has %d MiB free, %d MiB are needed and %d MiB are kept in reserve: delete data or use a larger disk",
			free>>20, bytes>>20, reserve>>20)
	}
	return nil
}

// explainFull adds an explanation to err if the cause is a full disk.
func (d *disk) explainFull(err error) error {
	if !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) {
		return err
	}
	free, _ := d.freeSpace(d.dir)
	return fmt.Errorf("the disk of the data directory %s is full, %d MiB are free: remove other files or use a larger disk, then start the node again; no confirmed write is lost: %w",
		d.dir, free>>20, err)
}
