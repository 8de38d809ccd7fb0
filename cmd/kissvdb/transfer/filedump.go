package transfer

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"
)

// dump returns the statements that copy the file to a cluster. With inParts, they can be
// split into transactions anywhere without violating a foreign key.
func (f *sqliteFile) dump(ctx context.Context, inParts bool) iter.Seq2[dumpStatement, error] {
	return func(yield func(dumpStatement, error) bool) {
		objects, err := readSchema(ctx, f)
		if err == nil {
			err = fixQuotes(ctx, objects)
		}
		if err != nil {
			yield(dumpStatement{}, err)
			return
		}
		var indexes, settings []dumpStatement
		for i, obj := range objects {
			if obj.table != nil {
				f.chooseColumns(ctx, obj)
				settings = append(settings, f.fullTextSettings(ctx, obj)...)
			} else if inParts && obj.kind == "index" {
				// A foreign key may need the index, and building it later may exceed the
				// limits of a request.
				indexes = append(indexes, dumpStatement{sql: obj.sql})
				objects[i].sql = ""
			}
		}
		data := func(tables []*schemaTable) iter.Seq2[dumpStatement, error] {
			if inParts {
				return concat(sequence(indexes), f.insertsInParts(ctx, tables), sequence(settings))
			}
			return concat(inserts(f.rows(ctx, tables)), sequence(settings))
		}
		concat(dumpSchema(objects, data), dumpVersions(ctx, f))(yield)
	}
}

// fixQuotes rewrites double-quoted string literals in a schema with single quotes. It
// relies on SQLite doing so when a column is renamed.
func fixQuotes(ctx context.Context, objects []schemaObject) (err error) {
	f, err := openSQLite("schema", "memory")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.conn.Close()) }()
	for _, obj := range objects {
		_ = f.exec(obj.sql) // on failure it stays unchanged, and the cluster reports the error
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

// chooseColumns adds the rowid to a table's columns if inserting its rows would renumber
// them. Otherwise its INSERTs need no column list.
func (f *sqliteFile) chooseColumns(ctx context.Context, obj schemaObject) {
	t := obj.table
	if virtualTable.MatchString(obj.sql) || t.name == sequenceTable {
		return
	}
	name := literal(quote(t.name))
	t.positional = f.exists(ctx, "SELECT 1 FROM pragma_table_xinfo("+name+") WHERE name LIKE 'rowid'"+
		" OR pk > 0 AND NOT EXISTS (SELECT 1 FROM pragma_index_list("+name+") WHERE origin = 'pk')") || // is the rowid
		!f.exists(ctx, "SELECT count(*) FROM "+sqlite3.QuoteIdentifier(t.name)+
			" HAVING min(rowid) <> 1 OR max(rowid) <> count(*)")
	if !t.positional {
		t.columns = slices.Insert(t.columns, 0, "rowid")
	}
}

// fullTextSettings returns the statements that configure a full-text table, if it is one.
func (f *sqliteFile) fullTextSettings(ctx context.Context, obj schemaObject) (settings []dumpStatement) {
	if !isFullText(obj.sql) {
		return nil
	}
	into := schemaTable{name: obj.name, columns: []string{obj.name, "rank"}}
	query := "SELECT k, v FROM " + sqlite3.QuoteIdentifier(obj.nameInFile()+"_config") + " WHERE k <> 'version'"
	for r, err := range f.query(ctx, query) {
		if err == nil { // otherwise the rows cannot be read either
			settings = append(settings, dumpStatement{sql: into.insert(), values: r})
		}
	}
	return settings
}

// A tableGroup is one table whose rows can be inserted in their order, or tables whose rows may
// reference later ones. Those are held: their rows go to holding tables without constraints,
// from which one transaction moves them.
type tableGroup struct {
	tables []*schemaTable
	held   bool
}

// groups splits tables, which are in dependency order, into groups that reference only
// themselves and earlier ones.
func (f *sqliteFile) groups(ctx context.Context, tables []*schemaTable) (groups []tableGroup) {
	incomplete, unread := map[string]bool{}, map[string]bool{}
	for _, t := range tables {
		incomplete[foldName(t.name)], unread[foldName(t.name)] = true, true
	}
	var held []*schemaTable
	for _, t := range tables {
		delete(unread, foldName(t.name))
		if !t.refersTo(incomplete) && !f.refersForward(ctx, t) {
			delete(incomplete, foldName(t.name))
			groups = append(groups, tableGroup{tables: []*schemaTable{t}})
		} else {
			held = append(held, t)
		}
		if held != nil && !slices.ContainsFunc(held, func(t *schemaTable) bool { return t.refersTo(unread) }) {
			for _, t := range held {
				delete(incomplete, foldName(t.name))
			}
			groups = append(groups, tableGroup{held, true})
			held = nil
		}
	}
	return groups
}

// checkKeysLast makes a request check the foreign keys at its end. Deferring them instead would
// scan a child table for each row of its parent.
const checkKeysLast = "PRAGMA foreign_keys=OFF"

// insertsInParts returns the INSERTs for tables, which are in dependency order.
func (f *sqliteFile) insertsInParts(ctx context.Context, tables []*schemaTable) iter.Seq2[dumpStatement, error] {
	var parts []iter.Seq2[dumpStatement, error]
	for _, group := range f.groups(ctx, tables) {
		if !group.held {
			parts = append(parts, inserts(f.rows(ctx, group.tables)))
			continue
		}
		var move []string
		for _, t := range group.tables {
			holdingName := fmt.Sprintf("_import_%d_%s", slices.Index(tables, t), t.name)
			holding := &schemaTable{name: holdingName, columns: t.columns}
			name := sqlite3.QuoteIdentifier(holding.name)
			parts = append(parts, sequence([]dumpStatement{{sql: holding.create()}}),
				insertsInto(holding, f.rows(ctx, []*schemaTable{t})))
			move = append(move, t.insert()+" SELECT * FROM "+name, "DROP TABLE "+name)
		}
		parts = append(parts, sequence([]dumpStatement{{sql: checkKeysLast, then: move}}))
	}
	return concat(parts...)
}

// create returns the statement that creates t without types and constraints.
func (t *schemaTable) create() string {
	return "CREATE TABLE " + sqlite3.QuoteIdentifier(t.name) + " (" + strings.Join(quoteNames(t.columns), ",") + ")"
}

// insertsInto returns INSERTs that put rows into t instead of their own table.
func insertsInto(t *schemaTable, rows iter.Seq2[tableRow, error]) iter.Seq2[dumpStatement, error] {
	return inserts(func(yield func(tableRow, error) bool) {
		for r, err := range rows {
			if !yield(tableRow{t, r.values}, err) {
				return
			}
		}
	})
}

// refersTo reports whether t has a foreign key to another table in the set.
func (t *schemaTable) refersTo(tables map[string]bool) bool {
	return slices.ContainsFunc(t.parents, func(parent string) bool {
		return tables[foldName(parent)] && foldName(parent) != foldName(t.name)
	})
}

// refersForward reports whether a row of t may reference a later row of t.
func (f *sqliteFile) refersForward(ctx context.Context, t *schemaTable) bool {
	name, table := literal(quote(t.name)), sqlite3.QuoteIdentifier(t.name)
	joins := `SELECT group_concat(format('p."%w" = c."%w"', coalesce("to", ` +
		`(SELECT name FROM pragma_table_info(` + name + `) WHERE pk = seq + 1)), "from"), ' AND ')` +
		` FROM pragma_foreign_key_list(` + name + `) WHERE "table" = ` + name + ` COLLATE NOCASE GROUP BY id`
	for join, err := range f.query(ctx, joins) {
		if err != nil {
			return true
		}
		// The query also fails for a table without a rowid.
		query := "SELECT 1 WHERE NOT EXISTS (SELECT 1 FROM " + table + " c JOIN " + table + " p" +
			" ON " + unquote(join[0]) + " WHERE p.rowid > c.rowid)"
		if !f.exists(ctx, query) {
			return true
		}
	}
	return false
}
