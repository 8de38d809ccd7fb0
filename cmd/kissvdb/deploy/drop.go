package deploy

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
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

// rowsAfter returns a query for the rows that have a parent, which is valid once s has run.
func (c child) rowsAfter(s *step) string {
	var conditions []string
	for _, column := range c.columns {
		conditions = append(conditions, sqlite3.QuoteIdentifier(column)+" NOT NULL")
	}
	return "SELECT * FROM " + quoteTable(c.name(s)) + " WHERE " + strings.Join(conditions, " AND ")
}

func (c child) name(after *step) string { return c.table.nameAfter(after.index).Object }

// selectActions lists the foreign keys that have an ON DELETE action. A name cannot contain the separator of the columns.
const selectActions = `SELECT t.name AS "table", k."table" AS parent, k.on_delete AS "action",
  group_concat(k."from", char(0)) AS columns
FROM sqlite_schema t, pragma_foreign_key_list(t.name, 'main') k
WHERE t.type = 'table' AND k.on_delete NOT IN ('NO ACTION', 'RESTRICT') GROUP BY t.name, k.id`

// children returns the foreign keys whose actions drop would run.
func (g *migrator) children(ctx context.Context, drop *step) ([]child, error) {
	keys, err := query[struct{ Table, Parent, Action, Columns string }](ctx, g.tx, selectActions)
	if err != nil {
		return nil, err
	}
	var children []child
	emptied := []string{drop.Target.Object}
	for i := 0; i < len(emptied); i++ {
		for _, key := range keys {
			if syntax.FoldName(key.Parent) != emptied[i] {
				continue
			}
			c := child{
				table:    g.lineage.tableAfter(drop, key.Table),
				columns:  strings.Split(syntax.FoldName(key.Columns), "\x00"),
				cascades: key.Action == "CASCADE",
				direct:   i == 0,
			}
			if c.table == nil { // The key belongs to the dropped table itself.
				continue
			}
			rows, err := count(ctx, g.tx, c.rowsAfter(drop)+" LIMIT 1")
			if err != nil {
				return nil, err
			}
			if rows == 0 {
				continue
			}
			children = append(children, c)
			if c.cascades && !slices.Contains(emptied, c.name(drop)) {
				emptied = append(emptied, c.name(drop))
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
	if !g.enforced {
		return g.run(ctx, s)
	}
	children, err := g.children(ctx, s)
	if err != nil {
		return s.at.wrap(err)
	}
	if r != nil {
		return g.dropForRebuild(ctx, s, children)
	}
	return g.dropForGood(ctx, s, children)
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
	if err := g.refuseUnfinishedRebuild(s, children); err != nil {
		return err
	}
	err := g.run(ctx, s)
	if isRefusal(err) && strings.Contains(err.Error(), "FOREIGN KEY constraint failed") {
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
			return s.table == c.table && s.Op == syntax.OpDropColumn && slices.Contains(c.columns, s.Operand)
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
	return slices.ContainsFunc(s.rest(), func(later *step) bool { return later.table != t && slices.Contains(later.reads, t) })
}

// refuseUnfinishedRebuild objects to a drop that would change other tables, if the file has moved the rows into a new
// table that never gets the name of the dropped table.
func (g *migrator) refuseUnfinishedRebuild(drop *step, children []child) error {
	survivor := slices.IndexFunc(children, func(c child) bool { return c.table.survivor() != nil })
	isReset := slices.ContainsFunc(drop.rest(), func(s *step) bool {
		return s.table != nil && s.Op != syntax.OpDrop && s.table.nameAfter(s.index) == drop.table.lastName()
	})
	if survivor < 0 || isReset {
		return nil
	}
	for _, s := range drop.in.steps {
		if s.Op != syntax.OpInsert || s.table == nil || !slices.Contains(s.reads, drop.table) {
			continue
		}
		// A table without a key, such as an archive, could not serve as a parent.
		created := s.table.created
		if created == nil || s.table.replaces != nil || s.table.dropped != nil || !syntax.HasToken(created.sql, "PRIMARY") {
			continue
		}
		old, moved := drop.Target.Object, s.Target.Object
		finding := drop.at.errorf("the rows of %s are copied to %s, but %s still depends on %s, and loses data with it",
			old, moved, children[survivor].name(drop), old)
		return g.review.object(drop.in.file, finding, fmt.Sprintf("rename %s to %s after the drop", moved, old))
	}
	return nil
}
