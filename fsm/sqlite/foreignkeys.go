package sqlite

import (
	"cmp"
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
	evidence

	// The fields below describe the current statement.
	watched  map[string]*relations // the tables whose rows may become suspects
	firstRow int                   // the index in suspects.rows of the statement's first suspect
}

// evidence is what a transaction has collected for the check at its end. A refused record must leave it as it was,
// because a node that repeats the transaction on a new connection skips that record.
type evidence struct {
	suspects suspects
	// watching is true while the suspects cover all changes since foreign keys were turned off. The orphans have not been
	// counted then.
	watching bool
	affected bool           // a watched statement may have changed the number of orphans
	orphans  []tableOrphans // the counts of noteOrphans, or nil if there were no orphans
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
func (k *foreignKeys) perform(x *record.SQLStatement, op *operation) error {
	switch x.Action {
	case record.SQLForeignKeysOff:
		return k.turnOff(string(x.SQL), op)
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
func (k *foreignKeys) turnOff(pragma string, op *operation) error {
	switch {
	case !op.rules.allowsOrphans:
	case syntax.KeepsOrphans(pragma):
		if err := k.allowOrphans(); err != nil {
			return err
		}
		k.keepsOrphans, k.watching = true, false
	case !k.wereOff:
		if err := k.beginUnenforced(op); err != nil {
			return err
		}
	}
	k.off, k.wereOff = true, true
	return k.enforce(false)
}

// beginUnenforced is called when a transaction first turns foreign keys off.
func (k *foreignKeys) beginUnenforced(op *operation) error {
	if !op.rules.checksChangedKeys || op.countsFirst || k.hasViolations() {
		return k.noteOrphans(op.quota)
	}
	k.watching = true
	if k.suspects.isEmpty() {
		return nil
	}
	return k.countIfMarked(op.quota) // The transaction has changed the schema; see countInTime.
}

// hasViolations reports whether SQLite has counted violations that it has deferred.
func (k *foreignKeys) hasViolations() bool {
	deferred, postponed := k.c.host.Violations()
	return deferred != 0 || postponed != 0
}

// afterRollback must follow a rollback to a client's savepoint, which can bring back violations from before foreign
// keys were turned off.
func (k *foreignKeys) afterRollback() {
	if k.watching && k.hasViolations() {
		k.suspects.all = true
	}
}

// mayNeedLongCheck reports whether check may have to read tables.
func (k *foreignKeys) mayNeedLongCheck() bool {
	return k.wereOff && (!k.watching || !k.suspects.isEmpty())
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
	k.keySettings, k.evidence = keySettings{}, evidence{}
	if was.off {
		err = k.enforce(true)
	}
	if was.deferred {
		err = errors.Join(err, k.c.db.Exec("PRAGMA defer_foreign_keys=0"))
	}
	return err
}

// check refuses a record that leaves rows that violate a foreign key. It may return errUncounted. The quota may be nil.
func (k *foreignKeys) check(rules rules, q *quota) error {
	exact := rules.exactForeignKeys
	deferred, postponed := k.c.host.Violations()
	switch {
	// SQLite's violation count is unreliable if enforcement was off, so the rows are checked below.
	case exact && k.wereOff:
	case deferred > 0 || postponed > 0 || exact && deferred+postponed != 0:
		return errForeignKey
	case !k.wereOff:
		return nil
	}
	if exact {
		if err := k.c.bounded(k.newBudget(), k.checkReplayLogChildren); err != nil {
			return err
		}
	}
	if k.keepsOrphans {
		return nil
	}
	if k.watching {
		if cleared, err := k.clearsSuspects(q); cleared || err != nil {
			return err
		}
	}
	return k.c.bounded(k.newBudget(), func() error { return k.checkAllTables(q) })
}

// checkAllTables returns a refusal if the transaction has added an orphan to any table.
func (k *foreignKeys) checkAllTables(q *quota) error {
	if err := q.spendAll(); err != nil {
		return err
	}
	if k.watching {
		if marked, err := k.isMarked(); marked || err != nil {
			return cmp.Or(err, errUncounted)
		}
	}
	if k.orphans != nil {
		return k.checkOrphans()
	}
	return k.checkAllRows()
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
