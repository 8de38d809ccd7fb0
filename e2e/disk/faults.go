package disk

import (
	"syscall"
	"time"
)

// faults is what is wrong with the disk.
type faults struct {
	slow time.Duration // that each sync takes
	fail int           // how many syncs are yet to fail
	room int64         // bytes that can still be written
	full bool          // room counts

	stall *stall // nil = syncs go on
}

// stall holds syncs back until ended is closed.
type stall struct {
	ended chan struct{}
	drop  bool // read after ended
}

// Stall holds every sync back until end is called. With drop, those that wait then have no
// effect, as if their process had been killed just before it asked for them.
func (d *Disk) Stall() (end func(drop bool)) {
	s := &stall{ended: make(chan struct{})}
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

// SlowSync has each sync take so long from now on. Those that wait already end.
func (d *Disk) SlowSync(each time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.faults.slow = each
	close(d.calm)
	d.calm = make(chan struct{})
}

// FailSync has the next n syncs fail.
func (d *Disk) FailSync(n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.faults.fail = n
}

// Limit leaves so many bytes of room. Removing files makes more.
func (d *Disk) Limit(room int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.faults.room, d.faults.full, d.journal.freed = room, true, 0
}

// Unlimit leaves as much room as there really is.
func (d *Disk) Unlimit() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.faults.full = false
}

// take takes room for n more bytes and returns for how many there is. A negative
// n gives it back.
func (d *Disk) take(n int64) (int64, error) {
	f := &d.faults
	if !f.full {
		return n, nil
	}
	var err error
	if n > f.room+d.journal.freed {
		err = d.journal.settle(all) // file systems do that for what was removed
	}
	f.room += d.journal.freed
	d.journal.freed = 0
	n = min(n, f.room)
	f.room -= n
	return n, err
}

// sync is fsync: settle is called when the disk does what it should.
func (d *Disk) sync(settle, fail func() error) syscall.Errno {
	d.mu.Lock()
	if s := d.faults.stall; s != nil {
		d.mu.Unlock()
		if <-s.ended; s.drop {
			return 0
		}
		d.mu.Lock()
	}
	if d.faults.fail > 0 {
		defer d.mu.Unlock()
		d.faults.fail--
		_ = fail() // it has failed anyway
		return syscall.EIO
	}
	// What is written while a slow sync waits is not part of it.
	err, slow, calm := settle(), d.faults.slow, d.calm
	d.mu.Unlock()
	if slow > 0 {
		select {
		case <-time.After(slow):
		case <-calm:
		}
	}
	return errno(err)
}
