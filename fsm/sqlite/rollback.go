package sqlite

import (
	"context"
	"errors"
	"fmt"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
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

// refuse rolls back a record after the error of a statement, and returns the record's fault.
// An error is a local failure.
func (w *writer) refuse(cause error) (*fault.Error, error) {
	var panicked *enginePanic
	if errors.As(cause, &panicked) {
		if w.space < writerSpace && panicked.outOfMemory() { // other nodes may have enough
			return nil, errors.Join(errWriterSpace, w.reconnect())
		}
		return errMemory(), w.reconnect()
	}
	w.forgetSchema()
	f := w.c.refusal(cause)
	if f == nil && errors.Is(cause, sqlite3.CORRUPT) && w.isIntact() {
		f = refuseAs(sqlite3.CORRUPT_VTAB, "the data of a virtual table is malformed")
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
		if w.detached {
			w.done, w.aborted = nil, true
		}
		return f, w.redo()
	}
	return f, errors.Join(w.c.exec(sqlUndo), w.c.exec(sqlKeep))
}

// forgetSchema drops what was cached for a schema that may be rolled back.
func (w *writer) forgetSchema() {
	w.log.invalidate()
	if w.schema {
		w.log.forgetStatements()
	}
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
		if !w.detached {
			w.repeated += op.cost
		}
		if op.control != "" {
			if err := w.control(op.control); err != nil {
				return err
			}
		} else if _, f, err := w.tryExec(op, true); err != nil {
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
	if !w.marked {
		return w.unmark()
	}
	return errors.Join(w.c.exec(sqlToMark), w.unmark())
}

// control runs a statement about a savepoint of a client.
func (w *writer) control(sql string) error {
	w.forgetSchema()
	w.done = append(w.done, operation{control: sql})
	return w.c.db.Exec(sql)
}

// detach prepares the writer for a lane that ends with ctx. It is called between entries.
func (w *writer) detach(ctx context.Context) { w.ctx, w.detached, w.mark = ctx, true, -1 }

// attach takes the writer back from a lane, and rolls back its transaction unless keep is set.
func (w *writer) attach(keep bool) error {
	w.ctx, w.detached, w.aborted, w.large = context.Background(), false, false, keep
	if keep {
		return w.resetForeignKeys()
	}
	w.done = nil
	w.log.invalidate()
	if !w.c.db.GetAutocommit() {
		if err := w.c.exec("ROLLBACK"); err != nil {
			return err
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
