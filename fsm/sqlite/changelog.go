package sqlite

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// changeLog captures the rows that a record changes, through SQLite's preupdate hook.
//
// While the hook is set, SQLite deletes rows one by one where it would otherwise truncate the
// table, which is slow for a large table and counts as more steps. The hook is therefore set
// before statements are compiled, so that all nodes get the same program. The exception is an
// unconditional DELETE: it is compiled without the hook, after its first rows were read.
type changeLog struct {
	c   *conn
	all record.SQLChanges

	keyed     bool           // the record follows record.FormatSQLKeys; see primarykey.go
	exact     bool           // the record follows record.FormatSQLTables; see tables.go
	drops     map[string]int // see lastDrops
	temporary []string       // folded names of the tables that exist only within the record

	digests    bool   // the values of written rows are hashed; see rowdigest.go
	encodedRow []byte // the buffer in which a row is hashed

	rowsCounted bool // the record may have written a table with fullText.countsRows

	// State of the current statement.
	mayWrite  []string           // the tables that it may change
	alters    []string           // the tables that it changes without listing rows
	reported  int                // number of rows that the hook has reported
	truncated *record.SQLChanges // the first rows of the table that it truncates; nil for other statements
	first     int                // index of its first row in all
	before    int64              // total changes before it
	err       error              // why the hook could not read a key

	// Cached properties of tables, valid until the schema changes.
	withoutRowID map[string]bool        // by name
	virtual      map[string]bool        // by foldName; nil = not loaded
	shadow       map[string]bool        // by name
	loaded       map[string]fullText    // by name; see loadSettings
	primaryKeys  map[string]*primaryKey // by name
}

// begin starts capturing the changes of a record.
func (l *changeLog) begin(op operation) {
	l.all = record.SQLChanges{}
	l.keyed = op.format >= record.FormatSQLKeys
	l.digests = op.format >= record.FormatStamps
	if l.exact = op.format >= record.FormatSQLTables; l.exact {
		l.drops = lastDrops(op.x.Statements)
	}
	l.c.db.PreUpdateHook(l.row)
}

func (l *changeLog) end() {
	l.exact, l.drops, l.temporary = false, nil, nil
	l.rowsCounted, l.digests = false, false
	l.c.db.PreUpdateHook(nil)
}

// invalidate drops the cached properties of tables after a possible schema change.
func (l *changeLog) invalidate() {
	l.withoutRowID, l.virtual, l.shadow, l.loaded, l.primaryKeys = nil, nil, nil, nil, nil
}

// forgetStatements drops the cached statements when they may come to write other tables: SQLite
// would compile them again without updating statement.writes. Records before
// record.FormatSQLKeys keep them, and their events lack the rows of those tables.
func (l *changeLog) forgetStatements() {
	if l.keyed {
		l.c.clearCache()
	}
}

// changes returns the changes since begin.
func (l *changeLog) changes() *record.SQLChanges {
	all := l.all
	return &all
}

// row is the preupdate hook. It must run no SQL, which would count as steps of the statement.
func (l *changeLog) row(u sqlite3.PreUpdateData) {
	if u.Schema == tempSchema || !slices.Contains(l.mayWrite, u.Table) {
		return // a temporary or shadow table, or one of SQLite's own
	}
	if l.digests && !l.c.authorizer.quota.overdue() { // many rows may follow before a rehearsal is interrupted
		l.digestChange(&u)
	}
	l.all.AddTable(u.Table)
	if l.reported++; l.all.More {
		return
	}
	deleted := record.SQLChange{Table: u.Table, Op: record.SQLDelete, RowID: record.Some(uint64(u.OldRowID))}
	inserted := record.SQLChange{Table: u.Table, Op: record.SQLInsert, RowID: record.Some(uint64(u.NewRowID))}
	if u.Op != sqlite3.AUTH_INSERT {
		l.identify(&deleted, u.Old)
	}
	if u.Op != sqlite3.AUTH_DELETE {
		l.identify(&inserted, u.New)
	}
	switch {
	case u.Op == sqlite3.AUTH_INSERT:
		l.all.AddRow(inserted)
	case u.Op == sqlite3.AUTH_DELETE:
		l.all.AddRow(deleted)
	case u.OldRowID == u.NewRowID:
		updated := inserted
		updated.Op = record.SQLUpdate
		if deleted.Key != inserted.Key {
			updated.OldKey = deleted.Key
		}
		l.all.AddRow(updated)
	default:
		l.all.AddRow(deleted)
		l.all.AddRow(inserted)
	}
}

// prepare compiles a statement whose changes are captured. The caller must call start before
// running it, and finish afterwards.
func (l *changeLog) prepare(sql []byte, mayTruncate bool) (s *statement, err error) {
	l.reported, l.truncated, l.err = 0, nil, nil
	l.first, l.before = len(l.all.Rows), l.c.db.TotalChanges()
	if mayTruncate {
		s, err = l.prepareTruncate(string(sql))
	}
	if s == nil && err == nil {
		s, err = l.c.prepare(sql)
	}
	if err == nil {
		l.mayWrite, l.alters = s.writes, s.alters
	}
	return s, err
}

// start loads what the hook needs to know about the tables of the statement at index.
func (l *changeLog) start(s *statement, index int) error {
	if !l.exact {
		return nil
	}
	if err := l.dropInternal(s, index); err != nil || !l.keyed {
		return err
	}
	for _, name := range l.mayWrite {
		if _, err := l.primaryKey(name); err != nil {
			return err
		}
	}
	return nil
}

// prepareTruncate compiles an unconditional DELETE so that SQLite can truncate the table. It
// returns nil for other statements.
func (l *changeLog) prepareTruncate(sql string) (*statement, error) {
	table, ok := syntax.TruncatedTable(sql)
	if !ok {
		return nil, nil
	}
	err := l.readFirst(table)
	switch {
	case errors.Is(err, sqlite3.ERROR), errors.Is(err, sqlite3.AUTH): // it is no table of a client
		return nil, nil
	case err != nil || l.truncated == nil:
		return nil, err
	}
	l.c.db.PreUpdateHook(nil)
	defer l.c.db.PreUpdateHook(l.row)
	s, err := l.c.newStatement(sql)
	if err == nil && l.keyed && len(s.writes) > 1 { // a trigger could truncate another table unseen
		return nil, s.Close()
	}
	return s, err
}

// readFirst sets truncated to the first rows of a table, whose name may be quoted.
func (l *changeLog) readFirst(table string) error {
	name := syntax.Unquoted(table)
	if l.keyed {
		if quote := table[:1]; quote == `"` || quote == "`" {
			name = strings.ReplaceAll(name, quote+quote, quote)
		}
		return l.readFirstKeys(name)
	}
	virtual, err := l.isVirtual(name)
	if virtual || err != nil {
		return err
	}
	withoutRowID, err := l.isWithoutRowID(name)
	if err != nil {
		return err
	}
	query := "SELECT _rowid_ FROM " + table + " ORDER BY _rowid_" // unless a column has that name
	if withoutRowID {
		query = "SELECT 0 FROM " + table
	}
	read := &record.SQLChanges{}
	err = l.c.queryEach(fmt.Sprintf("%s LIMIT %d", query, record.MaxSQLChanges+1), func(row *sqlite3.Stmt) error {
		if row.ColumnType(0) != sqlite3.INTEGER {
			return sqlite3.ERROR
		}
		read.AddRow(record.SQLChange{Op: record.SQLDelete, RowID: record.Some(uint64(row.ColumnInt64(0)))})
		return nil
	})
	l.truncated = read
	return err
}

// finish completes the changes of a statement that has run.
func (l *changeLog) finish(s *statement) error {
	for _, name := range l.alters {
		l.all.AddTable(name)
	}
	if s.schema {
		l.invalidate()
	}
	if l.digests && slices.Contains(l.alters, s.creates) && syntax.FirstWord(s.SQL()) == "CREATE" {
		if err := l.digestTable(s.creates); err != nil {
			return err
		}
	}
	if l.err != nil || l.c.db.TotalChanges() == l.before {
		return l.err
	}
	if l.truncated != nil && l.reported == 0 && len(s.writes) == 1 && len(l.mayWrite) == 1 {
		for i := range l.truncated.Rows {
			l.truncated.Rows[i].Table = s.writes[0]
		}
		if len(l.truncated.Rows) > 0 || l.truncated.More {
			l.truncated.Tables = s.writes
		}
		l.all.Add(l.truncated)
	}
	for _, name := range l.mayWrite {
		if virtual, err := l.isVirtual(name); err != nil {
			return err
		} else if virtual {
			l.all.AddTable(name)
		}
	}
	for i := l.first; i < len(l.all.Rows) && !l.keyed; i++ {
		row := &l.all.Rows[i]
		if row.RowID.Value != 0 { // SQLite reports 0 for a row without an id
			continue
		}
		if withoutRowID, err := l.isWithoutRowID(row.Table); err != nil {
			return err
		} else if withoutRowID {
			row.RowID = record.Optional{}
		}
	}
	return nil
}

// isVirtual reports whether a table is virtual. The hook does not report the rows of such
// tables.
func (l *changeLog) isVirtual(name string) (bool, error) {
	if l.virtual == nil {
		found := map[string]bool{}
		const virtualTables = "SELECT lower(name) FROM sqlite_schema WHERE type='table' AND sql LIKE 'CREATE VIRTUAL%'"
		err := l.c.queryEach(virtualTables, func(row *sqlite3.Stmt) error {
			found[row.ColumnText(0)] = true
			return nil
		})
		if err != nil {
			return false, err
		}
		l.virtual = found
	}
	if l.exact {
		return l.virtual[syntax.FoldName(name)], nil
	}
	return l.virtual[strings.ToLower(name)], nil
}

// isWithoutRowID is conn.isWithoutRowID with a cache.
func (l *changeLog) isWithoutRowID(name string) (bool, error) {
	withoutRowID, known := l.withoutRowID[name]
	if known {
		return withoutRowID, nil
	}
	withoutRowID, err := l.c.isWithoutRowID(name)
	if err != nil {
		return false, err
	}
	if l.withoutRowID == nil {
		l.withoutRowID = map[string]bool{}
	}
	l.withoutRowID[name] = withoutRowID
	return withoutRowID, nil
}
