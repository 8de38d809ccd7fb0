package syntax

import (
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/nocopy"
)

// undump rewrites a dump of the sqlite3 shell. A dump inserts virtual tables directly into the
// schema table, and then fills their shadow tables. Clients may do neither, so undump
// substitutes ordinary statements that create the table and insert its rows. The replay log,
// in the dump of a node's file, is skipped.
type undump struct {
	// inserts maps the name of each virtual table to the start of an INSERT into the table, which is empty if another
	// table stores the content.
	inserts map[string]string
	rebuild []record.SQLStatement // statements that rebuild the full-text indexes at the end
}

// eachUndumped calls f for each statement of a script until f fails. It replaces the statements of a dump that only the
// sqlite3 shell may run, which can make them longer, and can add statements at the end.
func eachUndumped(script string, f func(record.SQLStatement) error) error {
	var u undump
	count := 0
	next := func(s record.SQLStatement) error {
		if count++; count > record.MaxScript {
			return errLongScript
		}
		return f(s)
	}
	for l := (lexer{text: script}); l.at < len(script); {
		sql, end := l.statement()
		s := record.SQLStatement{SQL: nocopy.Bytes(sql)}
		switch {
		case end == tokenUnterminated:
			return errUnterminated(count, sql)
		case sql == "":
			continue
		}
		if err := u.replace(&s); err != nil {
			return RefuseStatement(count, s.SQL, "%s", err.Error())
		}
		if err := next(s); err != nil {
			return err
		}
	}
	for _, s := range u.rebuild {
		if err := next(s); err != nil {
			return err
		}
	}
	return nil
}

func (u *undump) replace(s *record.SQLStatement) error {
	if !strings.ContainsRune("CIPcip", rune(s.SQL[0])) {
		return nil
	}
	l := lexer{text: nocopy.String(s.SQL)}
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
		u.replaceShadow(s, verb, name, l.text[l.at:])
	}
	return nil
}

// replaceShadow replaces or skips s if the table that it creates or fills is a shadow table. rest is the text after the
// table's name.
func (u *undump) replaceShadow(s *record.SQLStatement, verb, table, rest string) {
	cut := strings.LastIndexByte(table, '_')
	if cut < 0 {
		return
	}
	insert, isVirtual := u.inserts[table[:cut]]
	switch part := table[cut+1:]; {
	case !isVirtual || !isShadowSuffix(part):
	case verb == "INSERT" && part == "content" && insert != "":
		s.SQL = nocopy.Bytes(insert + rest)
	default:
		s.Action = record.SQLSkip
	}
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
	table, insert := Unquoted(words[3]), ""
	columns, content, external := fullTextColumns(&args)
	switch {
	case !external:
		insert = "INSERT INTO " + words[3] + "(rowid, " + columns + ")"
	case content == "":
		return refuse("the table keeps no content, so its index cannot be rebuilt from a dump: " +
			"create it, and insert its rows")
	default:
		name := sqlite3.QuoteIdentifier(table)
		rebuild := "INSERT INTO " + name + "(" + name + ") VALUES ('rebuild')"
		u.rebuild = append(u.rebuild, record.SQLStatement{SQL: []byte(rebuild)})
	}
	if u.inserts == nil {
		u.inserts = map[string]string{}
	}
	if _, known := u.inserts[table]; !known {
		u.inserts[table] = insert
	}
	s.SQL = []byte(create)
	return nil
}

// fullTextColumns parses the arguments of a full-text table. It returns the columns, separated by commas, and the
// content option.
func fullTextColumns(l *lexer) (columns, content string, external bool) {
	var list []byte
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
			list = append(append(list, ", "...), name...)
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
			return strings.TrimPrefix(nocopy.String(list), ", "), content, external
		}
	}
}

// ExternalContent returns the folded name of the table or view that an FTS5 table indexes, given the statement that
// creates the FTS5 table. The name is empty for a table without content, and ok is false for all other statements.
func ExternalContent(sql string) (name string, ok bool) {
	l := lexer{text: sql}
	if !l.accept("CREATE", "VIRTUAL", "TABLE") {
		return "", false
	}
	l.accept("IF", "NOT", "EXISTS")
	l.tableName()
	if !l.accept("USING") {
		return "", false
	}
	if module, _ := l.name(); module != "fts5" {
		return "", false
	}
	_, name, ok = fullTextColumns(&l)
	return FoldName(name), ok
}
