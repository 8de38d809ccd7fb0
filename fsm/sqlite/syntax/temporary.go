package syntax

import (
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// InlineTemporary rewrites CREATE TEMP TABLE to CREATE TABLE in a request with several statements. It
// returns an error unless the same request also drops each such table. Some tools use a temporary table to
// alter another table.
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

// inlineTable removes the keyword TEMP if s creates a temporary table, and adds the table's name to the
// given set. If s drops a table, it removes that table's name from the set.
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
