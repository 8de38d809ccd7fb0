package partial

import (
	"context"
	"errors"
	"slices"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// renameTable returns the definitions of a table and its indexes under the new table name. objects must
// hold one table, followed by its indexes and triggers. Triggers and foreign keys are dropped, so that the
// copy and the rest of the database do not affect each other. Index names get the new table name as a
// prefix.
func renameTable(ctx context.Context, objects []sqldb.Object, name string) (renamed []sqldb.Object, err error) {
	table := objects[0]
	if !table.HasRows() {
		return nil, usage.Invalid("--as", "is for a table with rows of its own, but sql/"+table.Name+" stores none")
	}
	f, err := sqldb.OpenMemory()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	for _, obj := range objects {
		switch obj.Kind {
		case "table":
			err = f.Exec(withoutForeignKeys(obj.SQL))
		case "index":
			err = f.Exec(withIndexName(obj.SQL, name+"_"+obj.Name))
		}
		if err != nil {
			return nil, err
		}
	}
	for _, setting := range table.Table.FullText.Settings {
		if err := f.Exec(setting.SQL); err != nil {
			return nil, err
		}
	}
	// Let SQLite do the renaming, because it also updates other references to the table, such as in CHECK
	// constraints.
	rename := "ALTER TABLE " + sqlite3.QuoteIdentifier(table.Name) + " RENAME TO " + sqlite3.QuoteIdentifier(name)
	if err := f.Exec(rename); err != nil {
		return nil, usage.Invalid("--as", err.Error())
	}
	if renamed, err = sqldb.ReadSchema(ctx, f); err != nil {
		return nil, err
	}
	renamed[0].Source = table.Name
	return slices.DeleteFunc(renamed, isSequenceTable), nil
}

// withIndexName returns the CREATE INDEX statement sql with the index renamed to name. sql must be in the
// form that sqlite_schema stores.
func withIndexName(sql, name string) string {
	s := syntax.NewScanner(sql)
	s.SkipPast("index")
	old := s.Next()
	return sql[:s.Offset()-len(old)] + sqlite3.QuoteIdentifier(name) + sql[s.Offset():]
}

// withoutForeignKeys returns a CREATE TABLE without its foreign keys.
func withoutForeignKeys(sql string) string {
	if sqldb.IsVirtual(sql) {
		return sql
	}
	for s := syntax.NewScanner(sql); s.Next() != ""; {
		key := s
		key.Accept(",")
		start := key.Offset()
		if !acceptForeignKey(&key) {
			continue
		}
		next := key.Next()
		if next == "," || next == ")" {
			start = s.Offset() // Nothing is left for a comma before the key to separate.
		}
		return withoutForeignKeys(sql[:start] + " " + sql[key.Offset()-len(next):])
	}
	return sql
}

// acceptForeignKey reports whether a foreign key begins at s, and consumes it if so.
func acceptForeignKey(s *syntax.Scanner) bool {
	if s.Accept("constraint") {
		s.Next()
	}
	// FOREIGN and REFERENCES are reserved words in SQLite, so they cannot be the name of a table or column.
	if s.Accept("foreign") {
		s.SkipPast("references")
	} else if !s.Accept("references") {
		return false
	}
	s.Next() // Skip the parent table.
	if s.Accept("(") {
		s.SkipPast(")")
	}
	for {
		switch {
		case s.Accept("on"):
			s.Next()
			_ = s.Accept("set") || s.Accept("no") // These begin an action of two words, such as SET NULL.
			s.Next()
		case s.Accept("match"), s.Accept("initially"):
			s.Next()
		case s.Accept("not", "deferrable"), s.Accept("deferrable"):
		default:
			return true
		}
	}
}
