package transfer

import (
	"cmp"
	"context"
	"fmt"
	"iter"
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

const (
	internalTable = syntax.StoreTable // KissVDB's own table, which the API hides
	sequenceTable = "sqlite_sequence"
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

// dump returns the statements that recreate objects, which readSchema has returned for the same names in only. It
// calls split() if it needs several queries to read the rows, in which case the rows might not come from a
// single snapshot.
func (c cluster) dump(
	ctx context.Context, objects []schemaObject, split func(), only ...string,
) iter.Seq2[dumpStatement, error] {
	if err := addRowids(ctx, c, objects, only == nil); err != nil {
		return func(yield func(dumpStatement, error) bool) { yield(dumpStatement{}, err) }
	}
	all := dumpSchema(objects, func(tables []*schemaTable) iter.Seq2[dumpStatement, error] {
		return inserts(func(yield func(tableRow, error) bool) {
			for r, err := range omitImpliedRowids(c.rowsInParts(ctx, tables, split)) {
				other := err == nil && only != nil &&
					r.table.name == sequenceTable && !hasName(only, unquote(r.values[0]))
				if !other && !yield(r, err) {
					return
				}
			}
		})
	})
	if only != nil {
		return all
	}
	return concat(all, dumpVersions(ctx, c))
}

// dumpSchema returns the statements that create the objects of a schema and fill its tables. It gets the
// INSERT statements from the callback. Triggers are created after the INSERTs, so that the INSERTs do not
// fire them.
func dumpSchema(
	objects []schemaObject, data func([]*schemaTable) iter.Seq2[dumpStatement, error],
) iter.Seq2[dumpStatement, error] {
	var tables []*schemaTable
	var before, settings, after, late, rebuilds []dumpStatement
	for _, obj := range objects {
		create := dumpStatement{sql: obj.sql}
		switch {
		case obj.sql == "", obj.name == sequenceTable:
		case obj.table == nil:
			after = append(after, create)
		case !obj.hasRows() && obj.shadowsAny(objects):
			late = append(late, create)
			late = append(late, obj.table.fullText.settings...)
		default:
			before = append(before, create)
			settings = append(settings, obj.table.fullText.settings...)
		}
		if obj.hasRows() {
			tables = append(tables, obj.table)
		} else if obj.table != nil && obj.table.fullText.rebuilds {
			rebuilds = append(rebuilds, dumpStatement{sql: rebuild(obj.name)})
		}
	}
	// Full-text indexes are rebuilt last, because their content may come from a view.
	return concat(sequence(before), data(tables), sequence(slices.Concat(settings, after, late, rebuilds)))
}

// dumpVersions returns the statements that set user_version and application_id.
func dumpVersions(ctx context.Context, db database) iter.Seq2[dumpStatement, error] {
	return func(yield func(dumpStatement, error) bool) {
		for _, pragma := range []string{"user_version", "application_id"} {
			for r, err := range db.query(ctx, "PRAGMA "+pragma) {
				if err != nil {
					yield(dumpStatement{}, err)
					return
				}
				if string(r[0]) != "0" && !yield(dumpStatement{sql: "PRAGMA " + pragma + "=" + string(r[0])}, nil) {
					return
				}
			}
		}
	}
}

// inserts returns an INSERT for each row.
func inserts(rows iter.Seq2[tableRow, error]) iter.Seq2[dumpStatement, error] {
	return func(yield func(dumpStatement, error) bool) {
		for r, err := range rows {
			if err != nil {
				yield(dumpStatement{}, err)
				return
			}
			if r.table.name == sequenceTable {
				reset := "DELETE FROM sqlite_sequence WHERE name = " + literal(r.values[0])
				if !yield(dumpStatement{sql: reset}, nil) {
					return
				}
			}
			if !yield(dumpStatement{sql: r.table.insert(), values: r.values}, nil) {
				return
			}
		}
	}
}

func sequence(stmts []dumpStatement) iter.Seq2[dumpStatement, error] {
	return func(yield func(dumpStatement, error) bool) {
		for _, c := range stmts {
			if !yield(c, nil) {
				return
			}
		}
	}
}

// concat yields the statements of all parts, up to the first error.
func concat(parts ...iter.Seq2[dumpStatement, error]) iter.Seq2[dumpStatement, error] {
	return func(yield func(dumpStatement, error) bool) {
		for _, part := range parts {
			for c, err := range part {
				if !yield(c, err) || err != nil {
					return
				}
			}
		}
	}
}

// insert returns an INSERT statement without its VALUES clause.
func (t *schemaTable) insert() string {
	if t.positional {
		return "INSERT INTO " + sqlite3.QuoteIdentifier(t.name)
	}
	return "INSERT INTO " + sqlite3.QuoteIdentifier(t.name) + "(" + strings.Join(quoteNames(t.columns), ",") + ")"
}

func quoteNames(names []string) []string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = sqlite3.QuoteIdentifier(name)
	}
	return quoted
}
