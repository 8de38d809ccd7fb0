package sqlite

import (
	"errors"
	"fmt"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// SQLite counts the violations of deferred foreign keys, and commits only if the count is 0. The records of
// an entry share one commit, so each record must check the count itself. The count becomes negative if a
// record repairs a violation that was introduced while foreign keys were off.

// maxViolations is the maximum number of rows that a foreign key error lists.
const maxViolations = 5

// foreignKeys holds the foreign key settings that a client has changed. They last until the end of the
// record or, for a transaction that spans entries, until the end of that transaction.
type foreignKeys struct {
	off          bool
	wereOff      bool
	deferred     bool
	keepsOrphans bool // true after PRAGMA foreign_keys=UNCHECKED
}

// perform carries out the action of x, a statement that is not passed to SQLite, such as PRAGMA foreign_keys.
func (w *writer) perform(x *record.SQLStatement) error {
	keys := &w.keys
	switch x.Action {
	case record.SQLForeignKeysOff:
		return w.turnForeignKeysOff(string(x.SQL))
	case record.SQLForeignKeysOn:
		keys.off = false
		return w.enforceForeignKeys(true)
	case record.SQLDeferForeignKey:
		keys.deferred = true
		return w.c.db.Exec("PRAGMA defer_foreign_keys=1")
	}
	return nil
}

// turnForeignKeysOff carries out the given PRAGMA foreign_keys.
func (w *writer) turnForeignKeysOff(pragma string) error {
	keys := &w.keys
	switch {
	case w.format < record.FormatOrphans:
	case syntax.KeepsOrphans(pragma):
		if err := w.allowOrphans(); err != nil {
			return err
		}
		keys.keepsOrphans = true
	case !keys.wereOff:
		if err := w.noteOrphans(); err != nil {
			return err
		}
	}
	keys.off, keys.wereOff = true, true
	return w.enforceForeignKeys(false)
}

// enforceForeignKeys turns foreign key enforcement on or off. Unlike PRAGMA foreign_keys, it works inside a
// transaction.
func (w *writer) enforceForeignKeys(on bool) error {
	w.log.forgetStatements()
	_, err := w.c.db.Config(sqlite3.DBCONFIG_ENABLE_FKEY, on)
	return err
}

// resetForeignKeys resets the foreign key settings.
func (w *writer) resetForeignKeys() (err error) {
	keys := w.keys
	w.keys, w.orphans = foreignKeys{}, nil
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
	exact := format >= record.FormatExactForeignKeys
	deferred, postponed := w.c.host.Violations()
	switch {
	// SQLite's violation count is unreliable if enforcement was off, so all rows are checked below.
	case exact && w.keys.wereOff:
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
		switch {
		case w.keys.keepsOrphans:
			return nil
		case w.orphans != nil:
			return w.checkOrphans()
		}
		return w.checkAllRows()
	})
}

// checkAllRows returns a refusal if a row of any table violates a foreign key.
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

// checkReplayLogChildren returns a refusal if any row has a foreign key that references the replay log.
// Each node prunes the replay log independently, so such a row would be a violation on some nodes only.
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
