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

// foreignKeys enforces the foreign keys on a writing connection.
type foreignKeys struct {
	c             *conn
	log           *changeLog
	newBudget     func() *budget // returns the budget for a check
	schemaChanged func()

	keySettings
	orphans []tableOrphans // the counts of noteOrphans, or nil if there were no orphans
}

// keySettings holds the foreign key settings that a client has changed. They last until the end of the
// record or, for a transaction that spans entries, until the end of that transaction.
type keySettings struct {
	off          bool
	wereOff      bool
	deferred     bool
	keepsOrphans bool // true after PRAGMA foreign_keys=UNCHECKED
}

// perform carries out the action of x, a statement that is not passed to SQLite, such as PRAGMA foreign_keys.
func (k *foreignKeys) perform(x *record.SQLStatement, rules rules) error {
	switch x.Action {
	case record.SQLForeignKeysOff:
		return k.turnOff(string(x.SQL), rules)
	case record.SQLForeignKeysOn:
		k.off = false
		return k.enforce(true)
	case record.SQLDeferForeignKey:
		k.deferred = true
		return k.c.db.Exec("PRAGMA defer_foreign_keys=1")
	}
	return nil
}

// turnOff carries out the given PRAGMA foreign_keys.
func (k *foreignKeys) turnOff(pragma string, rules rules) error {
	switch {
	case !rules.allowsOrphans:
	case syntax.KeepsOrphans(pragma):
		if err := k.allowOrphans(); err != nil {
			return err
		}
		k.keepsOrphans = true
	case !k.wereOff:
		if err := k.noteOrphans(); err != nil {
			return err
		}
	}
	k.off, k.wereOff = true, true
	return k.enforce(false)
}

// enforce turns foreign key enforcement on or off. Unlike PRAGMA foreign_keys, it works inside a
// transaction.
func (k *foreignKeys) enforce(on bool) error {
	k.log.forgetStatements()
	_, err := k.c.db.Config(sqlite3.DBCONFIG_ENABLE_FKEY, on)
	return err
}

// reset restores the default foreign key settings.
func (k *foreignKeys) reset() (err error) {
	was := k.keySettings
	k.keySettings, k.orphans = keySettings{}, nil
	if was.off {
		err = k.enforce(true)
	}
	if was.deferred {
		err = errors.Join(err, k.c.db.Exec("PRAGMA defer_foreign_keys=0"))
	}
	return err
}

// check refuses a record that leaves rows that violate a foreign key.
func (k *foreignKeys) check(rules rules) error {
	exact := rules.exactForeignKeys
	deferred, postponed := k.c.host.Violations()
	switch {
	// SQLite's violation count is unreliable if enforcement was off, so all rows are checked below.
	case exact && k.wereOff:
	case deferred > 0 || postponed > 0 || exact && deferred+postponed != 0:
		return errForeignKey
	case !k.wereOff:
		return nil
	}
	return k.c.bounded(k.newBudget(), func() error {
		if exact {
			if err := k.checkReplayLogChildren(); err != nil {
				return err
			}
		}
		switch {
		case k.keepsOrphans:
			return nil
		case k.orphans != nil:
			return k.checkOrphans()
		}
		return k.checkAllRows()
	})
}

// checkAllRows returns a refusal if a row of any table violates a foreign key.
func (k *foreignKeys) checkAllRows() error {
	var broken []string
	err := k.c.queryEach("PRAGMA foreign_key_check", func(check *sqlite3.Stmt) error {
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
func (k *foreignKeys) checkReplayLogChildren() error {
	const children = "SELECT name FROM sqlite_schema WHERE type = 'table' AND sql LIKE '%" + replayTable + "%'"
	return k.c.queryEach(children, func(row *sqlite3.Stmt) error {
		table := sqlite3.QuoteIdentifier(row.ColumnText(0))
		return k.c.queryEach("PRAGMA main.foreign_key_list("+table+")", func(key *sqlite3.Stmt) error {
			if !syntax.IsStoreTable(key.ColumnText(2)) {
				return nil
			}
			column := sqlite3.QuoteIdentifier(key.ColumnText(3))
			refers := "SELECT 1 FROM main." + table + " WHERE " + column + " NOT NULL"
			return k.c.queryEach(refers, func(*sqlite3.Stmt) error { return errReservedTable })
		})
	})
}
