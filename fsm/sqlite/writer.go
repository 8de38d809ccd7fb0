package sqlite

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/durable"
	"github.com/kissvdb/kissvdb/internal/fault"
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
	committed   func(pages int, large bool) (checkpoint bool)
	c           *conn
	space       int64 // the size of the connection's address space in bytes
	log         *changeLog
	pages       int             // the number of pages in the WAL
	maxPages    int64           // the current value of PRAGMA max_page_count
	usedAtStart int64           // pages in use when the current entry began
	uncommitted roaring.Bitmap  // zero-based indexes of the pages written since the last commit
	written     roaring.Bitmap  // zero-based indexes of the pages written since the last snapshot
	chunks      map[uint32]bool // the snapshot chunks that contain the pages in w.written
	freeOrder   freeOrder

	done      []operation // the successful operations of the current entry so far
	repeated  int         // the VM steps that this entry has spent on rerunning records after rollbacks
	mark      int         // the savepoint's index in w.done, or -1 if there is no savepoint
	marked    bool        // true once the savepoint at w.mark exists in SQLite, where it is created lazily
	schema    bool        // the current entry has changed the schema
	keys      foreignKeys
	temporary bool   // the current transaction may have temporary objects
	format    uint64 // the record format of the last record

	temporaryPages int            // the page limit for temporary objects that useTemporary has set
	approved       bool           // true while liftLimits is in effect
	meterScale     func() float64 // see Config.MeterScale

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

// operation is a record with everything that its result depends on.
type operation struct {
	x        *record.SQLExec
	limits   record.SQLLimits
	format   uint64   // the record format under which the record runs
	counters counters // the connection's counters before the first statement
	now      int64    // the store's time in Unix ms
	seed     uint64   // the seed for the record's random numbers
	shared   *budget  // a budget shared with other records, or nil
	quota    *quota   // the step quota, or nil if there is none
	// approved is true if some node has already run the record within the cost limits, so that these limits
	// are not enforced again.
	approved bool
	open     bool // true if the transaction continues, so foreign keys are checked later
	cost     int  // the number of steps that the record took
	// temporary is the value of writer.temporary before the record, and fingerprint is a hash of what the record
	// has returned and written. Both are set once the record has succeeded.
	temporary   bool
	fingerprint uint64
	control     string // the statement of writer.control; if it is set, all other fields are unused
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
// after each commit; see checkpointer.committed.
func openWriter(loc location, committed func(pages int, large bool) bool) (*writer, error) {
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
	c.host.env.Xsqlite3_hard_heap_limit64(writerMemory)
	c.authorizer.writer = true
	if err := prepareDatabase(c, w.location.shrinking); err != nil {
		return errors.Join(err, c.close())
	}
	c.db.WALHook(func(_ *sqlite3.Conn, _ string, pages int) error {
		w.pages = pages
		return nil
	})
	c.host.written = func(page uint32) { w.uncommitted.Add(page - 1) }
	w.c, w.maxPages, w.log, w.keys = c, 0, &changeLog{c: c}, foreignKeys{}
	c.host.mayAccess = func(bytes int, write bool) bool { return w.guard == nil || w.guard.allows(bytes, write) }
	c.host.updated = w.log.digestUpdate
	return w.begin()
}

// begin begins the transaction of an entry, a rehearsal or a Lane.
func (w *writer) begin() error {
	if !w.c.host.keepsHistory {
		w.c.forgetPrograms()
	}
	if err := w.limitFileSize(); err != nil {
		return err
	}
	err := w.c.exec(sqlBegin)
	w.usedAtStart, w.exemptPages = w.c.host.usedPages(), 0
	return err
}

// checkGrowth returns an error if the tables have grown too much in this entry. Free
// pages do not count: their number depends on the node.
func (w *writer) checkGrowth() error {
	if !w.exempting && w.c.host.usedPages()-w.usedAtStart-w.exemptPages > maxGrowth/pageSize {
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

// exec runs a record. If a statement is refused, the record has no effect, and the fault says why. An error
// means that this machine has failed.
func (w *writer) exec(op operation) (execResult, *fault.Error, error) {
	if w.repeated > maxRepeated && op.format < record.FormatScheduled {
		return execResult{}, errOverloaded(), nil
	}
	return w.tryExec(op, false)
}

// tryExec runs a record. If the engine panics, it retries once on a new connection. The parameter fresh is
// true if the connection is already new, in which case there is no retry.
func (w *writer) tryExec(op operation, fresh bool) (execResult, *fault.Error, error) {
	left := op.shared
	if left == nil {
		left = w.recordBudget(op.format)
	}
	left.Context, left.checkGrowth, left.quota, left.host = w.ctx, w.checkGrowth, op.quota, &w.c.host
	if op.approved {
		left.lift()
	}
	before := *left
	var quotaBefore quota
	if op.quota != nil {
		quotaBefore = *op.quota
	}
	op.temporary = w.temporary
	results, err := w.runAtomically(op, left)
	// A panic or an exceeded quota ends the leader's trial run, and all of its changes are discarded.
	// Return at once, without restoring the changes of the earlier records.
	if op.quota.rehearses() {
		if isEnginePanic(err) {
			return execResult{}, nil, err
		}
		if op.quota.exceeded() {
			return execResult{}, nil, errSlow
		}
	}
	if isEnginePanic(err) && !fresh {
		// The retry may happen on some nodes only, so the failed attempt must not count against any limit.
		if *left = before; op.quota != nil {
			*op.quota = quotaBefore
		}
		repeated := w.repeated
		err := w.reconnect()
		w.repeated, w.temporary = repeated, op.temporary
		if err != nil {
			return execResult{}, nil, err
		}
		return w.tryExec(op, true)
	}
	if err != nil {
		f, err := w.refuse(err, op.format)
		if err == nil && op.approved && exceedsCost(f) {
			err = errCannotFollow(f)
		}
		return execResult{}, f, err
	}
	op.shared, op.quota = nil, nil // If the record has to be repeated, it gets a fresh budget.
	op.approved = op.format >= record.FormatScheduled
	op.cost = before.steps - left.steps
	op.fingerprint = results.fingerprint(&op)
	w.done = append(w.done, op)
	return results, nil, nil
}

// runAtomically runs a record within a savepoint, which is left open after an error.
func (w *writer) runAtomically(op operation, left *budget) (all execResult, err error) {
	defer guardEngine(&err)()
	if op.approved {
		defer w.liftLimits()()
	}
	if w.mark >= 0 && !w.marked {
		if err := w.c.exec(sqlMark); err != nil {
			return all, err
		}
		w.marked = true
	}
	if err := w.c.exec(sqlRecord); err != nil {
		return all, err
	}
	if all, err = w.run(op, left); err != nil {
		return all, err
	}
	return all, w.c.exec(sqlKeep)
}

// run runs the statements of a record.
func (w *writer) run(op operation, left *budget) (execResult, error) {
	c := w.c
	c.host.now, c.host.seed = op.now, op.seed
	if op.format < record.FormatSeparateRandomness {
		defer c.host.shareGenerator(op.seed)()
	}
	c.setCounters(op.counters)
	if err := w.setFormat(op); err != nil {
		return execResult{}, err
	}
	defer w.log.end()
	if op.format >= record.FormatSQLLimits {
		if err := w.limitFileSize(); err != nil {
			return execResult{}, err
		}
	}
	a := &c.authorizer
	a.inRecord, a.format, a.script = true, op.format, op.x.Script
	a.open = op.open && op.format >= FormatTemporary
	a.quota, c.host.hidesCounters = op.quota, op.format >= record.FormatFullTextCounters
	c.host.hidesFirstUse = op.format >= record.FormatFirstUse
	defer func() { a.quota, c.host.hidesCounters, c.host.hidesFirstUse = nil, false, false }()
	c.catalog.off = op.format < record.FormatCatalog
	defer func() { a.inRecord, a.script, a.open, c.catalog.off = false, false, false, false }()
	if op.format < record.FormatDeepStack {
		// Load the schema before switching to the small stack, on which a deeply nested schema might not
		// load.
		if err := c.loadSchema(); err != nil {
			return execResult{}, err
		}
		defer c.useShallowStack()()
	}
	all := newExecResult(op.x)
	for i := range op.x.Statements {
		res, err := w.statement(&op, i, left)
		if err == nil {
			err = left.addNames(all.add(res))
		}
		if err != nil {
			return all, w.endRecord(op, &statementError{statement: i, exec: op.x, err: err})
		}
	}
	all.counters = c.counters()
	if w.captures() {
		all.changes = w.log.changes()
	}
	return all, w.endRecord(op, w.settle(op, all.changes))
}

// settle is called at the end of a record, and checks that the record's changes can be committed. Without
// these checks, a problem would surface only when the whole entry commits, which is too late to refuse the
// record.
func (w *writer) settle(op operation, changes *record.SQLChanges) error {
	if changes != nil && lengthOfAll(changes.Tables) > maxNameBytes {
		return errNames
	}
	if err := w.prepareCommit(); err != nil || op.open {
		return err
	}
	if err := w.checkForeignKeys(op.format); err != nil {
		return err
	}
	if op.format >= record.FormatExactForeignKeys {
		w.c.host.clearViolations()
	}
	return nil
}

// prepareCommit performs in advance the parts of a commit that can fail even on a healthy machine. It sets
// a savepoint, which makes virtual tables flush their buffers.
func (w *writer) prepareCommit() error {
	return w.c.bounded(w.newBudget(), func() error {
		if err := w.c.exec(sqlFlush); err != nil {
			return err
		}
		if w.c.host.isDoomed() {
			return errVirtualTable
		}
		if w.log.rowsCounted { // This rollback undoes nothing, but resets FTS5's pending row count; see fullText.countsRows.
			if err := w.c.exec(sqlToFlush); err != nil {
				return err
			}
		}
		return w.c.exec(sqlFlushed)
	})
}

// endRecord resets the foreign key settings after op, unless its transaction stays open. It returns err,
// the record's own error, unless the reset fails.
func (w *writer) endRecord(op operation, err error) error {
	if op.open {
		return err
	}
	return cmp.Or(w.resetForeignKeys(), err)
}

// setFormat switches the writer to the record format of op, and starts capturing changes. A change of
// format clears the caches, because the format affects how statements are compiled.
func (w *writer) setFormat(op operation) error {
	if w.format != op.format {
		w.format = op.format
		w.log.invalidate()
		w.c.forgetPrograms()
	}
	if w.c.host.keepsHistory && op.format >= record.FormatSeparateRandomness {
		// An older record may have given random names to the columns of a view.
		if err := w.forgetViewColumns(); err != nil {
			return err
		}
	}
	w.c.host.keepsHistory = op.format < record.FormatFreshStatements
	w.c.host.nativeFloats = op.format < record.FormatPortableModules
	if w.captures() {
		w.log.begin(op)
	}
	return nil
}

// captures reports whether the row changes of the current record are captured.
func (w *writer) captures() bool { return w.format >= record.FormatCaptureRowChanges }

// commit makes the changes of the entry visible. The caller must call w.next afterwards.
func (w *writer) commit() error {
	w.forgetOperations()
	w.c.host.clearViolations() // Each record has already checked its own foreign keys.
	if err := w.c.exec(sqlCommit); err != nil {
		return err
	}
	for pages := w.uncommitted.Iterator(); pages.HasNext(); {
		w.chunks[pages.Next()/chunkPages] = true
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
	checkpoint := w.committed(w.pages, w.large)
	w.large = false
	if checkpoint {
		_, _, err := w.c.db.WALCheckpoint("main", sqlite3.CHECKPOINT_PASSIVE)
		if err != nil && !errors.Is(err, sqlite3.BUSY) {
			return err
		}
	}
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
