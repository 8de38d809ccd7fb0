package sqlite

import (
	"errors"
	"os"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

const (
	// checkedBytes is how much a lane reads or writes between two checks.
	checkedBytes = 8 << 20
	// logRoom is left by a statement that may use the reserve of the disk, so that the log can still end it.
	logRoom = 80 << 20
)

// A diskGuard interrupts the step of a lane at an access to a file: before it fills the disk, or when the lane has
// been closed. A budget cannot do that, because one instruction may sort or drop gigabytes.
type diskGuard struct {
	w        *writer
	approved bool  // the log has completed the lane, so it may use the reserve of the disk
	step     *Step // the step that is running

	read, written int          // bytes since the last check
	walBytes      int64        // the size of the WAL at the first check, which covers all commits; 0 = unknown
	refused       *fault.Error // set once the disk has had no room
}

// allows is called before each access to a file.
func (g *diskGuard) allows(bytes int, write bool) bool {
	count := &g.read
	if write {
		count = &g.written
	}
	if *count += bytes; *count < checkedBytes {
		return true
	}
	*count = 0
	if write && g.refused == nil {
		g.refused = g.checkSpace()
	}
	return g.refused == nil && g.w.ctx.Err() == nil
}

// checkSpace requires room for the next writes, and for the checkpoint that will enlarge the database file.
func (g *diskGuard) checkSpace() *fault.Error {
	w := g.w
	if w.location.checkSpace == nil || w.location.path == "" {
		return nil
	}
	if g.walBytes == 0 {
		g.walBytes = sizeOnDisk(w.location.path + "-wal")
	}
	needed := checkedBytes + max(w.c.host.usedPages()*pageSize-sizeOnDisk(w.location.path), w.filledHoles())
	usesReserve := g.approved || record.FreesSpace(g.step.Exec)
	if usesReserve {
		needed += logRoom
	}
	if f, refused := errors.AsType[*fault.Error](w.location.checkSpace(needed, usesReserve)); refused {
		return fault.New(fault.InsufficientStorage, "the statement does not fit: %s", f.Message)
	}
	return nil
}

// shrinkWAL returns the space that the lane has taken in the WAL. The writer must have rolled the lane back. It holds
// the write lock, and readers use only committed frames.
func (g *diskGuard) shrinkWAL() error {
	wal := g.w.location.path + "-wal"
	if g.walBytes == 0 || sizeOnDisk(wal) <= g.walBytes {
		return nil
	}
	return os.Truncate(wal, g.walBytes)
}

// sizeOnDisk returns the size of a file, or 0 if that is unknown.
func sizeOnDisk(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}

// guarded runs a step under the guard. If the disk has no room, it rolls the transaction back at once, and the
// outcome has an Excess.
func (s *session) guarded(step *Step, run func() (Outcome, error)) (Outcome, error) {
	if step.Format < record.FormatScheduled || s.ended {
		return run()
	}
	number := s.steps
	s.guard.step, s.w.guard = step, &s.guard
	o, err := run()
	s.w.guard = nil
	if s.guard.refused == nil || s.w.c.host.ioErr != nil {
		return o, err
	}
	res := record.Result{Kind: record.KindSQLExec, Fault: s.guard.refused}
	s.ended, s.excess = true, &Excess{Step: number, Op: step.Op, Result: res}
	o = Outcome{Result: res.Append(nil), Ended: true, Excess: s.excess}
	return o, s.discard()
}

// discard rolls the transaction back, and returns its space.
func (s *session) discard() error {
	if err := s.w.discard(); err != nil {
		return err
	}
	return s.guard.shrinkWAL()
}

// LacksRoom reports whether the limit is the free space of this node's disk. e may be nil.
func (e *Excess) LacksRoom() bool {
	return e != nil && e.Result.Fault.Code == fault.InsufficientStorage
}
