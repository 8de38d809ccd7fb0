package transfer

import (
	"context"
	"errors"
	"slices"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// renameTable returns the definitions of a table and its indexes under the new table name. objects must
// hold one table, followed by its indexes and triggers. Triggers and foreign keys are dropped, so that the
// copy and the rest of the database do not affect each other. Index names get the new table name as a
// prefix.
func renameTable(ctx context.Context, objects []schemaObject, name string) (renamed []schemaObject, err error) {
	table := objects[0]
	if !table.hasRows() {
		return nil, usage.Invalid("--as", "is for a table with rows of its own, but sql/"+table.name+" stores none")
	}
	f, err := openSQLite("schema", "memory")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.conn.Close()) }()
	for _, obj := range objects {
		switch obj.kind {
		case "table":
			err = f.exec(withoutForeignKeys(obj.sql))
		case "index":
			err = f.exec(withIndexName(obj.sql, name+"_"+obj.name))
		}
		if err != nil {
			return nil, err
		}
	}
	for _, setting := range table.table.fullText.settings {
		if err := f.exec(setting.sql); err != nil {
			return nil, err
		}
	}
	// Let SQLite do the renaming, because it also updates other references to the table, such as in CHECK
	// constraints.
	rename := "ALTER TABLE " + sqlite3.QuoteIdentifier(table.name) + " RENAME TO " + sqlite3.QuoteIdentifier(name)
	if err := f.exec(rename); err != nil {
		return nil, usage.Invalid("--as", err.Error())
	}
	if renamed, err = readSchema(ctx, f); err != nil {
		return nil, err
	}
	renamed[0].source = table.name
	return slices.DeleteFunc(renamed, isSequenceTable), nil
}

// withIndexName returns the CREATE INDEX statement sql with the index renamed to name. sql must be in the
// form that sqlite_schema stores.
func withIndexName(sql, name string) string {
	t := tokenize(sql)
	old := t.spans[t.find(0, "index")+1]
	return sql[:old[0]] + sqlite3.QuoteIdentifier(name) + sql[old[1]:]
}

// withoutForeignKeys returns a CREATE TABLE without its foreign keys.
func withoutForeignKeys(sql string) string {
	for !isVirtual(sql) {
		t := tokenize(sql)
		// FOREIGN and REFERENCES are reserved words in SQLite, so a matching token cannot be the name of a
		// table or column.
		first := t.find(0, "foreign", "references")
		if first == len(t.spans) {
			break
		}
		end := t.endOfForeignKey(t.find(first, "references"))
		if t.is(first-2, "constraint") {
			first -= 2
		}
		if t.is(first-1, ",") && t.is(end, ",", ")") {
			first--
		}
		sql = sql[:t.spans[first-1][1]] + " " + sql[t.spans[end][0]:]
	}
	return sql
}

// endOfForeignKey returns the index of the first token after a foreign key clause. i is the index of the
// clause's REFERENCES keyword.
func (t tokens) endOfForeignKey(i int) int {
	i += 2
	if t.is(i, "(") {
		i = t.find(i, ")") + 1
	}
	for {
		switch {
		case t.is(i, "on") && t.is(i+2, "set", "no"): // a two-word action, such as ON DELETE SET NULL
			i += 4
		case t.is(i, "on"):
			i += 3
		case t.is(i, "match", "initially"), t.is(i, "not") && t.is(i+1, "deferrable"):
			i += 2
		case t.is(i, "deferrable"):
			i++
		default:
			return i
		}
	}
}
