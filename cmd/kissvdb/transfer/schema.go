package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// A schemaObject is a table, index, view or trigger.
type schemaObject struct {
	kind, name, sql string
	// owner is the table or view that an index or trigger belongs to. For a table or view, it is the
	// object's own name.
	owner string
	// table describes the columns of a table. It is nil for other kinds of objects.
	table *schemaTable
	// source is the object's name in the source file if it is copied under a different name, and is
	// otherwise empty.
	source string
}

// nameInFile returns the object's name in the source file.
func (obj *schemaObject) nameInFile() string { return cmp.Or(obj.source, obj.name) }

// A schemaTable is a table whose rows are copied.
type schemaTable struct {
	name     string
	columns  []string // writable columns
	parents  []string // tables that its foreign keys reference
	fullText fullText

	positional bool // whether an INSERT may omit the column list
	// withoutRowid is the same table without its first column, if addRowids has put the rowid there.
	withoutRowid *schemaTable
}

// These tables get special treatment in a copy.
const (
	internalTable = syntax.StoreTable // KissVDB's own table, which the API hides
	sequenceTable = "sqlite_sequence" // the counters of AUTOINCREMENT
)

// listSchema returns the objects in sqlite_schema that satisfy the given SQL condition, in order of creation.
// It leaves schemaObject.table nil.
func listSchema(ctx context.Context, db database, where string) (objects []schemaObject, err error) {
	// The last column is NULL unless SQLite takes the object for a shadow table. If its suffix has the length of
	// "_content" and "_docsize", the column holds the definition of the virtual table.
	query := "SELECT type, name, sql, tbl_name, CASE WHEN type = 'table'" +
		" AND name IN (SELECT name FROM pragma_table_list WHERE schema = 'main' AND type = 'shadow')" +
		" THEN coalesce((SELECT sql FROM sqlite_schema WHERE type = 'table'" +
		" AND name = substr(s.name, 1, length(s.name) - length('_content')) COLLATE NOCASE), '') END" +
		" FROM sqlite_schema s WHERE sql NOT NULL AND name <> '" + internalTable + "' AND " + where + " ORDER BY rowid"
	for r, err := range db.query(ctx, query) {
		if err != nil {
			return nil, err
		}
		if _, raw := rawText(r[2]); raw {
			return nil, fmt.Errorf("the definition of %s is not UTF-8", clip(r[1]))
		}
		obj := schemaObject{kind: unquote(r[0]), name: unquote(r[1]), sql: unquote(r[2]), owner: unquote(r[3])}
		obj.sql = withoutFinalComment(obj.sql)
		isSuffix := func(suffix string) bool { return strings.HasSuffix(syntax.FoldName(obj.name), suffix) }
		if r[4].Kind() == '"' && !slices.ContainsFunc(parseVirtual(unquote(r[4])).unusedShadows(), isSuffix) {
			continue
		}
		// Skip the internal objects that SQLite creates itself, except for sqlite_sequence, whose rows must
		// be copied.
		if !strings.HasPrefix(obj.name, "sqlite_") || obj.name == sequenceTable {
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

// readSchema returns the schema of db in dependency order. If any table names are given, it returns just
// those tables with their indexes and triggers.
func readSchema(ctx context.Context, db database, only ...string) ([]schemaObject, error) {
	where := "true"
	if len(only) > 0 {
		where = "tbl_name COLLATE NOCASE IN ('" + sequenceTable + "'"
		for _, name := range only {
			where += "," + literal(quote(name))
		}
		where += ")"
	}
	objects, err := listSchema(ctx, db, where)
	if err != nil {
		return nil, err
	}
	for i := range objects {
		if objects[i].kind != "table" {
			continue
		}
		objects[i].table = &schemaTable{name: objects[i].name}
		if err := objects[i].table.describe(ctx, db, objects[i].sql); err != nil {
			return nil, err
		}
		if objects[i].table.fullText, err = readFullText(ctx, db, objects[i]); err != nil {
			return nil, fmt.Errorf("sql/%s: %w", objects[i].name, err)
		}
	}
	return sortSchema(objects), nil
}

// describe reads the table's writable columns and the tables that its foreign keys reference. sql is its
// CREATE statement.
func (t *schemaTable) describe(ctx context.Context, db database, sql string) error {
	name := literal(quote(t.name))
	if v := parseVirtual(sql); v.isFullText() || v.module == "geopoly" {
		t.columns = []string{"rowid"}
	}
	columns, err := queryTexts(ctx, db, "SELECT name FROM pragma_table_xinfo("+name+") WHERE hidden = 0 ORDER BY cid")
	if err != nil {
		return err
	}
	t.columns = append(t.columns, columns...)
	t.parents, err = queryTexts(ctx, db, `SELECT "table" FROM pragma_foreign_key_list(`+name+")")
	return err
}

// sortSchema orders each table after the tables that it references, and all other objects after the tables.
func sortSchema(objects []schemaObject) []schemaObject {
	var sorted []schemaObject
	seen := map[string]bool{}
	var add func(obj schemaObject)
	add = func(obj schemaObject) {
		if seen[obj.name] {
			return
		}
		seen[obj.name] = true
		for _, parent := range obj.table.parents {
			isParent := func(o schemaObject) bool { return o.table != nil && strings.EqualFold(o.name, parent) }
			if i := slices.IndexFunc(objects, isParent); i >= 0 {
				add(objects[i])
			}
		}
		sorted = append(sorted, obj)
	}
	for _, last := range []string{"", sequenceTable} {
		for _, obj := range objects {
			if obj.table != nil && (obj.name == sequenceTable) == (last != "") {
				add(obj)
			}
		}
	}
	for _, obj := range objects {
		if obj.table == nil {
			sorted = append(sorted, obj)
		}
	}
	return sorted
}

// insert returns an INSERT statement without its VALUES clause.
func (t *schemaTable) insert() string {
	if t.positional {
		return "INSERT INTO " + sqlite3.QuoteIdentifier(t.name)
	}
	return "INSERT INTO " + sqlite3.QuoteIdentifier(t.name) + "(" + strings.Join(quoteNames(t.columns), ",") + ")"
}

// create returns the statement that creates t without types and constraints.
func (t *schemaTable) create() string {
	return "CREATE TABLE " + sqlite3.QuoteIdentifier(t.name) + " (" + strings.Join(quoteNames(t.columns), ",") + ")"
}

// fixQuotes rewrites double-quoted string literals in a schema with single quotes. SQLite makes this change
// as a side effect of renaming a column, so fixQuotes loads the schema into an in-memory database and
// renames a column there.
func fixQuotes(ctx context.Context, objects []schemaObject) (err error) {
	f, err := openMemory()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.close()) }()
	for _, obj := range objects {
		// If this fails, the object's SQL stays unchanged, and the cluster reports the error later.
		_ = f.exec(obj.sql)
	}
	const rename = "PRAGMA writable_schema=ON; CREATE TABLE " + internalTable + " (a); " +
		"ALTER TABLE " + internalTable + " RENAME a TO b"
	if err := f.exec(rename); err != nil {
		return err
	}
	fixed := map[[2]string]string{}
	for r, err := range f.query(ctx, "SELECT type, name, sql FROM sqlite_schema WHERE sql NOT NULL") {
		if err != nil {
			return err
		}
		fixed[[2]string{unquote(r[0]), unquote(r[1])}] = unquote(r[2])
	}
	for i, obj := range objects {
		if sql := fixed[[2]string{obj.kind, obj.name}]; sql != "" {
			objects[i].sql = sql
		}
	}
	return nil
}

// findObject returns the element of objects with the same name as obj, or nil. As in SQLite, triggers have
// a separate namespace.
func findObject(objects []schemaObject, obj schemaObject) *schemaObject {
	for i, other := range objects {
		if syntax.FoldName(other.name) == syntax.FoldName(obj.name) && (other.kind == "trigger") == (obj.kind == "trigger") {
			return &objects[i]
		}
	}
	return nil
}
