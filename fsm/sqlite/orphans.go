package sqlite

import (
	"slices"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// An orphan is a row that violates a foreign key. SQLite does not enforce foreign keys by default, so the databases
// that users bring often contain orphans, which they can store with PRAGMA foreign_keys=UNCHECKED. A later migration
// that turns foreign keys off may keep those orphans, but must not add any. Migrations copy and rename tables, which
// changes row ids and names, so the orphans are counted instead of identified.

// tableOrphans is the number of foreign key violations in a table.
type tableOrphans struct {
	table string
	count int64
}

// noteOrphans counts the orphans that exist when a transaction first turns foreign keys off.
func (w *writer) noteOrphans() error {
	if deferred, postponed := w.c.host.violations(); deferred != 0 || postponed != 0 {
		return nil // The transaction has caused violations itself, which must not be taken for existing orphans.
	}
	// A limit would prevent clients from dropping a table that is too large to be checked.
	left := w.newBudget()
	left.setSteps(endlessSteps)
	return w.c.bounded(left, func() error {
		if err := w.checkAllRows(); !w.c.concernsData(err) {
			return err
		}
		tables, err := w.c.countOrphans()
		if slices.ContainsFunc(tables, func(t tableOrphans) bool { return t.count > 0 }) {
			w.orphans = tables
		}
		return err
	})
}

// checkOrphans returns a refusal if a table has more orphans than noteOrphans has found. New tables may have as many
// orphans as the other tables have lost, so that a table can be renamed.
func (w *writer) checkOrphans() error {
	tables, err := w.c.countOrphans()
	if err != nil {
		return err
	}
	before := map[string]int64{}
	var added int64
	for _, t := range w.orphans {
		before[syntax.FoldName(t.table)] = t.count
		added -= t.count
	}
	for _, t := range tables {
		added += t.count
	}
	for _, t := range tables {
		count, existed := before[syntax.FoldName(t.table)]
		if t.count > count && (existed || added > 0) {
			return refuseAs(sqlite3.CONSTRAINT_FOREIGNKEY, "%s: the number of violations in %s would rise from %d to %d",
				errForeignKey.Message, t.table, count, t.count)
		}
	}
	return nil
}

// countOrphans returns the number of orphans in each table, ordered by name. If SQLite cannot check a table, for
// example because a foreign key refers to a column that is not unique, all rows of the table count.
func (c *conn) countOrphans() (tables []tableOrphans, err error) {
	const names = "SELECT name FROM main.sqlite_schema WHERE type = 'table' ORDER BY name"
	err = c.queryEach(names, func(row *sqlite3.Stmt) error {
		name := sqlite3.QuoteIdentifier(row.ColumnText(0))
		count, err := c.countRows("PRAGMA main.foreign_key_check(" + name + ")")
		if c.concernsData(err) {
			count, err = c.countRows("SELECT 1 FROM main." + name)
		}
		tables = append(tables, tableOrphans{table: row.ColumnText(0), count: count})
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
