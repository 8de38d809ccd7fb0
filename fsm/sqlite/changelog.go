package sqlite

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// changeLog collects which rows a record changes, as SQLite's preupdate hook tells them.
//
// While the hook is set, SQLite deletes each row of a table on its own, where it would
// otherwise clear the whole table at once. That counts as more steps, and is slow for a
// large table. So the hook is set before statements are compiled, which gives the same
// program on all nodes, except for the statement that only clears a table: its first rows
// are listed before.
type changeLog struct {
	c      *conn
	tables []string           // that were changed
	rows   []record.SQLChange // in order
	more   bool

	exact     bool           // the record follows record.FormatSQLTables; see tables.go
	drops     map[string]int // see lastDrops
	temporary []string       // folded names of the tables that exist only within the record

	// Of the current statement.
	may     []string           // the tables that it may change
	alters  []string           // the tables that it changes without listing rows
	told    int                // how many rows SQLite has told
	newest  string             // the table of the last one
	ignored bool               // whether its rows are
	cleared []record.SQLChange // the first rows of the table that it clears; nil = it does something else
	first   int                // index of its first row in rows
	before  int64              // total changes before it

	// What is known about tables, until the schema changes.
	keyless map[string]bool // by name, whether they have no row ids
	virtual map[string]bool // by foldName; nil = to be read again
	shadow  map[string]bool // by name
}

// begin starts the changes of a record.
func (l *changeLog) begin(op operation) {
	l.tables, l.rows, l.more = nil, nil, false
	if l.exact = op.format >= record.FormatSQLTables; l.exact {
		l.drops = lastDrops(op.x.Statements)
	}
	l.c.db.PreUpdateHook(l.row)
}

func (l *changeLog) end() {
	l.exact, l.drops, l.temporary = false, nil, nil
	l.c.db.PreUpdateHook(nil)
}

// forget is called when the schema may have changed.
func (l *changeLog) forget() { l.keyless, l.virtual, l.shadow = nil, nil, nil }

// changes returns the changes since begin.
func (l *changeLog) changes() *record.SQLChanges {
	slices.Sort(l.tables)
	return &record.SQLChanges{Tables: l.tables, Rows: l.rows, More: l.more}
}

// row is called by SQLite before it changes a row.
func (l *changeLog) row(u sqlite3.PreUpdateData) {
	if u.Table != l.newest {
		l.newest = u.Table
		// Others hold the data of virtual tables, or are SQLite's own.
		l.ignored = !slices.Contains(l.may, u.Table)
		if !l.ignored {
			l.table(u.Table)
		}
	}
	if l.ignored {
		return
	}
	l.told++
	switch {
	case u.Op == sqlite3.AUTH_INSERT:
		l.add(u.Table, record.SQLInsert, u.NewRowID)
	case u.Op == sqlite3.AUTH_DELETE:
		l.add(u.Table, record.SQLDelete, u.OldRowID)
	case u.OldRowID == u.NewRowID:
		l.add(u.Table, record.SQLUpdate, u.NewRowID)
	default:
		l.add(u.Table, record.SQLDelete, u.OldRowID)
		l.add(u.Table, record.SQLInsert, u.NewRowID)
	}
}

func (l *changeLog) table(name string) {
	if !slices.Contains(l.tables, name) {
		l.tables = append(l.tables, name)
	}
}

func (l *changeLog) add(table string, op record.SQLOp, rowID int64) {
	if len(l.rows) == record.MaxSQLChanges {
		l.more = true
		return
	}
	l.rows = append(l.rows, record.SQLChange{Table: table, Op: op, RowID: record.Some(uint64(rowID))})
}

// prepare compiles a statement whose changes are to be told, and must be followed by
// finish once it has run.
func (l *changeLog) prepare(sql []byte) (*statement, error) {
	l.told, l.newest, l.cleared = 0, "", nil
	l.first, l.before = len(l.rows), l.c.db.TotalChanges()
	s, err := l.prepareClearing(string(sql))
	if s == nil && err == nil {
		s, err = l.c.prepare(sql)
	}
	if err == nil {
		l.may, l.alters = s.writes, s.alters
	}
	return s, err
}

// prepareClearing compiles a statement that only clears a table, so that SQLite can do
// this at once. It returns nil for others.
func (l *changeLog) prepareClearing(sql string) (*statement, error) {
	table, ok := clearedTable(sql)
	if !ok {
		return nil, nil
	}
	err := l.readFirst(table)
	switch {
	case errors.Is(err, sqlite3.ERROR): // there is no such table, or it is a view
		return nil, nil
	case err != nil || l.cleared == nil:
		return nil, err
	}
	l.c.db.PreUpdateHook(nil)
	defer l.c.db.PreUpdateHook(l.row)
	return l.c.newStatement(sql)
}

// readFirst sets cleared to the first rows of a table, given as it is written in SQL.
func (l *changeLog) readFirst(table string) error {
	name := unquoted(table)
	virtual, err := l.isVirtual(name)
	if virtual || err != nil {
		return err
	}
	keyless, err := l.isKeyless(name)
	if err != nil {
		return err
	}
	query := "SELECT _rowid_ FROM " + table + " ORDER BY _rowid_" // unless a column has that name
	if keyless {
		query = "SELECT 0 FROM " + table
	}
	read := []record.SQLChange{}
	err = l.c.queryEach(fmt.Sprintf("%s LIMIT %d", query, record.MaxSQLChanges+1), func(row *sqlite3.Stmt) error {
		if row.ColumnType(0) != sqlite3.INTEGER {
			return sqlite3.ERROR
		}
		read = append(read, record.SQLChange{Op: record.SQLDelete, RowID: record.Some(uint64(row.ColumnInt64(0)))})
		return nil
	})
	l.cleared = read
	return err
}

// clearedTable returns the table of a statement that does nothing but clear it, as it is
// written there.
func clearedTable(sql string) (table string, ok bool) {
	l := lexer{text: sql}
	_, verb := l.next()
	_, from := l.next()
	kind, table := l.next()
	end, _ := l.next()
	for end == tokenSemicolon {
		end, _ = l.next()
	}
	return table, strings.EqualFold(verb, "DELETE") && strings.EqualFold(from, "FROM") && (kind == tokenWord || kind == tokenName) && end == tokenEnd
}

// finish completes the changes of a statement that has run.
func (l *changeLog) finish(s *statement) error {
	for _, name := range l.alters {
		l.table(name)
	}
	if s.schema {
		l.forget()
	}
	if l.c.db.TotalChanges() == l.before {
		return nil
	}
	if l.told == 0 && len(s.writes) == 1 && len(l.may) == 1 { // the table was cleared at once
		for _, row := range l.cleared {
			l.table(s.writes[0])
			l.add(s.writes[0], row.Op, int64(row.RowID.Value))
		}
	}
	for _, name := range l.may {
		if virtual, err := l.isVirtual(name); err != nil {
			return err
		} else if virtual {
			l.table(name)
		}
	}
	for i := l.first; i < len(l.rows); i++ {
		row := &l.rows[i]
		if row.RowID.Value != 0 { // SQLite tells 0 where there is none
			continue
		}
		if keyless, err := l.isKeyless(row.Table); err != nil {
			return err
		} else if keyless {
			row.RowID = record.Optional{}
		}
	}
	return nil
}

// isVirtual reports whether a table is virtual. The rows of such tables are not told.
func (l *changeLog) isVirtual(name string) (bool, error) {
	if l.virtual == nil {
		found := map[string]bool{}
		err := l.c.queryEach("SELECT lower(name) FROM sqlite_schema WHERE type='table' AND sql LIKE 'CREATE VIRTUAL%'", func(row *sqlite3.Stmt) error {
			found[row.ColumnText(0)] = true
			return nil
		})
		if err != nil {
			return false, err
		}
		l.virtual = found
	}
	if l.exact {
		return l.virtual[foldName(name)], nil
	}
	return l.virtual[strings.ToLower(name)], nil
}

// isKeyless reports whether the rows of a table have no ids.
func (l *changeLog) isKeyless(name string) (bool, error) {
	keyless, known := l.keyless[name]
	if known {
		return keyless, nil
	}
	// This pragma is about an index, or a table that is one.
	err := l.c.queryEach("PRAGMA index_info("+sqlite3.QuoteIdentifier(name)+")", func(*sqlite3.Stmt) error {
		keyless = true
		return nil
	})
	if err != nil {
		return false, err
	}
	if l.keyless == nil {
		l.keyless = map[string]bool{}
	}
	l.keyless[name] = keyless
	return keyless, nil
}
