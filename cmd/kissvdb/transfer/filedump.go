package transfer

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// dump returns the statements that copy the file to a cluster. If inParts is set, the statements are
// ordered so that they can be split into transactions at any point without violating a foreign key.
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
		var indexes []dumpStatement
		for i, obj := range objects {
			if obj.table != nil {
				if err := f.chooseColumns(ctx, obj, inParts); err != nil {
					yield(dumpStatement{}, err)
					return
				}
			} else if inParts && obj.kind == "index" {
				// Create indexes before inserting rows: a foreign key may need the index, and building it
				// on a full table may exceed the limits of a request.
				indexes = append(indexes, dumpStatement{sql: obj.sql})
				objects[i].sql = ""
			}
		}
		data := func(tables []*schemaTable) iter.Seq2[dumpStatement, error] {
			if inParts {
				return concat(sequence(indexes), f.insertsInParts(ctx, tables))
			}
			return inserts(f.rows(ctx, tables))
		}
		concat(dumpSchema(objects, data), dumpVersions(ctx, f))(yield)
	}
}

// fixQuotes rewrites double-quoted string literals in a schema with single quotes. SQLite makes this change
// as a side effect of renaming a column, so fixQuotes loads the schema into an in-memory database and
// renames a column there.
func fixQuotes(ctx context.Context, objects []schemaObject) (err error) {
	f, err := openSQLite("schema", "memory")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.conn.Close()) }()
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

// chooseColumns decides which columns the INSERT statements for a table list. If the rows could get
// different rowids when inserted, it adds the rowid to the column list. Otherwise it marks the table as
// needing no column list.
func (f *sqliteFile) chooseColumns(ctx context.Context, obj schemaObject, inParts bool) error {
	t := obj.table
	if isVirtual(obj.sql) || t.name == sequenceTable {
		return nil
	}
	t.positional = true
	rowids, err := readRowids(ctx, f, t.name)
	rowid := rowids[t.name].hiddenName()
	if err != nil || rowid == "" {
		return err
	}
	// An import in parts goes on after a rejected row. The following rows must keep their rowids if a later merge has
	// no primary key to recognize them by.
	mustKeep := inParts && !f.exists(ctx, "SELECT 1 FROM pragma_table_info("+literal(quote(t.name))+") WHERE pk")
	// Inserting the rows in order reproduces rowids that run from 1 without gaps. The query avoids indexes, which
	// may be damaged.
	t.positional = !mustKeep && f.exists(ctx, "SELECT count(*) FROM "+sqlite3.QuoteIdentifier(t.name)+
		" NOT INDEXED HAVING count(*) = 0 OR min("+rowid+") = 1 AND max("+rowid+") = count(*)")
	if !t.positional {
		t.columns = slices.Insert(t.columns, 0, rowid)
	}
	return nil
}

// A tableGroup is a set of tables that are imported together. Usually it is a single table whose rows can
// be inserted in order. If a row might have a foreign key to a row that is inserted later, the field held
// is true. The rows are then first loaded into "holding tables", which are staging tables without
// constraints, and one transaction moves them all to the real tables.
type tableGroup struct {
	tables []*schemaTable
	held   bool
}

// groups splits tables, which must be in dependency order, into groups whose foreign keys reference only
// the same group or earlier groups.
func (f *sqliteFile) groups(ctx context.Context, tables []*schemaTable) (groups []tableGroup) {
	incomplete, unread := map[string]bool{}, map[string]bool{}
	for _, t := range tables {
		incomplete[syntax.FoldName(t.name)], unread[syntax.FoldName(t.name)] = true, true
	}
	var held []*schemaTable
	for _, t := range tables {
		delete(unread, syntax.FoldName(t.name))
		if !t.refersTo(incomplete) && !f.refersForward(ctx, t) {
			delete(incomplete, syntax.FoldName(t.name))
			groups = append(groups, tableGroup{tables: []*schemaTable{t}})
		} else {
			held = append(held, t)
		}
		if held != nil && !slices.ContainsFunc(held, func(t *schemaTable) bool { return t.refersTo(unread) }) {
			for _, t := range held {
				delete(incomplete, syntax.FoldName(t.name))
			}
			groups = append(groups, tableGroup{held, true})
			held = nil
		}
	}
	return groups
}

// checkKeysLast is the statement that makes the cluster check foreign keys only once, at the end of the
// request. PRAGMA defer_foreign_keys is not used for this, because it would scan the child table for each
// row inserted into the parent table.
const checkKeysLast = "PRAGMA foreign_keys=OFF"

// insertsInParts returns the statements that insert the rows of tables, in an order that can be split into
// transactions at any point. tables must be in dependency order.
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
		return tables[syntax.FoldName(parent)] && syntax.FoldName(parent) != syntax.FoldName(t.name)
	})
}

// refersForward reports whether some row of t might have a foreign key to a later row of t.
func (f *sqliteFile) refersForward(ctx context.Context, t *schemaTable) bool {
	name, table := literal(quote(t.name)), sqlite3.QuoteIdentifier(t.name)
	joins := `SELECT group_concat(format('p."%w" = c."%w"', coalesce("to", ` +
		`(SELECT name FROM pragma_table_info(` + name + `) WHERE pk = seq + 1)), "from"), ' AND ')` +
		` FROM pragma_foreign_key_list(` + name + `) WHERE "table" = ` + name + ` COLLATE NOCASE GROUP BY id`
	for join, err := range f.query(ctx, joins) {
		if err != nil {
			return true
		}
		rowids, err := readRowids(ctx, f, t.name)
		rowid := rowids[t.name].name
		if err != nil || rowid == "" {
			return true
		}
		// This query returns a result if no row references a later row. If the query fails, the safe assumption
		// is that some row does reference a later row.
		query := "SELECT 1 WHERE NOT EXISTS (SELECT 1 FROM " + table + " c JOIN " + table + " p" +
			" ON " + unquote(join[0]) + " WHERE p." + rowid + " > c." + rowid + ")"
		if !f.exists(ctx, query) {
			return true
		}
	}
	return false
}
