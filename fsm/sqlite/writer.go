package sqlite

import (
	"context"
	"errors"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
	"github.com/kissvdb/kissvdb/fsm/sqlite/watch"
	"github.com/kissvdb/kissvdb/internal/durable"
)

// writer runs the SQL records of log entries, each entry in one transaction. A transaction is always open,
// so that other programs can read the database but not change it.
//
// SQLite rolls back the whole transaction when a writing statement is interrupted or uses OR ROLLBACK. The
// writer then runs the earlier records of the entry again, with the same results. Before
// record.FormatScheduled, the remaining records are refused once too many steps have been repeated.
type writer struct {
	location  dbfile.Location
	usage     *dbfile.Usage
	shrinking bool // true if a new file gets auto-vacuum
	committed func(pages int, large bool)
	c         *conn
	space     int64 // the size of the connection's address space in bytes
	log       *changeLog
	replayLog replayLog
	keys      foreignKeys
	pages     int // the number of pages in the WAL, or 0 if only the next commit will tell
	growth    growth
	dirty     dirtyPages
	trimmer   trimmer

	written *watch.Writes // what the next commit reports to the live queries

	done      []operation // the successful operations of the current entry so far
	repeated  int         // the VM steps that this entry has spent on rerunning records after rollbacks
	mark      int         // the savepoint's index in w.done, or -1 if there is no savepoint
	marked    bool        // true once the savepoint at w.mark exists in SQLite, where it is created lazily
	schema    bool        // the current entry has changed the schema
	temporary bool        // the current transaction may have temporary objects
	rules     rules       // the rules of the last record

	temporaryPages int                // the page limit for temporary objects that useTemporary has set
	approved       bool               // true while liftLimits is in effect
	meterScale     func() float64     // see Config.MeterScale
	onWrite        func(table string) // see Config.OnWrite
	onRefusedStep  func()             // see Config.OnRefusedStep
	callLimits     callLimits         // lower than usual in tests

	// schemaMemory is the memory that the connection had after it had loaded the schema, and freeMemory is the result of
	// measuredMemory at the start of the current Rehearsal or Lane.
	schemaMemory, freeMemory int64

	// trusted is true if any step of the current background transaction has record.SQLLimits.Trusted set.
	trusted bool
	guard   *diskGuard // set while a statement runs in the background

	// While a Lane uses the writer in the background, w.detached is true and w.ctx is the Lane's context.
	// If SQLite rolls the transaction back during that time, the writer sets w.aborted and does not run the
	// earlier statements again.
	ctx      context.Context
	detached bool
	aborted  bool
	// large is true if the current entry commits a transaction that has run in the background.
	// writer.commit resets it to false if fewer than largePages pages were written.
	large bool
}

const (
	sqlBegin   = "BEGIN IMMEDIATE"
	sqlCommit  = "COMMIT"
	sqlRecord  = "SAVEPOINT record"
	sqlFlush   = "SAVEPOINT flush"
	sqlToFlush = "ROLLBACK TO flush"
	sqlFlushed = "RELEASE flush"
	sqlKeep    = "RELEASE record"
	sqlUndo    = "ROLLBACK TO record"
	sqlMark    = "SAVEPOINT mark"
	sqlUnmark  = "RELEASE mark"
	sqlToMark  = "ROLLBACK TO mark"

	sqlReloadSchema = "PRAGMA writable_schema=RESET"
)

// openWriter opens the database at loc and begins the first transaction. committed is called
// after each commit; see WAL.afterCommit.
func openWriter(
	loc dbfile.Location, usage *dbfile.Usage, journal *watch.Journal, shrinking bool, committed func(pages int, large bool),
) (*writer, error) {
	space, err := writerSpaceWithin(addressLimit())
	if err != nil {
		return nil, err
	}
	w := &writer{
		location: loc, usage: usage, written: watch.NewWrites(journal), shrinking: shrinking, space: space, committed: committed,
		freeMemory: measuredMemory(), ctx: context.Background(), dirty: dirtyPages{chunks: map[uint32]bool{}},
		callLimits: callLimits{each: maxCallTime, total: maxTotalCallTime},
	}
	return w, w.connect()
}

func (w *writer) connect() error {
	return durable.Retry(func() error { return explainOpen(w.tryConnect()) })
}

func (w *writer) tryConnect() error {
	c, err := open(w.location, w.space)
	if err != nil {
		return err
	}
	c.host.SetHeapLimit(writerMemory)
	c.authorizer.writer = true
	if err := prepareDatabase(c, w.shrinking); err != nil {
		return errors.Join(err, c.close())
	}
	c.db.WALHook(func(_ *sqlite3.Conn, _ string, pages int) error {
		w.pages = pages
		return nil
	})
	c.host.Written, c.host.WithoutWAL = w.noteWritten, w.location.Path == ""
	w.c, w.log = c, &changeLog{c: c, writes: w.written}
	w.schemaMemory = c.host.Memory()
	w.growth.connect(c)
	w.replayLog = replayLog{c}
	w.keys = foreignKeys{c: c, log: w.log, newBudget: w.newBudget, schemaChanged: func() { w.schema = true }}
	w.keys.watched, w.log.onRow = map[string]*relations{}, w.keys.row
	c.host.MayAccess = func(bytes int, write bool) bool { return w.guard == nil || w.guard.allows(bytes, write) }
	c.host.Updated = w.log.digestUpdate
	return w.begin()
}

// noteWritten is called for each page that the connection writes.
func (w *writer) noteWritten(page uint32) {
	// A query reads a pointer map only to skip a part of a long value. The pages at which it arrives stay in their place
	// until the row is written or noteRemoved is called. All tables share the maps, so they would cause needless runs.
	if !w.c.host.IsPointerMap(page) {
		w.written.Pages.Add(page)
	}
	if w.location.Path != "" { // The snapshots of an in-memory database copy all of its pages.
		w.dirty.add(page)
	}
}

// noteRemoved is called when the file shrinks from the given number of pages to the given smaller number.
func (w *writer) noteRemoved(from, to int64) { w.written.Pages.AddRange(uint64(to+1), uint64(from+1)) }

// begin begins the transaction of an entry, a rehearsal or a Lane.
func (w *writer) begin() error {
	if !w.c.host.KeepsHistory {
		w.c.statements.forgetPrograms()
	}
	if err := w.growth.limitFileSize(w.rules); err != nil {
		return err
	}
	err := w.c.exec(sqlBegin)
	w.growth.begin()
	return err
}

// commit makes the changes of the entry visible. The caller must call w.next afterwards.
func (w *writer) commit() error {
	w.forgetOperations()
	w.c.host.ClearViolations() // Each record has already checked its own foreign keys.
	if err := w.c.host.JoinFrames(func() error { return w.c.exec(sqlCommit) }); err != nil {
		return err
	}
	w.written.Commit(w.schema)
	written := w.dirty.commit()
	w.large = w.large && written >= largePages
	return nil
}

// next begins the transaction of the next entry.
func (w *writer) next() error {
	if err := w.reloadSchema(); err != nil {
		return err
	}
	w.committed(w.pages, w.large)
	w.large = false
	if w.temporary {
		return w.dropTemporary()
	}
	return w.begin()
}

// reloadSchema resets the in-memory schema if it has changed, so that the connection behaves like the
// connection of a freshly started node. A schema that was built statement by statement can differ from the
// same schema loaded from the file, and the difference can affect the order in which a statement finds
// rows.
func (w *writer) reloadSchema() error {
	if !w.schema {
		return nil
	}
	w.schema = false
	w.c.statements.clear()
	w.log.invalidate()
	return w.c.exec(sqlReloadSchema)
}

func (w *writer) close() error { return w.c.close() }

// commitChore commits the transaction of a maintenance task. Readers need not be locked out, because the
// task changes no data. It may move data to other pages, however, so live queries have to read that data again. A Reader
// that sees the moved pages but has the earlier version of the journal merely causes a needless run.
func (w *writer) commitChore() error {
	if err := w.commit(); err != nil {
		return err
	}
	return w.next()
}

// walBytes returns the length of the committed part of the WAL.
func (w *writer) walBytes() int64 { return dbfile.WALBytes(w.pages) }
