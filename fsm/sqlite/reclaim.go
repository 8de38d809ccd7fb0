package sqlite

import (
	"context"
	"errors"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
	"github.com/kissvdb/kissvdb/fsm/sqlite/readergap"
	"github.com/kissvdb/kissvdb/internal/task"
)

const (
	// minFreePages is the smallest number of free pages that is worth returning to the file system.
	minFreePages = 256
	// vacuumPatience is the number of calls for which Reclaim postpones a vacuum, so that new rows can
	// reuse the free pages. It does not apply when the disk is nearly full.
	vacuumPatience = 5

	// A Reclaimer works in steps. Each step holds the writing connection for about stepTime, and is
	// followed by a pause of the same length. It removes at most stepPages from the database, in batches of
	// batchPages, and at most stepWALBytes from the WAL.
	stepTime     = 5 * time.Millisecond
	stepPages    = 2048
	batchPages   = 16
	stepWALBytes = 16 << 20
	// roundSteps is the maximum number of steps between two checkpoints.
	roundSteps = 16

	// The WAL file is truncated to busyWALBytes while there are writes and the disk has room, and to
	// idleWALBytes otherwise.
	busyWALBytes = 2 * dbfile.RestartPages * pageSize
	idleWALBytes = 1 << 20
)

// A chore is a local maintenance task that needs the writing connection between two entries. It changes no
// data.
type chore struct {
	run  func(*writer) error
	done chan error // receives the result of run; capacity 1
}

// RunChore runs the Reclaimer's pending task, if there is one, and restarts the WAL if its readers have left a gap for
// that. It does nothing unless the writing connection is free. It must be called between entries. An error is fatal.
func (s *Store) RunChore() error {
	if !s.writerIsFree() {
		return nil
	}
	if c := s.chore.Swap(nil); c != nil {
		var result error
		err := s.w.maintain(func(w *writer) error {
			result = recovering(func() error { return c.run(w) })
			return result
		})
		c.done <- result
		if err != nil {
			return s.fatal(err)
		}
	}
	if err := s.w.maintain(s.WAL.useGap); err != nil {
		return s.fatal(err)
	}
	return s.relieveVolume()
}

// maintain runs a task that changes no data, unless w is nil. The transaction of w must be empty. If the disk or the
// engine's memory is full, maintain replaces the connection and gives the task up. An error is fatal.
func (w *writer) maintain(run func(*writer) error) error {
	if w == nil {
		return nil
	}
	err := recovering(func() error { return run(w) })
	if err == nil {
		return nil
	}
	if full, _ := w.c.explain(err); full || isEnginePanic(err) {
		return w.reconnect()
	}
	return err
}

// Reclaimer returns unused space in the database and its WAL to the file system. Nodes need not coordinate
// this, because the results of SQL statements do not depend on the page layout. A Reclaimer is used by one
// goroutine, and a store has at most one.
type Reclaimer struct {
	s     *Store
	offer func()

	entry   uint64 // the index of the latest entry with SQL, as of the last call of Reclaim
	waited  int    // the number of consecutive calls of Reclaim that have found free pages
	punched int64  // the estimated number of free pages that are already holes in the file
	size    int64  // the size of the used pages if the file can shrink, and otherwise 0
}

// NewReclaimer returns a Reclaimer for s, which must not be an in-memory store. Whenever the Reclaimer
// needs the writing connection, it invokes the callback offer, which must then call RunChore between two
// entries.
func (s *Store) NewReclaimer(offer func()) *Reclaimer { return &Reclaimer{s: s, offer: offer} }

// withWriter runs fn on the writing connection between two entries, and waits for the result. fn is not
// called if there is no database.
func (r *Reclaimer) withWriter(ctx context.Context, fn func(*writer) error) error {
	c := &chore{run: fn, done: make(chan error, 1)}
	r.s.chore.Store(c)
	r.offer()
	select {
	case err := <-c.done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// reclaimPlan describes the work for one call of Reclaim.
type reclaimPlan struct {
	due      bool  // true if the database or the WAL should shrink
	short    bool  // true if the disk is nearly full
	vacuum   bool  // true if an incremental vacuum should run
	punch    int64 // the number of free pages to punch out of a file that cannot shrink
	walBytes int64 // the size to which the WAL file is truncated
	walPages int   // the WAL length at which the vacuum pauses until the WAL restarts
}

// Reclaim frees the disk space that no reader still needs. It should be called about once a second. The
// parameter short is true if the disk is nearly full. Reclaim blocks while SQL is running on the writing
// connection in the background. The Reclaimer must not be used after ctx is done.
func (r *Reclaimer) Reclaim(ctx context.Context, short bool) error {
	short = short || r.s.Usage.VolumeIsTight(0)
	var p reclaimPlan
	err := r.withWriter(ctx, func(w *writer) (err error) {
		p, err = r.survey(w, short)
		return err
	})
	if err == nil && p.punch > 0 {
		err = r.punch(ctx, p.punch)
	}
	for more := err == nil && p.due; more && err == nil; {
		more, err = r.round(ctx, &p)
	}
	if errors.Is(err, sqlite3.BUSY) { // Another program is running a checkpoint.
		return nil
	}
	return err
}

func (r *Reclaimer) survey(w *writer, short bool) (reclaimPlan, error) {
	p := reclaimPlan{short: short, walBytes: busyWALBytes, walPages: dbfile.RestartPages}
	if short || r.entry == r.s.at.entry {
		p.walBytes = idleWALBytes
	}
	if short {
		p.walPages = checkpointPages
	}
	free, err := w.c.pragmaNumber("freelist_count")
	if r.waited++; free < minFreePages {
		r.waited = 0
	}
	used := w.c.host.UsedPages()
	r.entry, r.punched, r.size = r.s.at.entry, min(r.punched, free), 0
	if w.shrinks() {
		r.size = used * pageSize
		p.vacuum = r.waited > vacuumPatience || short && r.waited > 0
	} else if short && free-r.punched >= minFreePages {
		p.punch = free
	}
	p.due = p.vacuum || w.usage.WALBytes() > p.walBytes ||
		dbfile.SizeOnDisk(w.location.Path) >= (used+free+minFreePages)*pageSize
	return p, err
}

// punch releases the disk space of the free pages by punching holes in the database file. It does nothing if
// a reader may still need the content of those pages.
func (r *Reclaimer) punch(ctx context.Context, pages int64) error {
	k := r.s.WAL
	return k.request(ctx, func(int) error {
		r.punched = pages
		return dbfile.PunchFreePages(k.location.Path)
	})
}

// round runs a checkpoint, which also truncates the database file, followed by up to roundSteps steps. It
// reports whether any step has made progress.
func (r *Reclaimer) round(ctx context.Context, p *reclaimPlan) (progress bool, err error) {
	copied := -1
	err = r.s.WAL.request(ctx, func(pages int) error {
		copied = pages
		return nil
	})
	if err == nil && p.short && r.s.Usage.WALPages() >= int64(p.walPages) {
		err = r.makeGap(ctx)
		copied = max(copied, 0) // After a reader gap, the writer counts no pages until its next commit.
	}
	for n := 0; n < roundSteps && err == nil; n++ {
		var worked bool
		err = r.withWriter(ctx, func(w *writer) (err error) {
			worked, err = w.trimmer.reclaim(w, p, n == 0 && copied >= 0 && (w.pages == copied || w.pages == 0))
			r.s.countPages()
			return err
		})
		if err != nil || !worked {
			break
		}
		progress = true
		task.Sleep(ctx, stepTime)
	}
	return progress, err
}

// makeGap makes one attempt to restart the WAL, however short it is, and waits for the end of that attempt.
func (r *Reclaimer) makeGap(ctx context.Context) error {
	gaps := &r.s.Queries.gaps
	err := r.withWriter(ctx, func(w *writer) error {
		gaps.Request(true, w.pages > urgentPages)
		return nil
	})
	if err == nil && gaps.Await(ctx, func(s readergap.State) bool { return s.Attempt == nil || s.Clear }).Clear {
		err = r.withWriter(ctx, r.s.WAL.useGap)
	}
	return err
}

// SnapshotsAreOversized reports whether the file has shrunk so much that the snapshots should be replaced.
func (r *Reclaimer) SnapshotsAreOversized() bool {
	return r.size > 0 && r.waited == 0 && r.s.Usage.Copy.IsOversized(r.size)
}

// SnapshotsTrimmed records that only the latest snapshot is left.
func (r *Reclaimer) SnapshotsTrimmed() { r.s.Usage.Copy.SnapshotsTrimmed() }
