// Package space keeps the account of a node's disk.
//
// The free space that the file system reports overstates what a node may use, because the node still has to write
// the data that it has accepted to a snapshot. An Account subtracts this debt, and the unwritten rest of large files,
// from the free space. The remainder is the available space, on which admission, warnings, snapshots and cleanups
// base their decisions.
//
//	space.go     measuring, and claims for large files
//	shortage.go  waiting for a cleanup, and when writes are refused
//	rewrite.go   which files a snapshot compacts if it cannot rewrite them all
//	volume.go    the levels of a separate disk for the SQL database
package space

import (
	"errors"
	"io"
	"math"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// Reserve is the space that must remain available after writes that make the store larger. The other levels are
// fractions or multiples of it.
const Reserve = 256 << 20

const (
	// Warning is the available space below which operators are warned.
	Warning = 2 * Reserve
	// Cleanup is the available space below which a node removes what it can do without.
	Cleanup = Reserve + Reserve/2
	// ForDeletes is the free space below which even writes that free space are refused.
	ForDeletes = 96 << 20
	// ForEntries is the space below which a follower accepts no more entries.
	ForEntries = 64 << 20
	// Floor is the free space that must remain after any large file is written, so that the logs can go on.
	Floor = 32 << 20

	// near is the available space below which a measurement can be outdated within a second.
	near = 4 * Reserve
	// Unlimited is the space of a nil Account. Sizes can be added to it without an overflow.
	Unlimited = math.MaxInt64 / 4
)

// Account is the account of one disk. It is safe for concurrent use. A nil Account has unlimited space.
type Account struct {
	probe func() (free uint64)
	debt  atomic.Pointer[func() int64]

	claimed   atomic.Int64 // the size of all Claims
	unwritten atomic.Int64 // the part of claimed that is not spent yet
	readers   atomic.Int64 // the number of snapshots that are being read

	free, available atomic.Int64 // the results of the last measurement

	mu       sync.Mutex // serializes measurements, and guards shortage
	shortage shortage
}

// New returns an Account that has no space until it is measured. probe returns the free bytes of the file system.
func New(probe func() (free uint64)) *Account { return &Account{probe: probe} }

// SetDebt sets the function that returns how many bytes the node must still write for the data that it has accepted.
// The function must neither block nor use the Account.
func (a *Account) SetDebt(debt func() int64) {
	if a != nil {
		a.debt.Store(&debt)
	}
}

// Measure updates the free and the available space.
func (a *Account) Measure() {
	if a == nil {
		return
	}
	// The debt is read first, so that bytes which are being written count twice rather than not at all.
	var owed int64
	if debt := a.debt.Load(); debt != nil {
		owed = (*debt)()
	}
	owed += a.unwritten.Load()
	free := int64(min(a.probe(), Unlimited))
	a.mu.Lock()
	defer a.mu.Unlock()
	a.free.Store(free)
	a.available.Store(free - owed)
	a.shortage.observe(free - owed)
}

// Near reports whether so little space is available that a measurement can be outdated within a second.
func (a *Account) Near() bool { return a.Available() < near }

// Refresh calls Measure if Near is true, so it is cheap enough to call for every log entry.
func (a *Account) Refresh() {
	if a.Near() {
		a.Measure()
	}
}

// Free returns the free bytes at the last measurement.
func (a *Account) Free() int64 {
	if a == nil {
		return Unlimited
	}
	return a.free.Load()
}

// Available returns Free minus Owed. It can be negative.
func (a *Account) Available() int64 {
	if a == nil {
		return Unlimited
	}
	return a.available.Load()
}

// Owed returns how many bytes the node still had to write at the last measurement.
func (a *Account) Owed() int64 { return max(a.Free()-a.Available(), 0) }

// Check measures the disk, and returns an error unless the given bytes fit beside the debt and the Reserve. If frees
// is true, writing the bytes pays the debt or lets larger files be removed, so only the Floor must remain.
func (a *Account) Check(bytes int64, frees bool) error {
	a.Measure()
	kept := Reserve + a.Owed()
	if frees {
		kept = Floor
	}
	if free := a.Free(); free < kept+bytes {
		return fault.New(fault.InsufficientStorage,
			"the disk has %d MiB free, %d MiB are needed and %d MiB are kept in reserve: "+
				"delete data or use a larger disk",
			free>>20, bytes>>20, kept>>20)
	}
	return nil
}

// Lacking reports whether err was caused by a lack of disk space.
func Lacking(err error) bool {
	return fault.Is(err, fault.InsufficientStorage) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// A Claim sets space aside for files that are being written, so that other writes cannot keep them from being
// finished. It is used by one goroutine.
type Claim struct {
	account    *Account
	size, left int64
}

// Claim sets the given bytes aside for files that pay the debt or replace larger files. It fails if they do not fit.
// The Claim must be released.
func (a *Account) Claim(bytes int64) (*Claim, error) {
	if err := a.Check(bytes, true); err != nil {
		return nil, err
	}
	if a != nil {
		a.unwritten.Add(bytes)
		a.claimed.Add(bytes)
	}
	return &Claim{account: a, size: bytes, left: bytes}, nil
}

// Spend must be called before each few megabytes are written. They may exceed the claim. Spend fails if they do not
// fit, as when another program has filled the disk.
func (c *Claim) Spend(bytes int64) error {
	c.reduce(min(bytes, c.left))
	return c.account.Check(bytes, true)
}

// Writer returns a writer that calls Spend before it writes to w.
func (c *Claim) Writer(w io.Writer) io.Writer { return &spender{claim: c, w: w} }

// spendStep is how many bytes a spender writes between two measurements.
const spendStep = 2 << 20

type spender struct {
	claim *Claim
	w     io.Writer
	paid  int64 // the bytes that were spent and are not written yet
}

func (s *spender) Write(b []byte) (int, error) {
	if missing := int64(len(b)) - s.paid; missing > 0 {
		step := max(missing, spendStep)
		if err := s.claim.Spend(step); err != nil {
			return 0, err
		}
		s.paid += step
	}
	s.paid -= int64(len(b))
	return s.w.Write(b)
}

// Release gives up the rest of the claim. It must be called once.
func (c *Claim) Release() {
	c.reduce(c.left)
	if c.account != nil {
		c.account.claimed.Add(-c.size)
	}
}

func (c *Claim) reduce(bytes int64) {
	c.left -= bytes
	if c.account != nil {
		c.account.unwritten.Add(-bytes)
	}
}

// Claimed returns the total size of the unreleased Claims, including the bytes that are already written.
func (a *Account) Claimed() int64 {
	if a == nil {
		return 0
	}
	return a.claimed.Load()
}

// BeginRead records that a snapshot is being read until end is called. Replacing its files frees no space meanwhile.
func (a *Account) BeginRead() (end func()) {
	if a == nil {
		return func() {}
	}
	a.readers.Add(1)
	return func() { a.readers.Add(-1) }
}

// Busy reports whether running work holds space that it will give back: a Claim, or the read of a snapshot.
func (a *Account) Busy() bool { return a != nil && (a.claimed.Load() > 0 || a.readers.Load() > 0) }
