package sqlite

import (
	"errors"
	"fmt"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// SQLite counts the violations of deferred foreign keys, and commits only at a count of 0. The
// records of an entry share one commit, so each must check the count itself. It becomes negative if
// a record mends a violation that was made while foreign keys were off.

// formatExactForeignKeys is the format from which a record leaves no negative count behind, which
// hides the violations of later records, and cannot store rows that refer to the replay log.
const formatExactForeignKeys = 8

// maxViolations is how many rows that violate a foreign key are listed.
const maxViolations = 5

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
func (w *writer) checkForeignKeys(format uint64) error {
	exact := format >= formatExactForeignKeys
	deferred, postponed := w.c.host.violations()
	switch {
	case exact && w.keys.wereOff: // the count is wrong in either direction
	case deferred > 0 || postponed > 0 || exact && deferred+postponed != 0:
		return errForeignKey
	case !w.keys.wereOff:
		return nil
	}
	return w.c.bounded(w.newBudget(), func() error {
		if exact {
			if err := w.checkReplayLogChildren(); err != nil {
				return err
			}
		}
		return w.checkAllRows()
	})
}

// checkAllRows refuses the rows of any table that violate a foreign key.
func (w *writer) checkAllRows() error {
	var broken []string
	err := w.c.queryEach("PRAGMA foreign_key_check", func(check *sqlite3.Stmt) error {
		if len(broken) == maxViolations {
			broken = append(broken, "and more")
			return errEnough
		}
		row := "a row of " + check.ColumnText(0)
		if check.ColumnType(1) != sqlite3.NULL {
			row = fmt.Sprintf("row %d of %s", check.ColumnInt64(1), check.ColumnText(0))
		}
		broken = append(broken, row+" has no row in "+check.ColumnText(2))
		return nil
	})
	if len(broken) == 0 || err != nil && !errors.Is(err, errEnough) {
		return err
	}
	return refuseAs(sqlite3.CONSTRAINT_FOREIGNKEY, "%s: %s", errForeignKey.Message, strings.Join(broken, ", "))
}

// checkReplayLogChildren refuses rows that refer to the replay log. Each node prunes that by
// itself, so they would be violations on some nodes only.
func (w *writer) checkReplayLogChildren() error {
	const children = "SELECT name FROM sqlite_schema WHERE type = 'table' AND sql LIKE '%" + replayTable + "%'"
	return w.c.queryEach(children, func(row *sqlite3.Stmt) error {
		table := sqlite3.QuoteIdentifier(row.ColumnText(0))
		return w.c.queryEach("PRAGMA main.foreign_key_list("+table+")", func(key *sqlite3.Stmt) error {
			if !syntax.IsStoreTable(key.ColumnText(2)) {
				return nil
			}
			column := sqlite3.QuoteIdentifier(key.ColumnText(3))
			refers := "SELECT 1 FROM main." + table + " WHERE " + column + " NOT NULL"
			return w.c.queryEach(refers, func(*sqlite3.Stmt) error { return errReservedTable })
		})
	})
}
