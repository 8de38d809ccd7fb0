package disk

import (
	"bytes"
	"syscall"
	"time"
)

// faults is the set of injected faults.
type faults struct {
	slow    time.Duration // latency of each sync
	fail    int           // number of upcoming syncs that fail
	free    int64         // free space in bytes
	limited bool          // whether free is enforced

	stall *stall // the current stall, or nil
}

// stall blocks syncs until ended is closed.
type stall struct {
	ended chan struct{}
	// awaited is the data whose write begins the stall. It is nil once the stall has begun.
	awaited []byte
	// drop makes the blocked syncs return without effect. It is valid once ended is closed.
	drop bool
}

// Stall blocks every sync until the returned function is called. If that function's argument drop is true,
// the blocked syncs have no effect, as if their process had been killed just before the system call.
func (d *Disk) Stall() (end func(drop bool)) { return d.StallAfter(nil) }

// StallAfter is like Stall, but lets syncs pass until a write contains the given data.
func (d *Disk) StallAfter(data []byte) (end func(drop bool)) {
	s := &stall{ended: make(chan struct{}), awaited: data}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.faults.stall = s
	return func(drop bool) {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.faults.stall, s.drop = nil, drop
		close(s.ended)
	}
}

// noteWrite begins the stall that waits for the written data. The caller holds Disk.mu.
func (f *faults) noteWrite(data []byte) {
	if s := f.stall; s != nil && bytes.Contains(data, s.awaited) {
		s.awaited = nil
	}
}

// SlowSync sets the latency of each subsequent sync. Syncs that are already delayed return
// immediately.
func (d *Disk) SlowSync(each time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.faults.slow = each
	close(d.wake)
	d.wake = make(chan struct{})
}

// FailSync makes the next n syncs fail with EIO.
func (d *Disk) FailSync(n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.faults.fail = n
}

// Limit sets the free space in bytes. Removing files increases it.
func (d *Disk) Limit(free int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.faults.free, d.faults.limited, d.journal.freed = free, true, 0
}

// Unlimit removes the limit, leaving the free space of the backing file system.
func (d *Disk) Unlimit() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.faults.limited = false
}

// allocate reserves up to n bytes of free space and returns how many it reserved. A negative n
// releases space.
func (d *Disk) allocate(n int64) (int64, error) {
	f := &d.faults
	if !f.limited {
		return n, nil
	}
	var err error
	if n > f.free+d.journal.freed {
		err = d.journal.commit(all) // like a real file system, reclaim the space of unlinked files
	}
	f.free += d.journal.freed
	d.journal.freed = 0
	n = min(n, f.free)
	f.free -= n
	return n, err
}

// sync implements fsync with the injected faults. It runs the callback commit if the sync succeeds, and the
// callback fail otherwise.
func (d *Disk) sync(path string, commit, fail func() error) syscall.Errno {
	d.mu.Lock()
	if s := d.faults.stall; s != nil && s.awaited == nil {
		d.mu.Unlock()
		if <-s.ended; s.drop {
			return 0
		}
		d.mu.Lock()
	}
	d.announce("sync", path)
	if d.faults.fail > 0 {
		defer d.mu.Unlock()
		d.faults.fail--
		_ = fail() // the result is EIO either way
		return syscall.EIO
	}
	// Make the data durable before the delay rather than after it, so that data written during a slow sync
	// stays unsynced.
	err, slow, wake := commit(), d.faults.slow, d.wake
	d.mu.Unlock()
	if slow > 0 {
		select {
		case <-time.After(slow):
		case <-wake:
		}
	}
	return errno(err)
}
