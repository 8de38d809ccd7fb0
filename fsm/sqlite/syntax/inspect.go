package syntax

import (
	"iter"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/nocopy"
)

// CountsRows reports whether a statement sets SQLite's count of changed rows. After other statements, such
// as schema changes, SQLite still reports the count of an earlier statement.
func CountsRows(sql string) bool {
	switch FirstWord(sql) {
	case "INSERT", "REPLACE", "UPDATE", "DELETE", "WITH":
		return true
	default:
		return false
	}
}

// FirstWord returns the first word of a statement in upper case.
func FirstWord(sql string) string {
	for {
		sql = strings.TrimLeft(sql, " \t\r\n\f;\ufeff")
		var found bool
		switch {
		case strings.HasPrefix(sql, "--"):
			_, sql, found = strings.Cut(sql, "\n")
		case strings.HasPrefix(sql, "/*"):
			_, sql, found = strings.Cut(sql[2:], "*/")
		default:
			end := strings.IndexFunc(sql, func(r rune) bool { return (r|0x20) < 'a' || (r|0x20) > 'z' })
			if end < 0 {
				end = len(sql)
			}
			return strings.ToUpper(sql[:end])
		}
		if !found {
			return ""
		}
	}
}

// TruncatedTable returns the table of an unconditional DELETE, as it is written in sql.
func TruncatedTable(sql string) (table string, ok bool) {
	l := lexer{text: sql}
	_, verb := l.next()
	_, from := l.next()
	kind, table := l.next()
	end, _ := l.next()
	for end == tokenSemicolon {
		end, _ = l.next()
	}
	return table, strings.EqualFold(verb, "DELETE") && strings.EqualFold(from, "FROM") &&
		(kind == tokenWord || kind == tokenName) && end == tokenEnd
}

// DroppedTable returns the table that a statement names, if it is DROP TABLE.
func DroppedTable(sql string) (name string, ok bool) {
	l := lexer{text: sql}
	if !l.accept("DROP", "TABLE") {
		return "", false
	}
	l.accept("IF", "EXISTS")
	return l.tableName(), true
}

// DroppedTables yields the index of each statement of x that runs a DROP TABLE, and the table that it names.
func DroppedTables(x *record.SQLExec) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		for i, s := range x.All {
			name, drops := DroppedTable(nocopy.String(s.SQL))
			if drops && s.Action == record.SQLRun && !yield(i, strings.Clone(name)) {
				return
			}
		}
	}
}

// RenamedTo returns the new name in an ALTER TABLE ... RENAME TO.
func RenamedTo(sql string) (name string, ok bool) {
	l := lexer{text: sql}
	if !l.accept("ALTER", "TABLE") {
		return "", false
	}
	l.tableName()
	if !l.accept("RENAME", "TO") {
		return "", false
	}
	return l.tableName(), true
}

// RedefinesColumn reports whether a statement is ALTER TABLE ... ALTER COLUMN ... TO, which only libSQL has.
func RedefinesColumn(sql string) bool {
	l := lexer{text: sql}
	if !l.accept("ALTER", "TABLE") {
		return false
	}
	l.tableName()
	if !l.accept("ALTER") {
		return false
	}
	l.accept("COLUMN")
	l.name()
	return l.accept("TO")
}

// FoldName converts the ASCII letters in name to lower case. This matches SQLite, which ignores case in
// names only for ASCII letters.
func FoldName(name string) string {
	return strings.Map(func(r rune) rune {
		if 'A' <= r && r <= 'Z' {
			return r + 'a' - 'A'
		}
		return r
	}, name)
}

// CreatesIndex reports whether a statement is CREATE INDEX.
func CreatesIndex(sql string) bool {
	l := lexer{text: sql}
	return l.accept("CREATE", "INDEX") || l.accept("CREATE", "UNIQUE", "INDEX")
}

// StoreTable is the name of the table that the store keeps for itself.
const StoreTable = "_kissvdb"

// IsStoreTable reports whether name equals StoreTable, ignoring case.
func IsStoreTable(name string) bool { return strings.EqualFold(name, StoreTable) }

// RunsQueries reports whether sql is a query, a statement that changes rows, or CREATE TABLE AS. Only these
// statements can evaluate a SELECT when they run.
func RunsQueries(sql string) bool {
	switch FirstWord(sql) {
	case "SELECT", "VALUES":
		return true
	case "CREATE":
		return createsTableFromQuery(sql)
	}
	return CountsRows(sql)
}
