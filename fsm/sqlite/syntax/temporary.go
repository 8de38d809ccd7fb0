package syntax

import (
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/nocopy"
)

// InlineTemporary rewrites CREATE TEMP TABLE to CREATE TABLE in a request with several statements. It
// returns an error unless the same request also drops each such table. Some tools use a temporary table to
// alter another table.
func InlineTemporary(x *record.SQLExec) error {
	if x.Len() < 2 || !createsTemporary(x) {
		return nil
	}
	open := map[string]bool{}
	x.Rewrite(false, func(s record.SQLStatement) record.SQLStatement {
		switch t := parseTableStatement(s.SQL); {
		case t.drops:
			delete(open, t.name)
		case t.createsTemporary():
			open[t.name] = true
			s.SQL = slices.Concat(s.SQL[:t.from], s.SQL[t.to:])
		}
		return s
	})
	for name := range open {
		return refuse("the temporary table %s has to be dropped in the same request, or to be part of a transaction: "+
			"no connection belongs to one client", name)
	}
	return nil
}

func createsTemporary(x *record.SQLExec) bool {
	for _, s := range x.All {
		if parseTableStatement(s.SQL).createsTemporary() {
			return true
		}
	}
	return false
}

// tableStatement describes a CREATE TABLE or a DROP TABLE.
type tableStatement struct {
	name     string // in lower case
	drops    bool
	from, to int // the offsets at which the keyword TEMP begins and ends, which are equal if there is none
}

func (t tableStatement) createsTemporary() bool { return !t.drops && t.from < t.to }

// parseTableStatement returns the zero tableStatement if sql neither creates nor drops a table.
func parseTableStatement(sql []byte) (t tableStatement) {
	if word := headWord(sql); word != "CREATE" && word != "DROP" {
		return t
	}
	l := lexer{text: nocopy.String(sql)}
	_, verb := l.next()
	l.skip()
	t.from = l.at
	if !l.accept("TEMP") {
		l.accept("TEMPORARY")
	}
	t.to = l.at
	if !l.accept("TABLE") {
		return tableStatement{}
	}
	_, name := (&lexer{text: "DROP " + l.text[l.at:]}).target()
	t.name, t.drops = strings.ToLower(name), strings.EqualFold(verb, "DROP")
	return t
}
