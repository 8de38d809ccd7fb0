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

// dump returns the statements that copy the file to a cluster. With inParts they can be
// divided into transactions anywhere without violating a foreign key.
func (f *sqliteFile) dump(ctx context.Context, inParts bool) iter.Seq2[change, error] {
	return func(yield func(change, error) bool) {
		items, err := readSchema(ctx, f, "")
		if err == nil {
			err = fixQuotes(ctx, items)
		}
		if err != nil {
			yield(change{}, err)
			return
		}
		var indexes, settings []change
		for i, it := range items {
			if it.table != nil {
				f.chooseColumns(ctx, it)
				settings = append(settings, f.fullTextSettings(ctx, it)...)
			} else if inParts && it.kind == "index" {
				// A foreign key may need the index, and building it later may exceed the
				// limits of a request.
				indexes, items[i].sql = append(indexes, change{sql: it.sql}), ""
			}
		}
		data := func(tables []*tableItem) iter.Seq2[change, error] {
			if inParts {
				return concat(sequence(indexes), f.insertsInParts(ctx, tables), sequence(settings))
			}
			return concat(inserts(f.rows(ctx, tables)), sequence(settings))
		}
		concat(dumpItems(items, data), dumpVersions(ctx, f))(yield)
	}
}

// fixQuotes puts the texts that a schema has in double quotes into single ones. SQLite
// does so when a column is renamed.
func fixQuotes(ctx context.Context, items []item) (err error) {
	f, err := openSQLite("schema", "memory")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.conn.Close()) }()
	for _, it := range items {
		_ = f.exec(it.sql) // it stays as it is, and the cluster reports why it fails
	}
	const rename = "PRAGMA writable_schema=ON; CREATE TABLE " + ownTable + " (a); ALTER TABLE " + ownTable + " RENAME a TO b"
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
	for i, it := range items {
		if sql := fixed[[2]string{it.kind, it.name}]; sql != "" {
			items[i].sql = sql
		}
	}
	return nil
}

// chooseColumns adds the rowid to the columns of a table if inserting its rows would
// number them differently. Otherwise its INSERTs need no names of columns.
func (f *sqliteFile) chooseColumns(ctx context.Context, it item) {
	t := it.table
	if virtualTable.MatchString(it.sql) || t.name == sequenceTable {
		return
	}
	name := literal(quote(t.name))
	t.positional = f.exists(ctx, "SELECT 1 FROM pragma_table_xinfo("+name+") WHERE name LIKE 'rowid'"+
		" OR pk > 0 AND NOT EXISTS (SELECT 1 FROM pragma_index_list("+name+") WHERE origin = 'pk')") || // it is the rowid
		!f.exists(ctx, "SELECT count(*) FROM "+sqlite3.QuoteIdentifier(t.name)+" HAVING min(rowid) <> 1 OR max(rowid) <> count(*)")
	if !t.positional {
		t.columns = slices.Insert(t.columns, 0, "rowid")
	}
}

// fullTextSettings returns the statements that configure a full-text table, if it is one.
func (f *sqliteFile) fullTextSettings(ctx context.Context, it item) (settings []change) {
	if !isFullText(it.sql) {
		return nil
	}
	into := tableItem{name: it.name, columns: []string{it.name, "rank"}}
	for r, err := range f.query(ctx, "SELECT k, v FROM "+sqlite3.QuoteIdentifier(it.name+"_config")+" WHERE k <> 'version'") {
		if err == nil { // otherwise the rows cannot be read either
			settings = append(settings, change{sql: into.insert(), values: r})
		}
	}
	return settings
}

// insertsInParts returns the INSERTs for tables that are sorted by their foreign keys.
// Rows that may refer to later ones go to a holding table without constraints. Once all
// tables of a cycle are held, one transaction moves their rows.
func (f *sqliteFile) insertsInParts(ctx context.Context, tables []*tableItem) iter.Seq2[change, error] {
	incomplete, unread := map[string]bool{}, map[string]bool{}
	for _, t := range tables {
		incomplete[foldName(t.name)], unread[foldName(t.name)] = true, true
	}
	var parts []iter.Seq2[change, error]
	var held []*tableItem
	var move []string
	for i, t := range tables {
		rows := f.rows(ctx, []*tableItem{t})
		delete(unread, foldName(t.name))
		if !t.refersTo(incomplete) && !f.refersForward(ctx, t) {
			delete(incomplete, foldName(t.name))
			parts = append(parts, inserts(rows))
		} else {
			holding := &tableItem{name: fmt.Sprintf("_import_%d_%s", i, t.name), columns: t.columns}
			name, columns := sqlite3.QuoteIdentifier(holding.name), strings.Join(quoteNames(t.columns), ",")
			parts = append(parts, sequence([]change{{sql: "CREATE TABLE " + name + " (" + columns + ")"}}), insertsInto(holding, rows))
			held, move = append(held, t), append(move, t.insert()+" SELECT * FROM "+name, "DROP TABLE "+name)
		}
		if held != nil && !slices.ContainsFunc(held, func(t *tableItem) bool { return t.refersTo(unread) }) {
			// The keys are checked at the end of the request. Deferring them instead would
			// scan a child table for each row of its parent.
			parts = append(parts, sequence([]change{{sql: "PRAGMA foreign_keys=OFF", then: move}}))
			for _, t := range held {
				delete(incomplete, foldName(t.name))
			}
			held, move = nil, nil
		}
	}
	return concat(parts...)
}

// insertsInto returns the INSERTs of rows into another table than their own.
func insertsInto(t *tableItem, rows iter.Seq2[tableRow, error]) iter.Seq2[change, error] {
	return inserts(func(yield func(tableRow, error) bool) {
		for r, err := range rows {
			if !yield(tableRow{t, r.values}, err) {
				return
			}
		}
	})
}

// refersTo reports whether a foreign key names another table that is in a set.
func (t *tableItem) refersTo(tables map[string]bool) bool {
	return slices.ContainsFunc(t.parents, func(parent string) bool {
		return tables[foldName(parent)] && foldName(parent) != foldName(t.name)
	})
}

// refersForward reports whether a row of a table may refer to a later one.
func (f *sqliteFile) refersForward(ctx context.Context, t *tableItem) bool {
	name, table := literal(quote(t.name)), sqlite3.QuoteIdentifier(t.name)
	joins := `SELECT group_concat(format('p."%w" = c."%w"', coalesce("to", (SELECT name FROM pragma_table_info(` + name + `) WHERE pk = seq + 1)), "from"), ' AND ')` +
		` FROM pragma_foreign_key_list(` + name + `) WHERE "table" = ` + name + ` COLLATE NOCASE GROUP BY id`
	for join, err := range f.query(ctx, joins) {
		if err != nil {
			return true
		}
		// The query also fails for a table without a rowid.
		if !f.exists(ctx, "SELECT 1 WHERE NOT EXISTS (SELECT 1 FROM "+table+" c JOIN "+table+" p ON "+unquote(join[0])+" WHERE p.rowid > c.rowid)") {
			return true
		}
	}
	return false
}
