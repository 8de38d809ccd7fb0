package deploy

import (
	"context"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/sqlchange"
)

// A refill is a child, together with the steps after a drop that may bring its rows back.
type refill struct {
	child
	all    []column // the columns of the child; set only if there are writes
	writes []*step
	// routes has the steps through which each write that reads a backup gets the rows. A route begins with the step that
	// reads the child, and ends with the write.
	routes [][]*step
	route  []*step // the last of the routes, or nil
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
		mayRestore := s.Op == sqlchange.OpInsert || s.Op == sqlchange.OpUpdate && !c.cascades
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
			f.route, f.routes = route, append(f.routes, route)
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

// last returns the step after which the rows must be back.
func (f refill) last() *step {
	if f.route != nil {
		return f.route[len(f.route)-1]
	}
	return f.writes[len(f.writes)-1]
}

// couldRestore reports whether the writes could bring back the given number of rows. A list of values needs a
// parenthesis for each row.
func (f refill) couldRestore(rows int64) bool {
	for _, s := range f.writes {
		if s.Op != sqlchange.OpInsert || syntax.HasToken(s.sql, "SELECT") {
			return true
		}
		rows -= int64(strings.Count(s.sql, "("))
	}
	return rows <= 0
}
