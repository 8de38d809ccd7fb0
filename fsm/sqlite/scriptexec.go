package sqlite

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// maxResults is how many statements of a script return results. The others only count in the
// totals.
const maxResults = 1024

// maxViolations is how many rows that violate a foreign key are listed.
const maxViolations = 5

// execResult is the result of the statements of a record.
type execResult struct {
	total    record.SQLTotal
	results  []record.SQLResult
	changes  *record.SQLChanges // nil unless they are captured
	counters counters           // after the last statement
}

func newExecResult(x *record.SQLExec) execResult {
	n := len(x.Statements)
	if x.Script {
		n = min(n, maxResults)
	}
	return execResult{results: make([]record.SQLResult, 0, n)}
}

func (a *execResult) add(res record.SQLResult) {
	a.total.Statements++
	a.total.RowsAffected += res.RowsAffected
	a.total.LastInsertID = res.LastInsertID
	if len(a.results) < cap(a.results) {
		a.results = append(a.results, res)
	}
}

// result returns the result of x, which was refused if f is set.
func (a *execResult) result(x *record.SQLExec, f *fault.Error) record.Result {
	res := record.Result{Kind: x.Kind(), Fault: f, SQL: a.results}
	if x.Script {
		res.SQLTotal = a.total
	}
	return res
}

// foreignKeys is the state of foreign key enforcement until the end of a record, or of a
// transaction that spans entries.
type foreignKeys struct {
	off      bool
	wereOff  bool
	deferred bool
}

// perform performs the action that replaces a statement.
func (w *writer) perform(action record.SQLAction) error {
	keys := &w.keys
	switch action {
	case record.SQLForeignKeysOff, record.SQLForeignKeysOn:
		keys.off = action == record.SQLForeignKeysOff
		keys.wereOff = keys.wereOff || keys.off
		return w.enforceForeignKeys(!keys.off)
	case record.SQLDeferForeignKey:
		keys.deferred = true
		return w.c.db.Exec("PRAGMA defer_foreign_keys=1")
	}
	return nil
}

// enforceForeignKeys replaces the pragma foreign_keys, which has no effect inside a transaction.
func (w *writer) enforceForeignKeys(on bool) error {
	w.log.forgetStatements()
	_, err := w.c.db.Config(sqlite3.DBCONFIG_ENABLE_FKEY, on)
	return err
}

// resetForeignKeys resets the foreign key settings.
func (w *writer) resetForeignKeys() (err error) {
	keys := w.keys
	w.keys = foreignKeys{}
	if keys.off {
		err = w.enforceForeignKeys(true)
	}
	if keys.deferred {
		err = errors.Join(err, w.c.db.Exec("PRAGMA defer_foreign_keys=0"))
	}
	return err
}

// checkForeignKeys refuses a record that leaves rows that violate a foreign key.
func (w *writer) checkForeignKeys() error {
	open, _, err := w.c.db.Status(sqlite3.DBSTATUS_DEFERRED_FKS, false)
	if err == nil && open != 0 {
		err = errForeignKey
	}
	if err != nil || !w.keys.wereOff {
		return err
	}
	left := newBudget()
	left.Context = w.ctx
	w.c.db.SetInterrupt(left)
	defer w.c.db.SetInterrupt(context.Background())
	check, _, err := w.c.db.Prepare("PRAGMA foreign_key_check")
	if err != nil {
		return err
	}
	defer closeStatement(check)
	var broken []string
	for len(broken) <= maxViolations && check.Step() {
		row := "a row of " + check.ColumnText(0)
		if check.ColumnType(1) != sqlite3.NULL {
			row = fmt.Sprintf("row %d of %s", check.ColumnInt64(1), check.ColumnText(0))
		}
		broken = append(broken, row+" has no row in "+check.ColumnText(2))
	}
	if err := check.Err(); err != nil || len(broken) == 0 {
		return err
	}
	if len(broken) > maxViolations {
		broken[maxViolations] = "and more"
	}
	return refuseAs(sqlite3.CONSTRAINT_FOREIGNKEY, "%s: %s", errForeignKey.Message, strings.Join(broken, ", "))
}
