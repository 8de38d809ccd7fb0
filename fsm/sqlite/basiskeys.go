package sqlite

import (
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/engine"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/fsm/sqlite/watch"
)

// keysOf returns the keys that a query of r depends on, or nil if only its pages can tell.
func (r *Reader) keysOf(seeks *watch.Seeks) ([]watch.Key, error) {
	catalog := r.readers.journal.Catalog(r.version)
	if catalog == nil {
		return nil, nil // The schema has changed, so the query will run again in any case.
	}
	return seeks.Keys(func(root uint32) (*watch.Table, error) {
		if table := catalog.TableOf(root); table != nil {
			return table, nil
		}
		var table *watch.Table
		err := r.dropOnFailure(func() (err error) {
			table, err = r.c.describeTable(catalog, root)
			return err
		})
		if err != nil {
			return nil, err
		}
		catalog.Add(table)
		return table, nil
	})
}

// describeTable describes the table that has a tree with the given root page.
func (c *conn) describeTable(catalog *watch.Catalog, root uint32) (*watch.Table, error) {
	roots, err := catalog.RootsBeside(root, c.readOutline)
	if err != nil {
		return nil, err
	}
	name := roots.Table
	table := &watch.Table{Name: name}
	if table.Internal, err = c.isInternal(name); table.Internal || err != nil {
		table.Trees = []watch.Tree{{Root: root}}
		return table, err
	}
	withoutRowID, err := c.isWithoutRowID(name)
	if err != nil {
		return nil, err
	}
	stored, err := c.storedColumns(name)
	if err != nil {
		return nil, err
	}
	for root, tree := range roots.Trees {
		columns := []watch.Column{{Position: watch.RowID}}
		if tree != name || withoutRowID {
			if columns, err = c.leadingColumns(tree, stored); err != nil {
				return nil, err
			}
		}
		table.Trees = append(table.Trees, watch.Tree{Root: root, Columns: columns})
	}
	return table, nil
}

// readOutline lists the trees of the schema.
func (c *conn) readOutline() (watch.Outline, error) {
	const query = "SELECT type, name, lower(tbl_name), rootpage FROM main.sqlite_schema WHERE rootpage > 0"
	outline, byTable := watch.Outline{}, map[string]*watch.Roots{}
	err := c.queryEach(query, func(row *sqlite3.Stmt) error {
		name, table, root := row.ColumnText(1), row.ColumnText(2), uint32(row.ColumnInt64(3))
		roots := byTable[table]
		if roots == nil {
			roots = &watch.Roots{Trees: map[uint32]string{}}
			byTable[table] = roots
		}
		if row.ColumnText(0) == "table" {
			roots.Table = name
		}
		roots.Trees[root], outline[root] = name, roots
		return nil
	})
	return outline, err
}

// isInternal reports whether a table belongs to SQLite, or may be a shadow table. The preupdate hook misses some
// changes of these tables.
func (c *conn) isInternal(table string) (internal bool, err error) {
	if table == "" || strings.HasPrefix(syntax.FoldName(table), "sqlite_") {
		return true, nil
	}
	cut := strings.LastIndexByte(table, '_')
	if cut < 0 || !isShadowSuffix(table[cut+1:]) {
		return false, nil
	}
	query := "SELECT 1 FROM main.sqlite_schema WHERE type = 'table' AND rootpage = 0 AND name COLLATE NOCASE = " +
		sqlite3.Quote(table[:cut])
	err = c.queryEach(query, func(*sqlite3.Stmt) error {
		internal = true
		return nil
	})
	return internal, err
}

// storedColumns returns the columns of a table by position, except for the virtual columns.
func (c *conn) storedColumns(table string) (map[int]watch.Column, error) {
	const virtual = 2 // the value of the column "hidden"
	columns := map[int]watch.Column{}
	err := c.queryEach("PRAGMA main.table_xinfo("+sqlite3.QuoteIdentifier(table)+")", func(row *sqlite3.Stmt) error {
		if position := row.ColumnInt(0); row.ColumnInt(6) != virtual {
			columns[position] = watch.Column{Position: position, DefaultSize: defaultSize(row.ColumnText(4))}
		}
		return nil
	})
	return columns, err
}

// defaultSize returns watch.Column.DefaultSize for the text of a default. Some ORMs spell out DEFAULT NULL for every column.
func defaultSize(text string) int {
	if strings.EqualFold(text, "NULL") {
		return 0
	}
	return len(text)
}

// leadingColumns returns watch.Tree.Columns for an index or a WITHOUT ROWID table.
func (c *conn) leadingColumns(tree string, stored map[int]watch.Column) (columns []watch.Column, err error) {
	ended := false
	err = c.queryEach("PRAGMA main.index_xinfo("+sqlite3.QuoteIdentifier(tree)+")", func(row *sqlite3.Stmt) error {
		column, isStored := stored[row.ColumnInt(1)]
		isKey := row.ColumnBool(5)
		ended = ended || !isKey || !isStored || !watch.KnowsCollation(row.ColumnText(4)) || len(columns) == engine.MaxKeyValues
		if !ended {
			columns = append(columns, column)
		}
		return nil
	})
	return columns, err
}

// reportRow tells the live queries about a row that the preupdate hook reports. Its values may be read only if
// readable is set.
func (l *changeLog) reportRow(u *sqlite3.PreUpdateData, readable bool) {
	if !l.c.host.InOutermostStatement() && u.Depth() > 0 {
		// A foreign key has led out of a shadow table. The statement of the virtual table may have been compiled without the
		// hook, in which case its triggers truncate tables unnoticed.
		l.writes.AddUnknownTables()
	}
	if !readable {
		l.writes.AddUnknownRows(u.Table)
	}
	if !l.writes.WantsRows(u.Table) {
		return
	}
	if u.Op != sqlite3.AUTH_INSERT {
		old := func(position int) (record.SQLValue, bool) { return borrowColumn(u.Old(position)) }
		l.writes.AddRow(u.Table, watch.Row{ID: u.OldRowID, Size: l.c.host.OldRowSize(), Value: old})
	}
	if u.Op != sqlite3.AUTH_DELETE {
		// The new values cost nothing, because the digest has read them already.
		changed := func(position int) (record.SQLValue, bool) { return borrowColumn(u.New(position)) }
		l.writes.AddRow(u.Table, watch.Row{ID: u.NewRowID, Value: changed})
	}
}

func borrowColumn(v sqlite3.Value, err error) (record.SQLValue, bool) {
	if err != nil {
		return record.SQLValue{}, false
	}
	return borrowValue(v), true
}
