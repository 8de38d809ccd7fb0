package sqlite

import (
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
	// writerSpace is the address space for this memory, which may be fragmented.
	writerSpace = 2 * writerMemory
	// fileSizeMargin is how many bytes the database file may grow beyond maxGrowth. It is more
	// than the tables can grow between two checks.
	fileSizeMargin = 4 << 30
)

// writer runs the SQL records of entries, each entry in one transaction. A transaction
// is always open, so that other programs can read the database but not change it.
//
// SQLite rolls back the whole transaction when a writing statement is interrupted, or
// uses OR ROLLBACK. Then the earlier records of the entry run again, with the same
// results. After too many repeated steps, the entry's other records are refused.
type writer struct {
	location    location
	committed   func(pages int)
	c           *conn
	space       int64 // address space of c
	log         *changeLog
	captures    bool            // row changes are captured
	pages       int             // in the WAL
	maxPages    int64           // limit of the database file
	usedAtStart int64           // pages in use when the current entry began
	written     roaring.Bitmap  // zero-based indexes of the pages written since the last snapshot
	chunks      map[uint32]bool // the chunks of those pages

	done     []operation // operations of the current entry so far, without refused ones
	repeated int         // steps that were repeated in this entry
	mark     int         // index in done of the savepoint; -1 = there is none
	marked   bool        // the savepoint exists in SQLite too; it is created lazily
	schema   bool        // the current entry has changed the schema
}

// operation is a record with everything that its result depends on.
type operation struct {
	x        *record.SQLExec
	format   uint64   // whose rules apply
	counters counters // before its first statement
	now      int64    // the store's time in Unix ms
	seed     uint64   // of its random numbers
	shared   *budget  // shared by several records; nil = it has its own
	cost     int      // the steps that it took
}

const (
	sqlBegin  = "BEGIN IMMEDIATE"
	sqlCommit = "COMMIT"
	sqlRecord = "SAVEPOINT record"
	sqlKeep   = "RELEASE record"
	sqlUndo   = "ROLLBACK TO record"
	sqlMark   = "SAVEPOINT mark"
	sqlUnmark = "RELEASE mark"
	sqlToMark = "ROLLBACK TO mark"
)

// openWriter opens the database at loc and begins the first transaction. committed is called
// after each commit with the number of pages in the WAL.
func openWriter(loc location, committed func(pages int)) (*writer, error) {
	space, err := writerSpaceWithin(addressLimit())
	if err != nil {
		return nil, err
	}
	w := &writer{location: loc, space: space, committed: committed, chunks: map[uint32]bool{}}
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
	if err := prepareDatabase(c); err != nil {
		return errors.Join(err, c.close())
	}
	c.db.WALHook(func(_ *sqlite3.Conn, _ string, pages int) error {
		w.pages = pages
		return nil
	})
	c.host.written = func(page uint32) {
		w.written.Add(page - 1)
		w.chunks[(page-1)/chunkPages] = true
	}
	w.c, w.maxPages, w.log = c, 0, &changeLog{c: c}
	return w.begin()
}

// begin begins the transaction of an entry.
func (w *writer) begin() error {
	if err := w.limitFileSize(); err != nil {
		return err
	}
	err := w.c.exec(sqlBegin)
	w.usedAtStart = w.c.host.usedPages()
	return err
}

// checkGrowth returns an error if the tables have grown too much in this entry. Free
// pages do not count: their number depends on the node.
func (w *writer) checkGrowth() error {
	if w.c.host.usedPages()-w.usedAtStart > maxGrowth/pageSize {
		return errGrowth
	}
	return nil
}

// limitFileSize limits the size of the database file, in case the other limits fail.
func (w *writer) limitFileSize() error {
	row, err := w.c.queryRow("PRAGMA page_count")
	if err != nil {
		return err
	}
	pages, ok := row[0].(int64)
	if !ok {
		return errDiverged
	}
	const step = (maxGrowth + fileSizeMargin) / pageSize
	if limit := (pages/step + 2) * step; limit != w.maxPages {
		w.maxPages = limit
		return w.c.db.Exec(fmt.Sprintf("PRAGMA max_page_count=%d", limit))
	}
	return nil
}

// exec runs a record. If a statement is refused, the record has no effect. An error is a local
// failure.
func (w *writer) exec(op operation) (execResult, *fault.Error, error) {
	if w.repeated > maxRepeated {
		return execResult{}, errOverloaded(), nil
	}
	return w.tryExec(op, false)
}

// tryExec runs a record. Unless fresh is set, it retries on a new connection after a panic of
// the engine.
func (w *writer) tryExec(op operation, fresh bool) (execResult, *fault.Error, error) {
	if w.mark >= 0 && !w.marked {
		if err := w.c.exec(sqlMark); err != nil {
			return execResult{}, nil, err
		}
		w.marked = true
	}
	if err := w.c.exec(sqlRecord); err != nil {
		return execResult{}, nil, err
	}
	left := op.shared
	if left == nil {
		left = newBudget()
	}
	left.checkGrowth = w.checkGrowth
	before := *left
	results, err := w.run(op, left)
	var panicked *enginePanic
	if errors.As(err, &panicked) && !fresh {
		// This happens only on some nodes, so it must not count against any limit.
		*left = before
		repeated := w.repeated
		err := w.reconnect()
		w.repeated = repeated
		if err != nil {
			return execResult{}, nil, err
		}
		return w.tryExec(op, true)
	}
	if err != nil {
		f, err := w.refuse(err)
		return execResult{}, f, err
	}
	op.shared = nil // a repetition gets a budget of its own
	op.cost = before.steps - left.steps
	w.done = append(w.done, op)
	return results, nil, w.c.exec(sqlKeep)
}

// run runs the statements of a record.
func (w *writer) run(op operation, left *budget) (all execResult, err error) {
	defer recoverEngine(&err)
	c := w.c
	c.host.now = op.now
	c.host.reseed(op.seed)
	defer c.host.unseed()
	c.setCounters(op.counters)
	w.setCapture(op)
	defer w.log.end()
	c.authorizer.script = op.x.Script
	defer func() { c.authorizer.script = false }()
	var keys foreignKeys
	all = newExecResult(op.x)
	for i := range op.x.Statements {
		var res record.SQLResult
		s := &op.x.Statements[i]
		if s.Action == record.SQLRun {
			res, err = w.statement(s, i, left)
		} else {
			res.LastInsertID, err = c.db.LastInsertRowID(), w.perform(&keys, s.Action)
		}
		if err != nil {
			err = &statementError{statement: i, of: op.x, err: err}
			break
		}
		all.add(res)
	}
	if err == nil {
		all.counters = c.counters()
		err = w.checkForeignKeys(&keys)
	}
	if w.captures {
		all.changes = w.log.changes()
	}
	if resetErr := w.resetForeignKeys(&keys); resetErr != nil {
		return all, resetErr
	}
	return all, err
}

// setCapture turns the capture of row changes on or off for a record. Statements compile
// differently with it, so a switch clears the cache.
func (w *writer) setCapture(op operation) {
	captures := op.format >= record.FormatCaptureRowChanges
	if w.captures != captures {
		w.captures = captures
		w.c.clearCache()
	}
	if captures {
		w.log.begin(op)
	}
}

// statement runs the statement at index of a record.
func (w *writer) statement(x *record.SQLStatement, index int, left *budget) (record.SQLResult, error) {
	prepare := w.c.prepare
	if w.captures {
		prepare = w.log.prepare
	}
	s, err := prepare(x.SQL)
	if err != nil {
		return record.SQLResult{}, err
	}
	defer w.c.release(s)
	if s.schema {
		w.schema = true
		defer w.c.clearCache() // they were compiled for the old schema
	}
	if err = s.bindAll(x.Params); err == nil && w.log.exact {
		err = w.log.dropInternal(s, index)
	}
	if err != nil {
		return record.SQLResult{}, err
	}
	res, err := w.c.results(s, left)
	if left.growthErr != nil {
		return res, left.growthErr
	}
	if err == nil {
		err = w.checkGrowth()
	}
	if err == nil {
		err = left.spend(w.c.host.steps() + w.c.host.meter.steps)
	}
	if err == nil && w.captures {
		err = w.log.finish(s)
	}
	if s.counts {
		res.RowsAffected = uint64(w.c.db.Changes())
	}
	res.LastInsertID = w.c.db.LastInsertRowID()
	return res, err
}

// statementError is the error of one statement of a record.
type statementError struct {
	statement int
	of        *record.SQLExec
	err       error
}

func (f *statementError) Error() string { return fmt.Sprintf("statement %d: %v", f.statement, f.err) }
func (f *statementError) Unwrap() error { return f.err }

// refuse rolls back a record after the error of a statement, and returns the record's fault.
// An error is a local failure.
func (w *writer) refuse(cause error) (*fault.Error, error) {
	w.log.invalidate()
	var panicked *enginePanic
	if errors.As(cause, &panicked) {
		if w.space < writerSpace && panicked.outOfMemory() { // other nodes may have enough
			return nil, errors.Join(errWriterSpace, w.reconnect())
		}
		return errMemory(), w.reconnect()
	}
	f := w.c.refusal(cause)
	if f == nil && errors.Is(cause, sqlite3.CORRUPT) && w.isIntact() {
		f = refuse("%s", "the data of a virtual table is malformed")
	}
	if f == nil {
		return nil, cause
	}
	clone := *f // the caller may change it
	f = &clone
	var failed *statementError
	if errors.As(cause, &failed) && len(failed.of.Statements) > 1 {
		if failed.of.Script {
			f.Message = refuseStatement(failed.statement, failed.of.Statements[failed.statement].SQL, "%s", f.Message).Message
		}
		f.Operation, f.HasOperation = failed.statement, true
	}
	if w.c.db.GetAutocommit() {
		return f, w.redo()
	}
	return f, errors.Join(w.c.exec(sqlUndo), w.c.exec(sqlKeep))
}

// isIntact reports whether the database is intact although SQLite reported corruption:
// malformed data that a client wrote to a virtual table causes the same error.
func (w *writer) isIntact() bool {
	row, err := w.c.queryRow("PRAGMA quick_check(1)")
	return err == nil && len(row) == 1 && row[0] == "ok"
}

// reconnect replaces a connection after the engine has failed, and repeats the entry so
// far.
func (w *writer) reconnect() error {
	if err := w.c.abandon(); err != nil {
		return err
	}
	if err := w.connect(); err != nil {
		return err
	}
	return w.repeat()
}

// redo begins the entry's transaction again and repeats the entry so far.
func (w *writer) redo() error {
	if err := w.begin(); err != nil {
		return err
	}
	return w.repeat()
}

func (w *writer) repeat() error {
	done := w.done
	w.done, w.marked = nil, false
	mark := w.mark
	w.mark = -1
	for i, op := range done {
		if i == mark {
			w.mark = mark
		}
		w.repeated += op.cost
		if _, f, err := w.tryExec(op, true); err != nil {
			return err
		} else if f != nil {
			return fmt.Errorf("sqlite: a record does not repeat: %w", f)
		}
	}
	w.mark = mark
	return nil
}

// savepoint sets the point that undo returns to. Savepoints do not nest.
func (w *writer) savepoint() error {
	if err := w.unmark(); err != nil {
		return err
	}
	w.mark = len(w.done)
	return nil
}

func (w *writer) unmark() error {
	w.mark = -1
	if !w.marked {
		return nil
	}
	w.marked = false
	return w.c.exec(sqlUnmark)
}

// undo reverts everything since the savepoint.
func (w *writer) undo() error {
	w.log.invalidate()
	w.done = w.done[:w.mark]
	if !w.marked {
		return w.unmark()
	}
	return errors.Join(w.c.exec(sqlToMark), w.unmark())
}

// commit makes the changes of the entry visible. next must follow.
func (w *writer) commit() error {
	clear(w.done)
	w.done, w.mark, w.marked, w.repeated = w.done[:0], -1, false, 0
	return w.c.exec(sqlCommit)
}

// next begins the transaction of the next entry.
func (w *writer) next() error {
	if w.schema {
		// A connection's in-memory schema depends on the statements that built it, and so may
		// the order in which a statement finds rows. Reload it, so that it is the same as on a
		// node that has just started.
		w.schema = false
		if err := w.c.exec("PRAGMA writable_schema=RESET"); err != nil {
			return err
		}
	}
	w.committed(w.pages)
	if w.pages > restartPages {
		if _, _, err := w.c.db.WALCheckpoint("main", sqlite3.CHECKPOINT_PASSIVE); err != nil && !errors.Is(err, sqlite3.BUSY) {
			return err
		}
	}
	return w.begin()
}

func (w *writer) close() error { return w.c.close() }
