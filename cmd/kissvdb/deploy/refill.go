package deploy

import (
	"context"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// A refill is a child, together with the steps after a drop that may bring its rows back.
type refill struct {
	child
	all    []column // the columns of the child; set only if there are writes
	writes []*step
	// route lists the steps through which the last write that reads a backup gets the rows. It begins with the step that
	// reads the child, and ends with that write. It is nil if no write reads a backup.
	route []*step
}

// findRefills returns a refill for each child. now is the index of the current step.
func (g *migrator) findRefills(ctx context.Context, drop *step, children []child, now int) (refills []refill, err error) {
	for _, c := range children {
		f, err := g.findRefill(ctx, drop, c, now)
		if err != nil {
			return nil, err
		}
		refills = append(refills, f)
	}
	return refills, nil
}

// findRefill considers the writes in the file of the drop. Unless one of them reads a backup, it also considers the first
// later file that does.
func (g *migrator) findRefill(ctx context.Context, drop *step, c child, now int) (f refill, err error) {
	f.child = c
	versions := c.table.relatives()
	isVersion := func(t *table) bool { return slices.Contains(versions, t) }
	for s := range allSteps(g.pending) {
		if f.route != nil && s.in != f.last().in {
			break
		}
		mayRestore := s.Op == syntax.OpInsert || s.Op == syntax.OpUpdate && !c.cascades
		if s.index < drop.index || !mayRestore || !isVersion(s.table) || slices.ContainsFunc(s.reads, isVersion) {
			continue
		}
		if f.all == nil {
			if f.all, err = readColumns(ctx, g.tx, c.name(now)); err != nil {
				return f, err
			}
		}
		route := backupRoute(s, drop, versions)
		// If an earlier file has copied only some of the columns, that copy serves another purpose.
		if route != nil && (route[0].in == drop.in || f.isSavedBy(route[0])) {
			f.route = route
		} else if s.in != drop.in {
			continue
		}
		f.writes = append(f.writes, s)
	}
	return f, nil
}

// backupRoute returns the route by which s gets rows that were taken from one of the given tables before drop, or nil.
func backupRoute(s, drop *step, versions []*table) []*step {
	// The rebuilt parent may have taken values from its child, but it is no backup. Nor is a view, which keeps no rows.
	isNoBackup := func(fill *step) bool {
		return fill != s && (fill.table == drop.table.rebuild.new || slices.Contains(versions, fill.table))
	}
	for _, t := range versions {
		route := s.routeFrom(t)
		if route != nil && route[0].index < drop.index && route[0].Type != "view" && !slices.ContainsFunc(route, isNoBackup) {
			return route
		}
	}
	return nil
}

// readsOwnCopy reports whether s gives an existing table rows that came from that table.
func (s *step) readsOwnCopy() bool {
	if s.table == nil || s.table.stored == nil {
		return false
	}
	return slices.ContainsFunc(s.table.relatives(), func(t *table) bool { return s.routeFrom(t) != nil })
}

// isSavedBy reports whether a backup has the columns that the drop would destroy, apart from the primary key.
func (f refill) isSavedBy(backup *step) bool {
	return !slices.ContainsFunc(f.all, func(c column) bool {
		atStake := f.cascades && c.PK == 0 || slices.Contains(f.columns, syntax.FoldName(c.Name))
		return atStake && !backup.selects(c.Name)
	})
}

func (f refill) isBackedUp() bool { return f.route != nil && f.isSavedBy(f.route[0]) }

// hasFreshBackup reports whether the pending migrations save the child, and write nothing else to it until it is
// restored. Otherwise, other rows could make up for lost rows in a count.
func (f refill) hasFreshBackup(pending []*migration) bool {
	if !f.isBackedUp() || !slices.Contains(pending, f.route[0].in) {
		return false
	}
	for s := range allSteps(pending) {
		between := f.route[0].index < s.index && s.index < f.last().index
		if between && s.table == f.table && syntax.CountsRows(s.sql) && s.routeFrom(f.table) == nil {
			return false
		}
	}
	return true
}

// unconverted returns the columns whose values must not change if the rows come from a fresh backup. A migration may
// convert the values that it restores, and if it restores the primary key, that identifies each row.
func (f refill) unconverted() []column {
	key := slices.DeleteFunc(slices.Clone(f.all), func(c column) bool { return c.PK == 0 })
	if len(key) > 0 && !slices.ContainsFunc(key, func(c column) bool { return !f.carries(c.Name) }) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(f.all), func(c column) bool {
		isRowid := c.PK > 0 && len(key) == 1 && strings.EqualFold(c.Type, "INTEGER")
		return isRowid || f.carries(c.Name)
	})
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

// selects reports whether the query in s names a column before its condition, or has a * that stands for all columns.
func (s *step) selects(column string) bool {
	inQuery := s.Op == syntax.OpUpdate
	previous, depth := "", 0
	for token := range syntax.Tokens(s.sql) {
		word := syntax.TokenName(token)
		switch token {
		case "(":
			depth++
		case ")":
			depth--
		}
		if depth == 0 && s.Op != syntax.OpUpdate && strings.EqualFold(token, "WHERE") {
			return false
		}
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
