package sqlite

import (
	"context"
	"errors"
	"fmt"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
	"github.com/kissvdb/kissvdb/internal/durable"
)

const (
	// writerMemory is the engine's memory limit for the writing connection. Earlier statements
	// retain some of it, and how much differs between nodes. A statement that runs out of
	// memory is therefore retried on a new connection, and refused only if it fails there too.
	writerMemory = 1 << 30
	// writerSpace is the address space of the writing connection. It is larger than writerMemory to allow
	// for fragmentation.
	writerSpace = 2 * writerMemory
	// fileSizeMargin is how many bytes the database file may grow beyond maxGrowth. Growth is checked only at
	// intervals, so the margin is larger than what the tables can gain in one interval.
	fileSizeMargin = 4 << 30
	// sqliteMaxPages is the most pages that SQLite supports.
	sqliteMaxPages = 1<<32 - 2
)

// writer runs the SQL records of log entries, each entry in one transaction. A transaction is always open,
// so that other programs can read the database but not change it.
//
// SQLite rolls back the whole transaction when a writing statement is interrupted or uses OR ROLLBACK. The
// writer then runs the earlier records of the entry again, with the same results. Before
// record.FormatScheduled, the remaining records are refused once too many steps have been repeated.
type writer struct {
	location    location
	committed   func(pages int, large bool)
	c           *conn
	space       int64 // the size of the connection's address space in bytes
	log         *changeLog
	pages       int             // the number of pages in the WAL, or 0 if only the next commit will tell
	maxPages    int64           // the current value of PRAGMA max_page_count
	usedAtStart int64           // pages in use when the current entry began
	uncommitted roaring.Bitmap  // zero-based indexes of the pages written since the last commit
	written     roaring.Bitmap  // zero-based indexes of the pages written since the last snapshot
	chunks      map[uint32]bool // the snapshot chunks that contain the pages in w.written
	freeOrder   dbfile.FreeOrder

	done      []operation // the successful operations of the current entry so far
	repeated  int         // the VM steps that this entry has spent on rerunning records after rollbacks
	mark      int         // the savepoint's index in w.done, or -1 if there is no savepoint
	marked    bool        // true once the savepoint at w.mark exists in SQLite, where it is created lazily
	schema    bool        // the current entry has changed the schema
	keys      foreignKeys
	orphans   []tableOrphans // the counts of noteOrphans, or nil if there were no orphans
	temporary bool           // the current transaction may have temporary objects
	format    uint64         // the record format of the last record

	temporaryPages int                // the page limit for temporary objects that useTemporary has set
	approved       bool               // true while liftLimits is in effect
	meterScale     func() float64     // see Config.MeterScale
	onWrite        func(table string) // see Config.OnWrite
	onRefusedStep  func()             // see Config.OnRefusedStep

	// trusted is true if any step of the current background transaction has record.SQLLimits.Trusted set.
	trusted     bool
	exempting   bool       // the current statement has no limit on its growth; see exempt
	exemptPages int64      // the pages added in this transaction by statements without a growth limit
	guard       *diskGuard // set while a statement runs in the background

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
// after each commit; see Store.afterCommit.
func openWriter(loc location, committed func(pages int, large bool)) (*writer, error) {
	space, err := writerSpaceWithin(addressLimit())
	if err != nil {
		return nil, err
	}
	w := &writer{
		location: loc, space: space, committed: committed,
		ctx: context.Background(), chunks: map[uint32]bool{},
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
	if err := prepareDatabase(c, w.location.shrinking); err != nil {
		return errors.Join(err, c.close())
	}
	c.db.WALHook(func(_ *sqlite3.Conn, _ string, pages int) error {
		w.pages = pages
		return nil
	})
	c.host.Written = func(page uint32) { w.uncommitted.Add(page - 1) }
	w.c, w.maxPages, w.log = c, 0, &changeLog{c: c}
	w.keys, w.orphans = foreignKeys{}, nil
	c.host.MayAccess = func(bytes int, write bool) bool { return w.guard == nil || w.guard.allows(bytes, write) }
	c.host.Updated = w.log.digestUpdate
	return w.begin()
}

// begin begins the transaction of an entry, a rehearsal or a Lane.
func (w *writer) begin() error {
	if !w.c.host.KeepsHistory {
		w.c.forgetPrograms()
	}
	if err := w.limitFileSize(); err != nil {
		return err
	}
	err := w.c.exec(sqlBegin)
	w.usedAtStart, w.exemptPages = w.c.host.UsedPages(), 0
	return err
}

// checkGrowth returns an error if the tables have grown too much in this entry. Free
// pages do not count: their number depends on the node.
func (w *writer) checkGrowth() error {
	if !w.exempting && w.c.host.UsedPages()-w.usedAtStart-w.exemptPages > maxGrowth/pageSize {
		return errGrowth
	}
	return nil
}

// limitFileSize caps the size of the database file, as a safeguard in case the other limits fail. From
// record.FormatSQLLimits on, it removes the cap, because the diskGuard protects the disk instead.
func (w *writer) limitFileSize() error {
	if w.format >= record.FormatSQLLimits {
		return w.setMaxPages(sqliteMaxPages)
	}
	row, err := w.c.queryRow("PRAGMA page_count")
	if err != nil {
		return err
	}
	pages, ok := row[0].(int64)
	if !ok {
		return errDiverged
	}
	const step = (maxGrowth + fileSizeMargin) / pageSize
	return w.setMaxPages((pages/step + 2) * step)
}

func (w *writer) setMaxPages(limit int64) error {
	if limit != w.maxPages {
		w.maxPages = limit
		return w.c.db.Exec(fmt.Sprintf("PRAGMA max_page_count=%d", limit))
	}
	return nil
}

// commit makes the changes of the entry visible. The caller must call w.next afterwards.
func (w *writer) commit() error {
	w.forgetOperations()
	w.c.host.ClearViolations() // Each record has already checked its own foreign keys.
	if err := w.c.exec(sqlCommit); err != nil {
		return err
	}
	for pages := w.uncommitted.Iterator(); pages.HasNext(); {
		w.chunks[pages.Next()/dbfile.ChunkPages] = true
	}
	w.large = w.large && w.uncommitted.GetCardinality() >= largePages
	w.written.Or(&w.uncommitted)
	w.uncommitted.Clear()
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
	w.c.clearCache()
	w.log.invalidate()
	return w.c.exec(sqlReloadSchema)
}

func (w *writer) close() error { return w.c.close() }
