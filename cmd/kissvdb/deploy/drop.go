package deploy

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/sqlchange"
)

// With foreign keys on, DROP TABLE first deletes all rows, which runs the ON DELETE actions of other tables. A drop is
// called protected if the deployment turns foreign keys off for it.

// A child is a foreign key whose ON DELETE action a DROP TABLE would run for at least one row.
type child struct {
	table    *table
	columns  []string // folded
	cascades bool     // false for SET NULL and SET DEFAULT
	direct   bool     // false if the drop reaches it through a cascade
}

// referringRows returns a query for the rows that have a parent, which is valid after the step with the given index.
func (c child) referringRows(index int) string {
	var conditions []string
	for _, column := range c.columns {
		conditions = append(conditions, sqlite3.QuoteIdentifier(column)+" NOT NULL")
	}
	return "SELECT * FROM " + quoteTable(c.name(index)) + " WHERE " + strings.Join(conditions, " AND ")
}

// rowsAtStake is like referringRows, for the rows whose number shows whether the action has run.
func (c child) rowsAtStake(index int) string {
	if c.cascades {
		return "SELECT * FROM " + quoteTable(c.name(index))
	}
	return c.referringRows(index)
}

func (c child) name(index int) string { return c.table.nameAfter(index).Object }

// after returns the child as it is once s has run, when its own table may be rebuilt. ok is false if it is gone.
func (c child) after(s *step) (later child, ok bool) {
	for _, t := range c.table.versions() {
		if t.existsAfter(s.index) && (!ok || t == s.table) {
			c.table, ok = t, true
		}
	}
	return c, ok
}

// selectActions lists the foreign keys that have an ON DELETE action. A name cannot contain the separator of the columns.
const selectActions = `SELECT t.name AS "table", k."table" AS parent, k.on_delete AS "action",
  group_concat(k."from", char(0)) AS columns
FROM sqlite_schema t, pragma_foreign_key_list(t.name, 'main') k
WHERE t.type = 'table' AND k.on_delete NOT IN ('NO ACTION', 'RESTRICT') GROUP BY t.name, k.id`

// children returns the foreign keys whose actions a drop of parent would run. now is the index of the current step.
func (g *migrator) children(ctx context.Context, parent *table, now int) ([]child, error) {
	keys, err := query[struct{ Table, Parent, Action, Columns string }](ctx, g.tx, selectActions)
	if err != nil {
		return nil, err
	}
	var children []child
	emptied := []string{parent.nameAfter(now).Object}
	for i := 0; i < len(emptied); i++ {
		for _, key := range keys {
			if syntax.FoldName(key.Parent) != emptied[i] {
				continue
			}
			c := child{
				table:    g.lineage.tableAfter(now, key.Table),
				columns:  strings.Split(syntax.FoldName(key.Columns), "\x00"),
				cascades: key.Action == "CASCADE",
				direct:   i == 0,
			}
			if c.table == nil { // The key belongs to the dropped table itself.
				continue
			}
			rows, err := count(ctx, g.tx, c.referringRows(now)+" LIMIT 1")
			if err != nil {
				return nil, err
			}
			if rows == 0 {
				continue
			}
			children = append(children, c)
			if c.cascades && !slices.Contains(emptied, c.name(now)) {
				emptied = append(emptied, c.name(now))
			}
		}
	}
	return children, nil
}

// drop runs a DROP TABLE.
func (g *migrator) drop(ctx context.Context, s *step) error {
	r := s.table.rebuild
	if r != nil {
		if err := g.counters.save(ctx, s.table, s.Target.Object); err != nil {
			return err
		}
		if err := g.dependents.noteDrop(ctx, s); err != nil {
			return err
		}
		if r.copied.index < s.index {
			g.after(s, func(ctx context.Context) error { return g.counters.carry(ctx, r, s) })
		}
	}
	if !s.enforced {
		return g.run(ctx, s)
	}
	children, err := g.children(ctx, s.table, s.index)
	if err != nil {
		return s.at.wrap(err)
	}
	if r == nil {
		return g.dropForGood(ctx, s, children)
	}
	if len(r.new.fills) == 0 { // Only the new table shows whether another program has copied the rows.
		copied, err := countTable(ctx, g.tx, r.new.nameAfter(s.index).Object)
		if err != nil {
			return s.at.wrap(err)
		}
		if copied == 0 {
			return g.dropForGood(ctx, s, children)
		}
	}
	return g.dropForRebuild(ctx, s, children)
}

func (g *migrator) dropProtected(ctx context.Context, s *step) error {
	g.unverified = true
	script := []statement{{"PRAGMA foreign_keys=OFF", s.at}, s.statement, {"PRAGMA foreign_keys=ON", s.at}}
	_, err := runScript(ctx, g.tx, script, nil)
	return err
}

// dropForGood drops a table whose rows do not return under the same name.
func (g *migrator) dropForGood(ctx context.Context, s *step, children []child) error {
	if detaches(s, children) {
		return g.dropProtected(ctx, s)
	}
	if i := slices.IndexFunc(children, func(c child) bool { return c.table.survivor() != nil }); i >= 0 {
		if err := g.refuseUnfinishedRebuild(ctx, s, children[i]); err != nil {
			return err
		}
		return g.run(ctx, s)
	}
	err := g.run(ctx, s)
	if violatesKey(err) {
		// Tools that leave foreign keys off drop tables in any order. The check after the file finds the orphans that stay.
		return g.dropProtected(ctx, s)
	}
	return err
}

// detaches reports whether the rest of the file removes all references to the dropped table, and keeps rows that the
// drop would change. Drizzle, for example, drops a table before it rebuilds the tables that refer to it.
func detaches(drop *step, children []child) bool {
	keepsRows := false
	for _, c := range children {
		losesKey := slices.ContainsFunc(drop.rest(), func(s *step) bool {
			return s.table == c.table && s.Op == sqlchange.OpDropColumn && slices.Contains(c.columns, s.Operand)
		})
		r := c.table.rebuild
		goesAway := c.table.isDroppedBy(drop.in) && (r == nil || !slices.Contains(r.new.parents, drop.Target.Object))
		if c.direct && !losesKey && !goesAway {
			return false
		}
		keepsRows = keepsRows || losesKey || drop.isFollowedByCopyOf(c.table)
	}
	return keepsRows
}

// isFollowedByCopyOf reports whether a later statement of the file writes data from t to another table.
func (s *step) isFollowedByCopyOf(t *table) bool {
	return slices.ContainsFunc(s.rest(), func(later *step) bool {
		route := later.routeFrom(t)
		return route != nil && (route[0].index > s.index || route[0].Type == "view")
	})
}

// These patterns match what people add to the name of a table in order to name its copy.
var (
	replacementName = regexp.MustCompile(`^_*(new|te?mp|v?\d+)_*$`)
	archiveName     = regexp.MustCompile(`archiv|backup|(^|_)(bak|history|legacy|old)(_|$)`)
)

// refuseUnfinishedRebuild objects to a drop that would change a child, if the rows have moved into a table that seems
// meant to take the place of the dropped table.
func (g *migrator) refuseUnfinishedRebuild(ctx context.Context, drop *step, c child) error {
	old := drop.Target.Object
	if g.lineage.tableAfter(drop.in.end, old) != nil { // This is a reset.
		return nil
	}
	columns, err := readColumns(ctx, g.tx, old)
	if err != nil {
		return err
	}
	affix := func(t *table) string { return strings.TrimSuffix(strings.TrimPrefix(t.lastName().Object, old), old) }
	moves := func(fill *step) bool {
		omits := func(c column) bool { return !fill.selects(c.Name) }
		return slices.Contains(fill.reads, drop.table) &&
			(fill.in == drop.in || replacementName.MatchString(affix(fill.table)) || !slices.ContainsFunc(columns, omits))
	}
	for _, t := range g.lineage.tables {
		name := t.lastName().Object
		// A table without a key could not serve as a parent.
		if t.created == nil || t.dropped != nil || t.replaces != nil || !syntax.HasToken(t.created.sql, "PRIMARY") {
			continue
		}
		if slices.ContainsFunc(t.fills, moves) && !archiveName.MatchString(affix(t)) {
			finding := drop.at.errorf("the rows of %s are copied to %s, but %s still depends on %s, and loses data with it",
				old, name, c.name(drop.index), old)
			return g.review.refuse(drop.in.file, finding, fmt.Sprintf("rename %s to %s after the drop", name, old))
		}
	}
	return nil
}
