package syntax

import (
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// undump rewrites a dump of the sqlite3 shell. A dump inserts virtual tables directly into the
// schema table, and then fills their shadow tables. Clients may do neither, so undump
// substitutes ordinary statements that create the table and insert its rows. The replay log,
// in the dump of a node's file, is skipped.
type undump struct {
	tables  []*virtualTable
	rebuild []record.SQLStatement // statements that rebuild the full-text indexes at the end
}

// virtualTable is a virtual table in a dump.
type virtualTable struct {
	name   string
	insert string // the start of an INSERT into the table; empty if another table stores the content
}

// Undump replaces statements of a dump that only the sqlite3 shell may run.
func Undump(statements []record.SQLStatement) ([]record.SQLStatement, error) {
	var u undump
	for i := range statements {
		s := &statements[i]
		if len(s.SQL) == 0 || !strings.ContainsRune("CIPcip", rune(s.SQL[0])) {
			continue
		}
		if err := u.replace(s); err != nil {
			return nil, RefuseStatement(i, s.SQL, "%s", err.Error())
		}
	}
	if len(statements)+len(u.rebuild) > record.MaxScript {
		return nil, errLongScript
	}
	return append(statements, u.rebuild...), nil
}

func (u *undump) replace(s *record.SQLStatement) error {
	l := lexer{text: string(s.SQL)}
	verb, name := l.target()
	switch {
	case verb == "PRAGMA" && strings.EqualFold(name, "writable_schema"):
		s.Action = record.SQLSkip
	case verb != "CREATE" && verb != "INSERT":
	case IsStoreTable(name):
		s.Action = record.SQLSkip
	case verb == "INSERT" && (strings.EqualFold(name, "sqlite_schema") || strings.EqualFold(name, "sqlite_master")):
		return u.create(s, &l)
	default:
		for _, t := range u.tables {
			part, ok := strings.CutPrefix(name, t.name+"_")
			switch {
			case !ok || !isShadowSuffix(part):
			case verb == "INSERT" && part == "content" && t.insert != "":
				s.SQL = append([]byte(t.insert), l.text[l.at:]...)
				return nil
			default:
				s.Action = record.SQLSkip
				return nil
			}
		}
	}
	return nil
}

// target returns the verb of a statement and the table that it applies to.
func (l *lexer) target() (verb, name string) {
	_, verb = l.next()
	verb = strings.ToUpper(verb)
	for {
		kind, word := l.next()
		switch strings.ToUpper(word) {
		case "INTO", "TABLE", "IF", "NOT", "EXISTS":
			continue
		}
		if kind == tokenWord || kind == tokenName || kind == tokenText {
			return verb, Unquoted(word)
		}
		return verb, ""
	}
}

// isShadowSuffix reports whether FTS5 has a shadow table with this suffix.
func isShadowSuffix(name string) bool {
	switch name {
	case "data", "idx", "content", "docsize", "config":
		return true
	}
	return false
}

// create rewrites s, an INSERT with which a dump adds a virtual table directly to the schema table. The
// last value of the inserted row is a CREATE VIRTUAL TABLE statement, which becomes the new text of s.
func (u *undump) create(s *record.SQLStatement, l *lexer) error {
	var create string
	for kind, word := l.next(); kind != tokenEnd; kind, word = l.next() {
		if kind == tokenText {
			create = strings.ReplaceAll(Unquoted(word), "''", "'")
		}
	}
	args := lexer{text: create}
	var words [5]string
	for i := range words {
		_, words[i] = args.next()
	}
	opening := strings.Join(words[:3], " ")
	if !strings.EqualFold(opening, "CREATE VIRTUAL TABLE") || !strings.EqualFold(words[4], "USING") {
		return refuse("the schema table cannot be written directly: create the table")
	}
	if _, module := args.next(); !strings.EqualFold(module, "fts5") {
		return refuse("a table that uses %s cannot be loaded from a dump: create it, and insert its rows", module)
	}
	t := &virtualTable{name: Unquoted(words[3])}
	columns, content, external := fullTextColumns(&args)
	switch {
	case !external:
		t.insert = "INSERT INTO " + words[3] + "(rowid, " + strings.Join(columns, ", ") + ")"
	case content == "":
		return refuse("the table keeps no content, so its index cannot be rebuilt from a dump: " +
			"create it, and insert its rows")
	default:
		name := sqlite3.QuoteIdentifier(t.name)
		rebuild := "INSERT INTO " + name + "(" + name + ") VALUES ('rebuild')"
		u.rebuild = append(u.rebuild, record.SQLStatement{SQL: []byte(rebuild)})
	}
	u.tables = append(u.tables, t)
	s.SQL = []byte(create)
	return nil
}

// fullTextColumns parses the arguments of a full-text table: its columns and its content
// option.
func fullTextColumns(l *lexer) (columns []string, content string, external bool) {
	l.next() // Skip the opening parenthesis.
	for {
		_, name := l.next()
		kind, word := l.next()
		if word == "=" {
			_, word = l.next()
			if strings.EqualFold(name, "content") {
				content, external = Unquoted(word), true
			}
		} else {
			columns = append(columns, name)
		}
		for depth := 0; kind != tokenEnd && (depth > 0 || word != "," && word != ")"); kind, word = l.next() {
			switch word {
			case "(":
				depth++
			case ")":
				depth--
			}
		}
		if kind == tokenEnd || word == ")" {
			return columns, content, external
		}
	}
}
