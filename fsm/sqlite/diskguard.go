package sqlite

import (
	"errors"
	"os"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
	"github.com/kissvdb/kissvdb/internal/durable"
	"github.com/kissvdb/kissvdb/internal/fault"
)

const (
	// checkedBytes is the number of bytes that background SQL may read or write between two checks by its
	// diskGuard.
	checkedBytes = 8 << 20
	// logRoom is the disk space that a statement must always leave free, even if it is allowed to use the
	// node's reserve of disk space. The Raft log needs this room for the record that commits or aborts the
	// statement.
	logRoom = 80 << 20
	// roomPatience is how long a statement waits for the node to free disk space.
	roomPatience = 20 * time.Second
	// A WAL of ordinary size is worth running a transaction again only if it has more than minDrainedBytes, and more
	// than the bytes that the transaction has written divided by maxDrainCost.
	minDrainedBytes = 32 << 20
	maxDrainCost    = 16
)

// A diskGuard watches the file accesses of SQL that runs in the background (see Lane). It interrupts the
// running statement before it fills the disk, or when the Lane is closed. Checking between VM instructions
// would not be enough, because a single instruction can sort or drop gigabytes.
type diskGuard struct {
	w    *writer
	lane *Lane
	step *Step // the step that is running

	read, written int   // bytes since the last check
	total         int64 // the bytes written up to the last check
	// walBytes is the size of the WAL at the first check, or 0 before that check. All committed frames lie
	// within this size.
	walBytes int64
	refused  *fault.Error // set once a check has found too little disk space
	// spilledPages is how much the tables had grown in this transaction when the cache was last written to the WAL.
	spilledPages int64
	// startedOver is true if the Lane has already rolled its transaction back once to empty the WAL.
	startedOver bool

	unmeasured int  // the bytes written since the last call of checkVolume
	volumeFull bool // true if checkVolume has set refused
}

// allows is called before each read or write of a file, and reports whether the access may proceed.
func (g *diskGuard) allows(bytes int, write bool) bool {
	if write && !g.allowsOnVolume(bytes) {
		return false
	}
	count := &g.read
	if write {
		count = &g.written
	}
	if *count += bytes; *count < checkedBytes {
		return true
	}
	*count = 0
	if write && g.refused == nil {
		g.total += checkedBytes
		g.refused = g.checkSpace()
	}
	return g.refused == nil && g.w.ctx.Err() == nil
}

// hasUnseenGrowth reports whether the tables have grown so much within the page cache that a check is due. The cache must
// then be written while the guard can still refuse the step, however quick the step was.
func (g *diskGuard) hasUnseenGrowth() bool {
	return (g.w.growth.pages()-g.spilledPages)*pageSize >= checkedBytes
}

// checkSpace returns a refusal unless the disk has room for the next writes, and for the checkpoint that
// will enlarge the database file.
func (g *diskGuard) checkSpace() *fault.Error {
	w := g.w
	if w.usage.Space == nil || w.location.Path == "" {
		return nil
	}
	g.noteWAL()
	w.trimWAL()
	needed := checkedBytes + w.checkpointBytes()
	if f, refused := errors.AsType[*fault.Error](g.findRoom(needed)); refused {
		return fault.New(fault.InsufficientStorage, "the statement does not fit: %s", f.Message)
	}
	return nil
}

// noteWAL sets g.walBytes at the first check.
func (g *diskGuard) noteWAL() {
	if g.walBytes == 0 {
		g.walBytes = g.w.usage.WALBytes()
	}
}

// checkpointBytes returns the disk space that a checkpoint adds to the database file if the transaction commits.
func (w *writer) checkpointBytes() int64 {
	return max(w.c.host.UsedPages()*pageSize-dbfile.SizeOnDisk(w.location.Path), w.filledHoles())
}

// findRoom returns an error unless the given bytes fit. A statement that frees space may use the node's reserve, and so
// may a statement whose commit is in the log. Other statements wait while the node frees space. The commit ends that
// wait, because the node can take no snapshot while apply waits for the Lane.
func (g *diskGuard) findRoom(bytes int64) error {
	disk, uncommitted := g.w.usage.Space, g.lane.queries
	if !g.lane.approved && !record.FreesSpace(g.step.Exec) {
		// The debt already includes the growth of the file for earlier commits.
		earlier := max(g.w.growth.usedAtStart*pageSize-dbfile.SizeOnDisk(g.w.location.Path), 0)
		own := max(bytes-earlier, checkedBytes)
		// An oversized WAL gives way before the cleaner is asked, and any other WAL only as a last resort.
		if err := disk.Check(own, false); err == nil || g.walBytes > busyWALBytes && g.shouldStartOver() {
			return err
		}
		g.lane.awaitsRoom.Store(true)
		err := disk.MakeRoom(uncommitted, own, roomPatience)
		if err == nil || uncommitted.Err() == nil {
			return err
		}
	}
	return disk.Check(bytes+logRoom, true)
}

// shouldStartOver reports whether a lack of space calls for Lane.startOver, because earlier transactions have left a
// long WAL. Once the commit is in the log, Store.rerunApproved empties the WAL instead.
func (g *diskGuard) shouldStartOver() bool {
	relievesDataDisk := g.w.usage.OnDataDisk(g.walBytes) > min(busyWALBytes, max(minDrainedBytes, g.total/maxDrainCost))
	relievesVolume := g.volumeFull && g.walBytes > 2*volumeStep
	return (relievesDataDisk || relievesVolume) && !g.startedOver && !g.lane.approved && g.lane.queries.Err() == nil
}

// shrinkWAL truncates the WAL to free the space of a background transaction, which must already have been
// rolled back.
func (g *diskGuard) shrinkWAL() error {
	if g.walBytes == 0 {
		return nil
	}
	return g.w.truncateWAL(g.walBytes)
}

// trimWAL frees the space that XFS has reserved after the end of the WAL.
func (w *writer) trimWAL() {
	if size := w.usage.WALBytes(); dbfile.AllocatedOnDisk(w.location.WAL()) > size+idleWALBytes {
		_ = w.truncateWAL(size) // After a failure, the space merely counts as used.
	}
}

// guarded calls run, which executes step, under the session's diskGuard. If the disk fills up, it rolls the
// transaction back at once and returns an Outcome with Excess set.
func (s *session) guarded(step *Step, run func() (Outcome, error)) (Outcome, error) {
	if !step.rules().scheduled || s.ended {
		return run()
	}
	number := s.steps
	s.guard.step, s.w.guard = step, &s.guard
	o, err := run()
	s.w.guard = nil
	if s.guard.refused == nil || s.w.c.host.IOErr != nil {
		return o, err
	}
	res := record.Result{Kind: record.KindSQLExec, Fault: s.guard.refused}
	s.ended, s.excess = true, &Excess{Step: number, Op: step.Op, Result: res}
	o = Outcome{Result: res.Append(nil), Ended: true, Excess: s.excess, fault: res.Fault}
	return o, s.discard()
}

// discard rolls the transaction back and frees its space in the WAL.
func (s *session) discard() error {
	if err := s.w.discard(); err != nil {
		return err
	}
	return s.guard.shrinkWAL()
}

// LacksRoom reports whether the step has failed because this node's disk is full. e may be nil.
func (e *Excess) LacksRoom() bool {
	return e != nil && e.Result.Fault.Code == fault.InsufficientStorage
}

// filledHoles estimates how many bytes the current transaction will write to holes in the database file,
// which have no disk space allocated yet. A file on a compressing file system appears to have more holes
// than it does, so the estimate is capped at the number of bytes that the transaction has added.
func (w *writer) filledHoles() int64 {
	info, err := os.Stat(w.location.Path)
	if err != nil {
		return 0
	}
	allocated, _ := durable.Allocated(info)
	used := w.c.host.UsedPages()
	return max(min(used*pageSize-allocated, (used-w.growth.usedAtStart)*pageSize), 0)
}
