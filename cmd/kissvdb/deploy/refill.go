package deploy

import (
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// A refill is a child, together with the steps after a drop that may bring its rows back.
type refill struct {
	child
	writes []*step
	// route lists the steps through which the last write that reads a backup gets the rows. It begins with the step that
	// reads the child, and ends with that write. It is nil if no write reads a backup.
	route []*step
}

// findRefill considers all writes in the file of the drop, and the writes of later files that read a backup.
func findRefill(drop *step, c child, pending []*migration) refill {
	f := refill{child: c}
	for s := range allSteps(pending) {
		if s.index < drop.index || s.table != c.table || s.Op != syntax.OpInsert && (c.cascades || s.Op != syntax.OpUpdate) {
			continue
		}
		route := s.routeFrom(c.table)
		// A rebuilt table may have taken values from the child, but it is no backup.
		isRebuilt := func(fill *step) bool { return fill.table.replaces != nil && fill.table != c.table }
		if route != nil && route[0].index < drop.index && !slices.ContainsFunc(route, isRebuilt) {
			f.route = route
		} else if s.in != drop.in {
			continue
		}
		f.writes = append(f.writes, s)
	}
	return f
}

// last returns the step after which the rows must be back.
func (f refill) last() *step {
	if f.route != nil {
		return f.route[len(f.route)-1]
	}
	return f.writes[len(f.writes)-1]
}

// carries reports whether each step between the child and its restoration selects the column.
func (f refill) carries(column string) bool {
	return f.route != nil && !slices.ContainsFunc(f.route, func(s *step) bool { return !s.selects(column) })
}

// selects reports whether the queries in s name a column, or have a * that stands for all columns.
func (s *step) selects(column string) bool {
	inQuery := s.Op == syntax.OpUpdate
	previous := ""
	for token := range syntax.Tokens(s.sql) {
		word := syntax.TokenName(token)
		isStar := token == "*" && slices.Contains([]string{"select", "distinct", ",", "."}, previous)
		if inQuery && (isStar || word == syntax.FoldName(column)) {
			return true
		}
		inQuery = inQuery || word == "select"
		previous = word
	}
	return false
}

// couldRestore reports whether the writes could bring back the given number of rows. A list of values needs a
// parenthesis for each row.
func (f refill) couldRestore(rows int64) bool {
	for _, s := range f.writes {
		if s.Op != syntax.OpInsert || syntax.HasToken(s.sql, "SELECT") {
			return true
		}
		rows -= int64(strings.Count(s.sql, "("))
	}
	return rows <= 0
}
