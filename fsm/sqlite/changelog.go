package sqlite

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/fsm/sqlite/watch"
	"github.com/kissvdb/kissvdb/internal/chars"
)

// changeLog captures the rows that a record changes, through SQLite's preupdate hook.
//
// The hook affects how statements are compiled: while it is set, SQLite deletes rows one by one where it
// would otherwise truncate the table, which takes more VM steps. So that all nodes count the same steps,
// the hook is set before statements are compiled. Only a DELETE without a WHERE clause is compiled without
// the hook, so that it stays fast on a large table. The first rows of that table are read beforehand, to be
// listed in the event.
type changeLog struct {
	c      *conn
	all    record.SQLChanges
	onRow  func(sqlite3.PreUpdateData) // sees every changed row of the main database
	writes *watch.Writes               // learns of the same rows, and of the truncated tables

	// keyed is true if the primary keys of changed rows are captured, as they are from record.FormatSQLKeys
	// on.
	keyed bool
	// exact is true if events omit internal tables and list both names of a renamed table, as they do from
	// record.FormatSQLTables on.
	exact     bool
	drops     map[string]int // the index of each table's last DROP TABLE in the record
	temporary []string       // the lowercase names of the tables that the record both creates and drops

	digests    bool   // the values of written rows are hashed; see rowdigest.go
	encodedRow []byte // the buffer in which a row is hashed

	// rowsCounted is true if the record may have written to a contentless_delete full-text table. See
	// fullText.countsRows.
	rowsCounted bool

	// The fields below describe the current statement.
	mayWrite  []string           // tables whose rows the statement may change
	alters    []string           // tables that the event lists without their rows
	reported  int                // number of rows that the hook has reported
	truncated *record.SQLChanges // the first rows of the table being truncated, or nil
	first     int                // the index in all.Rows of the statement's first row
	before    int64              // SQLite's total change count before the statement
	err       error              // the hook's error from reading a primary key

	// Cached properties of tables, valid until the schema changes.
	withoutRowID map[string]bool        // keyed by table name
	virtual      map[string]bool        // keyed by lowercase table name; nil until loaded
	shadow       map[string]bool        // keyed by table name
	loaded       map[string]fullText    // keyed by table name; see loadSettings
	primaryKeys  map[string]*primaryKey // keyed by table name
	relations    map[string]*relations  // keyed by table name
	definitions  *definitions           // nil until loaded
}

// begin starts capturing the changes of a record.
func (l *changeLog) begin(op operation) {
	l.all = record.SQLChanges{}
	l.keyed = op.rules.primaryKeys
	l.digests = op.rules.digestsRows
	if l.exact = op.rules.exactTables; l.exact {
		l.drops = lastDrops(op.x)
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
	l.relations, l.definitions = nil, nil
}

// forgetStatements clears the statement cache. It is called when cached statements may start to write to
// additional tables, for example because foreign keys are turned on. SQLite would recompile such a
// statement, but statement.writes would not list the additional tables, so their rows would not be
// captured. Records before record.FormatSQLKeys keep the cache, and their events do lack those rows.
func (l *changeLog) forgetStatements() {
	if l.keyed {
		l.c.statements.clear()
	}
}

// changes returns the changes since begin.
func (l *changeLog) changes() *record.SQLChanges {
	all := l.all
	return &all
}

// row is the preupdate hook. It must not run SQL, because that would count toward the steps of the client's
// statement.
func (l *changeLog) row(u sqlite3.PreUpdateData) {
	if u.Schema == tempSchema {
		return
	}
	l.onRow(u)                                     // A pointer would move u to the heap.
	listed := slices.Contains(l.mayWrite, u.Table) // Events omit shadow tables and SQLite's internal tables.
	// Skip the hashing if this is a trial run on the leader and its deadline has passed. Many more rows may
	// arrive before SQLite notices the deadline.
	hashes := listed && l.digests && !l.c.authorizer.quota.overdue()
	if hashes {
		l.digestChange(&u)
	}
	l.reportRow(&u, hashes)
	if !listed {
		return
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
		s, err = l.c.statements.prepare(sql)
	}
	if err == nil {
		l.mayWrite, l.alters = s.writes, s.alters
	}
	return s, err
}

// start loads the table properties that the preupdate hook needs while s runs. index is the position of s
// in its record.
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
	case errors.Is(err, sqlite3.ERROR), errors.Is(err, sqlite3.AUTH): // The name does not refer to a client's table.
		return nil, nil
	case err != nil || l.truncated == nil:
		return nil, err
	}
	l.c.db.PreUpdateHook(nil)
	defer l.c.db.PreUpdateHook(l.row)
	s, err := l.c.newStatement(sql)
	// Discard s if the DELETE also writes to other tables. s was compiled without the preupdate hook, so
	// a trigger could truncate one of those tables without reporting the deleted rows.
	if err == nil && l.keyed && len(s.writes) > 1 {
		return nil, s.Close()
	}
	if err != nil {
		return nil, err
	}
	for _, name := range s.writes {
		l.writes.AddUnknownRows(name)
	}
	return s, nil
}

// readFirst reads the first rows of table into l.truncated. The table name may be quoted.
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
	// This query has a known limitation: if the table has a column named _rowid_, it reads that column
	// instead of the row id.
	query := "SELECT _rowid_ FROM " + table + " ORDER BY _rowid_"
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
	return l.virtual[chars.ToLower(name)], nil
}

// isWithoutRowID calls conn.isWithoutRowID and caches the result.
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
