package sqlite

import (
	"fmt"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
)

// trimmer shrinks the database file and the WAL in short steps. Its methods borrow the writer between entries.
type trimmer struct {
	freeOrder dbfile.FreeOrder
}

// reclaim does one short piece of the work in p, and reports whether it has made progress. The parameter
// copied is true if a checkpoint has copied the whole WAL to the database.
func (t *trimmer) reclaim(w *writer, p *reclaimPlan, copied bool) (progress bool, err error) {
	var restarts bool
	if copied {
		if restarts, err = w.checkpoint(sqlite3.CHECKPOINT_RESTART); err != nil {
			return false, err
		}
	}
	switch limit := w.vacuumPages(); {
	case p.vacuum && w.shrinks() && limit >= batchPages && (restarts || w.pages < p.walPages):
		p.vacuum, err = t.vacuum(w, limit)
		progress = true
	case restarts && (w.pages == 0 || w.walBytes() > p.walBytes):
		err = t.rewriteHeader(w)
	}
	if err != nil || w.pages == 0 { // the length of the WAL is unknown until the first commit
		return progress, err
	}
	// Truncate the WAL gradually. PRAGMA journal_size_limit would truncate gigabytes at once, during the
	// commit of an entry.
	if size, keep := w.usage.WALBytes(), max(w.walBytes(), p.walBytes); size > keep {
		return progress || size-stepWALBytes > keep, w.truncateWAL(max(keep, size-stepWALBytes))
	}
	return progress, nil
}

// vacuum removes up to limit free pages for about stepTime, and reports whether any are left.
func (t *trimmer) vacuum(w *writer, limit int64) (more bool, err error) {
	free, err := w.c.pragmaNumber("freelist_count")
	if err != nil {
		return false, err
	}
	if t.freeOrder.NeedsSort(free) {
		if err := dbfile.SortFreeList(w.c.host.WithPage); err != nil {
			return false, err
		}
		return true, w.commitChore()
	}
	before, err := w.c.pragmaNumber("page_count")
	if err != nil {
		return false, err
	}
	var removed int64
	for began := time.Now(); removed < min(free, limit) && time.Since(began) < stepTime; removed += batchPages {
		if err := w.c.db.Exec(fmt.Sprintf("PRAGMA incremental_vacuum(%d)", batchPages)); err != nil {
			return false, err
		}
	}
	after, err := w.c.pragmaNumber("page_count")
	if err != nil {
		return false, err
	}
	w.noteRemoved(before, after)
	t.freeOrder.Vacuumed(max(free-removed, 0))
	return removed < free, w.commitChore()
}

// rewriteHeader commits a transaction that writes one page and changes nothing.
func (t *trimmer) rewriteHeader(w *writer) error {
	version, err := w.c.pragmaNumber("user_version")
	if err != nil {
		return err
	}
	if err := w.c.db.Exec(fmt.Sprintf("PRAGMA user_version=%d", version)); err != nil {
		return err
	}
	return w.commitChore()
}
