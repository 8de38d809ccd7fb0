package sqlite

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// statementError is the error of one statement of a record.
type statementError struct {
	statement int
	of        *record.SQLExec
	err       error
}

func (f *statementError) Error() string { return fmt.Sprintf("statement %d: %v", f.statement, f.err) }
func (f *statementError) Unwrap() error { return f.err }

// refuse rolls back a record after an error, and returns the record's fault. An error is a local
// failure.
func (w *writer) refuse(cause error, format uint64) (*fault.Error, error) {
	f, lost := w.c.classify(cause)
	if lost != nil {
		return w.refusePanic(lost)
	}
	if f == nil {
		return nil, cause
	}
	if f == errFull && format < formatFullIndex {
		f = errGrowth
	}
	w.forgetSchema()
	return locate(*f, cause), w.rollbackRecord()
}

// refusePanic is refuse after a panic of the engine.
func (w *writer) refusePanic(p *enginePanic) (*fault.Error, error) {
	if w.c.host.ioErr != nil {
		return nil, p
	}
	if w.space < writerSpace && p.outOfMemory() { // other nodes may have enough
		return nil, errors.Join(errWriterSpace, w.reconnect())
	}
	return errMemory(), w.reconnect()
}

// locate adds to f which of several statements has caused it.
func locate(f fault.Error, cause error) *fault.Error {
	var failed *statementError
	if !errors.As(cause, &failed) || len(failed.of.Statements) == 1 {
		return &f
	}
	if failed.of.Script {
		sql := failed.of.Statements[failed.statement].SQL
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
	return w.rollBack(sqlUndo, sqlKeep)
}

// rollBack returns to a savepoint that was set after w.done, and releases it. If that fails, or the
// transaction could not commit afterwards, it reaches the same state on a new connection.
func (w *writer) rollBack(rollback, release string) error {
	err := recovering(func() error { return cmp.Or(w.c.exec(rollback), w.c.exec(release), w.prepareCommit()) })
	if err == nil || w.c.host.ioErr != nil {
		return err
	}
	return w.reconnect()
}

// forgetSchema drops what was cached for a schema that may be rolled back.
func (w *writer) forgetSchema() {
	w.log.invalidate()
	if w.schema {
		w.log.forgetStatements()
	}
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
	return w.repeat(true)
}

// redo begins the entry's transaction again and repeats the entry so far.
func (w *writer) redo() error {
	if err := w.begin(); err != nil {
		return err
	}
	return w.repeat(false)
}

// repeat runs the operations of the entry again; fresh is as for tryExec. On a new connection they
// have the results of the first run, for the reasons for which they have those on every node.
func (w *writer) repeat(fresh bool) error {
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
		if op.control != "" {
			if err := w.control(op.control); err != nil {
				return err
			}
		} else if _, f, err := w.tryExec(op, fresh); err != nil {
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
	w.forgetSchema()
	w.done = w.done[:w.mark]
	marked := w.marked
	w.mark, w.marked = -1, false
	if !marked {
		return nil
	}
	return w.rollBack(sqlToMark, sqlUnmark)
}

// control runs a statement about a savepoint of a client.
func (w *writer) control(sql string) error {
	w.forgetSchema()
	w.done = append(w.done, operation{control: sql})
	return recovering(func() error { return w.c.db.Exec(sql) })
}

// detach prepares the writer for a lane that ends with ctx. It is called between entries.
func (w *writer) detach(ctx context.Context) { w.ctx, w.detached, w.mark = ctx, true, -1 }

// attach takes the writer back from a lane, and rolls back its transaction unless keep is set.
func (w *writer) attach(keep bool) error {
	w.ctx, w.detached, w.aborted, w.large = context.Background(), false, false, keep
	w.trusted = false
	if keep {
		return w.resetForeignKeys()
	}
	return w.discard()
}

// discard rolls back the transaction of a lane, and begins the next transaction.
func (w *writer) discard() error {
	w.done = nil
	if w.temporary {
		return w.dropTemporary()
	}
	if w.c.abandoned { // by an interrupted step, whose error nobody has seen
		return w.reconnect()
	}
	w.log.invalidate()
	return w.rollbackAll()
}

// forgetOperations is called at the end of a transaction, when its operations need not be repeated anymore.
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
	return errors.Join(w.resetForeignKeys(), w.reloadSchema(), w.begin())
}

// spill writes the changed pages to the WAL, so that the commit has little left to do.
func (w *writer) spill() error {
	if w.location.path == "" {
		return nil
	}
	return w.c.db.CacheFlush()
}
