package sqldb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// An Object is a table, index, view or trigger.
type Object struct {
	Kind, Name, SQL string
	// Owner is the table or view that an index or trigger belongs to. For a table or view, it is the
	// object's own name.
	Owner string
	// Table describes the columns of a table. It is nil for other kinds of objects.
	Table *Table
	// Source is the object's name in the source file if it is copied under a different name, and is
	// otherwise empty.
	Source string
}

// NameInFile returns the object's name in the source file.
func (obj *Object) NameInFile() string { return cmp.Or(obj.Source, obj.Name) }

// A Table is a table whose rows are copied.
type Table struct {
	Name     string
	Columns  []string // writable columns
	Parents  []string // tables that its foreign keys reference
	FullText fullText

	Positional bool // whether an INSERT may omit the column list
	// WithoutRowid is the same table without its first column, if a dump has put the rowid there.
	WithoutRowid *Table
}

// These tables get special treatment in a copy.
const (
	InternalTable = syntax.StoreTable // KissVDB's own table, which the API hides
	SequenceTable = "sqlite_sequence" // the counters of AUTOINCREMENT
)

// ListSchema returns the objects in sqlite_schema that satisfy the given SQL condition, in order of creation.
// It leaves Object.Table nil.
func ListSchema(ctx context.Context, db DB, where string) (objects []Object, err error) {
	// The last column is NULL unless SQLite takes the object for a shadow table. If its suffix has the length of
	// "_content" and "_docsize", the column holds the definition of the virtual table.
	query := "SELECT type, name, sql, tbl_name, CASE WHEN type = 'table'" +
		" AND name IN (SELECT name FROM pragma_table_list WHERE schema = 'main' AND type = 'shadow')" +
		" THEN coalesce((SELECT sql FROM sqlite_schema WHERE type = 'table'" +
		" AND name = substr(s.name, 1, length(s.name) - length('_content')) COLLATE NOCASE), '') END" +
		" FROM sqlite_schema s WHERE sql NOT NULL AND name <> '" + InternalTable + "' AND " + where + " ORDER BY rowid"
	for r, err := range db.Query(ctx, query) {
		if err != nil {
			return nil, err
		}
		if _, raw := row.RawText(r[2]); raw {
			return nil, fmt.Errorf("the definition of %s is not UTF-8", row.Clip(r[1]))
		}
		obj := Object{Kind: row.Unquote(r[0]), Name: row.Unquote(r[1]), SQL: row.Unquote(r[2]), Owner: row.Unquote(r[3])}
		obj.SQL = withoutFinalComment(obj.SQL)
		isSuffix := func(suffix string) bool { return strings.HasSuffix(syntax.FoldName(obj.Name), suffix) }
		if r[4].Kind() == '"' && !slices.ContainsFunc(ParseVirtual(row.Unquote(r[4])).unusedShadows(), isSuffix) {
			continue
		}
		// Skip the internal objects that SQLite creates itself, except for sqlite_sequence, whose rows must
		// be copied.
		if !strings.HasPrefix(obj.Name, "sqlite_") || obj.Name == SequenceTable {
			objects = append(objects, obj)
		}
	}
	return objects, nil
}

// withoutFinalComment removes comments from the end of a statement, where they could swallow a semicolon.
func withoutFinalComment(sql string) string {
	if !strings.Contains(sql, "--") && !strings.Contains(sql, "/*") {
		return sql
	}
	end := 0
	for s := syntax.NewScanner(sql); s.Next() != ""; {
		end = s.Offset()
	}
	return sql[:end]
}

// ReadSchema returns the schema of db in dependency order. If any table names are given, it returns just
// those tables with their indexes and triggers.
func ReadSchema(ctx context.Context, db DB, only ...string) ([]Object, error) {
	where := "true"
	if len(only) > 0 {
		where = "tbl_name COLLATE NOCASE IN ('" + SequenceTable + "'"
		for _, name := range only {
			where += "," + row.Literal(row.Quote(name))
		}
		where += ")"
	}
	objects, err := ListSchema(ctx, db, where)
	if err != nil {
		return nil, err
	}
	for i := range objects {
		if objects[i].Kind != "table" {
			continue
		}
		objects[i].Table = &Table{Name: objects[i].Name}
		if err := objects[i].Table.Describe(ctx, db, objects[i].SQL); err != nil {
			return nil, err
		}
		if objects[i].Table.FullText, err = readFullText(ctx, db, objects[i]); err != nil {
			return nil, fmt.Errorf("sql/%s: %w", objects[i].Name, err)
		}
	}
	return sortSchema(objects), nil
}

// Describe reads the table's writable columns and the tables that its foreign keys reference. sql is its
// CREATE statement.
func (t *Table) Describe(ctx context.Context, db DB, sql string) error {
	name := row.Literal(row.Quote(t.Name))
	if v := ParseVirtual(sql); v.isFullText() || v.module == "geopoly" {
		t.Columns = []string{"rowid"}
	}
	columns, err := QueryTexts(ctx, db, "SELECT name FROM pragma_table_xinfo("+name+") WHERE hidden = 0 ORDER BY cid")
	if err != nil {
		return err
	}
	t.Columns = append(t.Columns, columns...)
	t.Parents, err = QueryTexts(ctx, db, `SELECT "table" FROM pragma_foreign_key_list(`+name+")")
	return err
}

// sortSchema orders each table after the tables that it references, and all other objects after the tables.
func sortSchema(objects []Object) []Object {
	var sorted []Object
	seen := map[string]bool{}
	var add func(obj Object)
	add = func(obj Object) {
		if seen[obj.Name] {
			return
		}
		seen[obj.Name] = true
		for _, parent := range obj.Table.Parents {
			isParent := func(o Object) bool { return o.Table != nil && strings.EqualFold(o.Name, parent) }
			if i := slices.IndexFunc(objects, isParent); i >= 0 {
				add(objects[i])
			}
		}
		sorted = append(sorted, obj)
	}
	for _, last := range []string{"", SequenceTable} {
		for _, obj := range objects {
			if obj.Table != nil && (obj.Name == SequenceTable) == (last != "") {
				add(obj)
			}
		}
	}
	for _, obj := range objects {
		if obj.Table == nil {
			sorted = append(sorted, obj)
		}
	}
	return sorted
}

// Insert returns an INSERT statement without its VALUES clause.
func (t *Table) Insert() string {
	if t.Positional {
		return "INSERT INTO " + sqlite3.QuoteIdentifier(t.Name)
	}
	return "INSERT INTO " + sqlite3.QuoteIdentifier(t.Name) + "(" + strings.Join(row.QuoteNames(t.Columns), ",") + ")"
}

// Create returns the statement that creates t without types and constraints.
func (t *Table) Create() string {
	return "CREATE TABLE " + sqlite3.QuoteIdentifier(t.Name) + " (" + strings.Join(row.QuoteNames(t.Columns), ",") + ")"
}

// FixQuotes rewrites double-quoted string literals in a schema with single quotes. SQLite makes this change
// as a side effect of renaming a column, so FixQuotes loads the schema into an in-memory database and
// renames a column there.
func FixQuotes(ctx context.Context, objects []Object) (err error) {
	f, err := OpenMemory()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	for _, obj := range objects {
		// If this fails, the object's SQL stays unchanged, and the cluster reports the error later.
		_ = f.Exec(obj.SQL)
	}
	const rename = "PRAGMA writable_schema=ON; CREATE TABLE " + InternalTable + " (a); " +
		"ALTER TABLE " + InternalTable + " RENAME a TO b"
	if err := f.Exec(rename); err != nil {
		return err
	}
	fixed := map[[2]string]string{}
	for r, err := range f.Query(ctx, "SELECT type, name, sql FROM sqlite_schema WHERE sql NOT NULL") {
		if err != nil {
			return err
		}
		fixed[[2]string{row.Unquote(r[0]), row.Unquote(r[1])}] = row.Unquote(r[2])
	}
	for i, obj := range objects {
		if sql := fixed[[2]string{obj.Kind, obj.Name}]; sql != "" {
			objects[i].SQL = sql
		}
	}
	return nil
}

// FindObject returns the element of objects with the same name as obj, or nil. As in SQLite, triggers have
// a separate namespace.
func FindObject(objects []Object, obj Object) *Object {
	for i, other := range objects {
		if syntax.FoldName(other.Name) == syntax.FoldName(obj.Name) && (other.Kind == "trigger") == (obj.Kind == "trigger") {
			return &objects[i]
		}
	}
	return nil
}
