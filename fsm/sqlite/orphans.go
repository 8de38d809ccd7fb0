package sqlite

import (
	"errors"
	"slices"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// An orphan is a row that violates a foreign key. SQLite does not enforce foreign keys by default, so the databases
// that users bring often contain orphans, which they can store with PRAGMA foreign_keys=UNCHECKED. A later migration
// that turns foreign keys off may keep those orphans, but must not add any. Migrations copy and rename tables, which
// changes row ids and names, so the orphans are counted instead of identified.

// A database in which UNCHECKED has been used is marked by a trigger that never fires. The trigger has the name of the
// store's table, so clients can neither see nor change it. No orphans are counted or allowed without the mark.
const (
	sqlMarkOrphans = "CREATE TRIGGER main." + replayTable + " AFTER UPDATE ON " + replayTable + " BEGIN SELECT 1; END"
	sqlOrphansMark = "SELECT 1 FROM main.sqlite_schema WHERE type = 'trigger' AND name = '" + replayTable + "'"
)

// tableOrphans describes the foreign key violations in a table.
type tableOrphans struct {
	table string
	count int64
	// invalid is the reason why SQLite cannot check the table, such as a foreign key to a column that is not unique.
	invalid error
}

// errUncounted means that a suspect is an orphan, but may have been one before. To find out, the transaction must run
// again with operation.countsFirst. Counting in every transaction would instead make each write scan all tables.
var errUncounted = errors.New("sqlite: the orphans have not been counted")

func (k *foreignKeys) isMarked() (bool, error) {
	marks, err := k.c.countRows(sqlOrphansMark)
	return marks > 0, err
}

// allowOrphans marks the database, unless it has the mark already.
func (k *foreignKeys) allowOrphans() error {
	if marked, err := k.isMarked(); marked || err != nil {
		return err
	}
	k.schemaChanged()
	return k.c.db.Exec(sqlMarkOrphans)
}

// countIfMarked makes a transaction in a marked database count orphans instead of collecting suspects.
func (k *foreignKeys) countIfMarked(q *quota) error {
	if marked, err := k.isMarked(); !marked || err != nil {
		return err
	}
	k.watching = false
	return k.noteOrphans(q)
}

// noteOrphans counts the orphans that existed when the transaction first turned foreign keys off. No statement may have
// affected a foreign key since then.
func (k *foreignKeys) noteOrphans(q *quota) error {
	if marked, err := k.isMarked(); !marked || err != nil {
		return err
	}
	if err := q.spendAll(); err != nil {
		return err
	}
	if k.hasViolations() {
		return nil // The transaction has caused violations itself, which must not be taken for existing orphans.
	}
	return k.c.bounded(k.newBudget(), func() error {
		tables, err := k.c.countOrphans()
		violates := func(t tableOrphans) bool { return t.count > 0 || t.invalid != nil }
		if err == nil && slices.ContainsFunc(tables, violates) {
			k.orphans = tables
		}
		return err
	})
}

// checkOrphans returns a refusal if a table has more orphans than noteOrphans has found. The tables that were absent
// or empty may have as many orphans as the other tables have lost, so that a table can be renamed or copied.
func (k *foreignKeys) checkOrphans() error {
	tables, err := k.c.countOrphans()
	if err != nil {
		return err
	}
	earlier := map[string]tableOrphans{}
	var added int64
	for _, t := range k.orphans {
		earlier[syntax.FoldName(t.table)] = t
		added -= t.count
	}
	for _, t := range tables {
		added += t.count
	}
	for _, t := range tables {
		before, hadRows := earlier[syntax.FoldName(t.table)]
		if t.invalid != nil && before.invalid == nil {
			return t.invalid
		}
		if t.count > before.count && (hadRows || added > 0) {
			return refuseAs(sqlite3.CONSTRAINT_FOREIGNKEY, "%s: the number of violations in %s would rise from %d to %d",
				errForeignKey.Message, t.table, before.count, t.count)
		}
	}
	return nil
}

// countOrphans describes the tables that have foreign keys, ordered by name. It omits valid tables without rows.
func (c *conn) countOrphans() (tables []tableOrphans, err error) {
	const names = "SELECT name FROM main.sqlite_schema WHERE sql LIKE 'CREATE TABLE%REFERENCES%' ORDER BY name"
	err = c.queryEach(names, func(row *sqlite3.Stmt) error {
		t := tableOrphans{table: row.ColumnText(0)}
		name := sqlite3.QuoteIdentifier(t.table)
		t.count, t.invalid = c.countRows("PRAGMA main.foreign_key_check(" + name + ")")
		if t.invalid != nil && !c.concernsData(t.invalid) {
			return t.invalid
		}
		rows, err := c.countRows("SELECT 1 FROM main." + name + " LIMIT 1")
		if rows > 0 || t.invalid != nil {
			tables = append(tables, t)
		}
		return err
	})
	return tables, err
}

func (c *conn) countRows(sql string) (count int64, err error) {
	err = c.queryEach(sql, func(*sqlite3.Stmt) error {
		count++
		return nil
	})
	return count, err
}

// concernsData reports whether err is caused by the schema or the rows, and therefore occurs on every node.
func (c *conn) concernsData(err error) bool {
	f := c.refusal(err)
	return f != nil && !exceedsCost(f)
}
