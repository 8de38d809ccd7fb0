package sqlite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// statementError is the error of one statement of a record.
type statementError struct {
	statement int
	exec      *record.SQLExec
	err       error
}

func (f *statementError) Error() string { return fmt.Sprintf("statement %d: %v", f.statement, f.err) }
func (f *statementError) Unwrap() error { return f.err }

// refuse rolls back the current record, which has failed with the given error, and returns the fault for
// the client. The second result is set instead if this machine has failed, for example with an I/O error.
func (w *writer) refuse(cause error, op *operation) (*fault.Error, error) {
	f, lost := w.c.classify(cause)
	if lost != nil {
		return w.refusePanic(lost, op.isMeasured())
	}
	if f == nil {
		return nil, cause
	}
	if f == errFull && !op.rules.reportsFull {
		f = errGrowth
	}
	w.forgetSchema()
	return nameValueLimit(locate(*f, cause), op.rules), w.rollbackRecord()
}

// refusePanic is like refuse, but handles a panic of the engine, which requires a new connection. measured is
// true if the log will decide what a lack of memory means for the record.
func (w *writer) refusePanic(p *enginePanic, measured bool) (*fault.Error, error) {
	if w.c.host.IOErr != nil {
		return nil, p
	}
	if w.space < writerSpace && p.outOfMemory() && !measured {
		// Nodes with more address space may run the statement successfully, so this node must stop instead
		// of refusing it.
		return nil, errors.Join(errWriterSpace, w.reconnect())
	}
	return errMemory(), w.reconnect()
}

// locate returns a copy of f that identifies the failed statement, if the record has several statements.
func locate(f fault.Error, cause error) *fault.Error {
	var failed *statementError
	if !errors.As(cause, &failed) || failed.exec.Len() == 1 {
		return &f
	}
	if failed.exec.IsScript() {
		sql := failed.exec.Statement(failed.statement).SQL
		f.Message = syntax.RefuseStatement(failed.statement, sql, "%s", f.Message).Message
	}
	f.Operation, f.HasOperation = failed.statement, true
	return &f
}

// rollbackRecord returns to the state before the current record.
func (w *writer) rollbackRecord() error {
	if w.c.db.GetAutocommit() {
		if w.detached {
			w.done, w.aborted = nil, true
		}
		return w.redo()
	}
	if err := w.rollBack(sqlUndo, sqlKeep); err != nil {
		return err
	}
	return w.reloadAfterRollback()
}

// reloadAfterRollback must follow each rollback to a savepoint. After a schema change, SQLite may load the schema and
// its statistics again at such a rollback, or keep the statistics of an ANALYZE that it has undone. Both affect the
// plans of later statements, and both depend on refused records, which are not repeated. The reload therefore becomes
// an operation of its own. SQLite then no longer knows that the transaction has changed the schema, and relies on this
// function at later rollbacks.
func (w *writer) reloadAfterRollback() error {
	applies := w.rules.undoesStatistics || w.detached && w.rules.checksRepeats
	if !w.schema || !applies {
		return nil
	}
	return w.control(sqlReloadSchema)
}

// rollBack returns to a savepoint that was set after the operations in w.done, by running the two given SQL
// statements. If that fails, or leaves the transaction unable to commit, it reaches the same state by
// repeating w.done on a new connection.
func (w *writer) rollBack(rollback, release string) error {
	err := recovering(func() error { return cmp.Or(w.c.exec(rollback), w.c.exec(release), w.prepareCommit()) })
	if err == nil || w.c.host.IOErr != nil {
		return err
	}
	return w.reconnect()
}

// forgetSchema clears the caches that depend on the schema, because a schema change may be about to be
// rolled back.
func (w *writer) forgetSchema() {
	w.log.invalidate()
	if w.schema {
		w.log.forgetStatements()
	}
}

// reconnect replaces the connection after the engine has failed. The open transaction is lost, so it runs
// the successful records of the current entry again.
func (w *writer) reconnect() error {
	if err := w.c.abandon(); err != nil {
		return err
	}
	if err := w.connect(); err != nil {
		return err
	}
	return w.repeat(true)
}

// redo begins the current entry's transaction again, and reruns the records of the entry that have
// succeeded so far.
func (w *writer) redo() error {
	if w.schema && w.rules.undoesStatistics {
		// SQLite keeps the statistics that an ANALYZE has loaded, although it has rolled that statement back.
		if err := w.c.exec(sqlReloadSchema); err != nil {
			return err
		}
	}
	if err := w.begin(); err != nil {
		return err
	}
	return w.repeat(false)
}

// repeat runs the successful operations of the current entry again. fresh is true if the connection is new.
func (w *writer) repeat(fresh bool) error {
	temporary := w.temporary
	defer func() { w.temporary = temporary }()
	done := w.done
	w.done, w.marked = nil, false
	mark := w.mark
	w.mark = -1
	for i, op := range done {
		if i == mark {
			w.mark = mark
		}
		if !w.detached {
			w.repeated += op.cost
		}
		if err := w.repeatOperation(op, fresh); err != nil {
			return err
		}
	}
	w.mark = mark
	return nil
}

var errRepeatDiffers = errors.New("sqlite: a successful record has had another result when it was repeated")

// repeatOperation runs a successful operation again, and returns an error unless it has the same effect. Clients and
// stamps get the result of the first run, so they would not notice a difference. In a Rehearsal, the error makes the
// request that has caused the rollback run in the background, where no other request has to be repeated for it.
func (w *writer) repeatOperation(op operation, fresh bool) error {
	if op.control != "" {
		return w.control(op.control)
	}
	w.temporary = op.temporary
	results, f, err := w.tryExec(op, fresh)
	switch {
	case err != nil:
		return err
	case f != nil:
		return fmt.Errorf("%w: %w", errRepeatDiffers, f)
	case results.fingerprint(&op) != op.fingerprint:
		return errRepeatDiffers
	}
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
	w.forgetSchema()
	w.done = w.done[:w.mark]
	marked := w.marked
	w.mark, w.marked = -1, false
	if !marked {
		return nil
	}
	if err := w.rollBack(sqlToMark, sqlUnmark); err != nil || !w.rules.undoesStatistics {
		return err
	}
	return w.reloadAfterRollback()
}

// control runs a statement that is not a record, but has to be repeated with the records. An example is a savepoint
// statement in a client's transaction.
func (w *writer) control(sql string) error {
	w.forgetSchema()
	w.done = append(w.done, operation{control: sql})
	return recovering(func() error {
		err := w.c.db.Exec(sql)
		if strings.HasPrefix(sql, "ROLLBACK") {
			w.keys.afterRollback()
		}
		return err
	})
}

// detach hands the writer over to a Lane, which uses it on a background goroutine. ctx is the Lane's
// context. The writer's transaction must be empty.
func (w *writer) detach(ctx context.Context) {
	w.ctx, w.detached, w.mark = ctx, true, -1
	w.freeMemory = measuredMemory()
}

// attach takes the writer back from a Lane's background goroutine. It rolls back the Lane's transaction
// unless keep is true.
func (w *writer) attach(keep bool) error {
	w.ctx, w.detached, w.aborted, w.large = context.Background(), false, false, keep
	w.trusted = false
	if keep {
		return w.keys.reset()
	}
	return w.discard()
}

// discard rolls back a transaction that has run in the background, and begins the next transaction.
func (w *writer) discard() error {
	w.done = nil
	if w.temporary {
		return w.dropTemporary()
	}
	// An interrupted statement may have lost the connection. Its error was discarded, so reconnect here.
	if w.c.abandoned {
		return w.reconnect()
	}
	w.log.invalidate()
	return w.rollbackAll()
}

// forgetOperations clears the list of operations to repeat after a rollback. It is called at the end of a
// transaction.
func (w *writer) forgetOperations() {
	clear(w.done)
	w.done, w.mark, w.marked, w.repeated = w.done[:0], -1, false, 0
}

// rollbackAll rolls the transaction back, and begins the next one.
func (w *writer) rollbackAll() error {
	if !w.c.db.GetAutocommit() {
		if err := recovering(func() error { return w.c.exec("ROLLBACK") }); err != nil {
			return w.reconnect()
		}
	}
	return errors.Join(w.keys.reset(), w.reloadSchema(), w.begin())
}

// spill writes the changed pages to the WAL, so that the commit has little left to do.
func (w *writer) spill() error {
	if w.location.Path == "" {
		return nil
	}
	return w.c.db.CacheFlush()
}
