package syntax

import (
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// InlineTemporary turns the temporary tables of several statements into normal ones, which these must
// also drop. Some tools use one to change a table.
func InlineTemporary(statements []record.SQLStatement) error {
	if len(statements) < 2 {
		return nil
	}
	open := map[string]bool{}
	for i := range statements {
		s := &statements[i]
		if word := FirstWord(string(s.SQL[:min(len(s.SQL), maxHead)])); word == "CREATE" || word == "DROP" {
			inlineTable(s, open)
		}
	}
	for name := range open {
		return refuse("the temporary table %s has to be dropped in the same request, or to be part of a transaction: "+
			"no connection belongs to one client", name)
	}
	return nil
}

// inlineTable removes TEMP from a CREATE TABLE. It adds the name to open, from which DROP TABLE removes it.
func inlineTable(s *record.SQLStatement, open map[string]bool) {
	l := lexer{text: string(s.SQL)}
	_, verb := l.next()
	l.skip()
	from := l.at
	temporary := l.accept("TEMP") || l.accept("TEMPORARY")
	to := l.at
	if !l.accept("TABLE") {
		return
	}
	_, name := (&lexer{text: "DROP " + l.text[l.at:]}).target()
	switch name = strings.ToLower(name); {
	case strings.EqualFold(verb, "DROP"):
		delete(open, name)
	case temporary:
		open[name] = true
		s.SQL = slices.Concat(s.SQL[:from], s.SQL[to:])
	}
}
