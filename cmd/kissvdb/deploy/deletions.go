package deploy

import (
	"context"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/sqlchange"
)

// A Deletion names a table from which a deployment has deleted rows. A rebuilt or renamed table counts as the same table.
type Deletion struct {
	Table string `json:"table"` // its name before the deployment
	Rows  int64  `json:"rows"`
}

// A tally finds the tables that lose rows. Only counts show what cascades and triggers delete, but new rows can hide
// deleted rows in a count, so it also uses the numbers of rows that the statements report.
type tally struct {
	tx     querier
	ran    []*migration
	tables []*table // the tables that existed before, and that the migrations can change
	// beforeUpserts has the count of a table before its first upsert, whose result does not tell new rows from old rows.
	beforeUpserts map[*table]int64
}

// newTally must be called before g runs its migrations.
func newTally(g *migrator, stored schema) *tally {
	y := &tally{tx: g.tx, ran: g.pending, beforeUpserts: map[*table]int64{}}
	reached := reachedTables(stored, g.pending)
	for _, t := range g.lineage.tables {
		if t.stored != nil && reached[syntax.FoldName(t.stored.Name)] && t.stored.holdsRows() {
			y.tables = append(y.tables, t)
		}
	}
	steps := slices.Collect(allSteps(g.pending))
	for _, t := range y.tables {
		i := slices.IndexFunc(steps, func(s *step) bool { return s.table == t && s.Overwrites })
		if i <= 0 {
			continue
		}
		upsert := steps[i]
		g.after(steps[i-1], func(ctx context.Context) (err error) {
			if !upsert.restores {
				y.beforeUpserts[t], err = countTable(ctx, y.tx, upsert.Target.Object)
			}
			return err
		})
	}
	return y
}

// result compares the transaction with the committed database, once the migrations have run.
func (y *tally) result(ctx context.Context, committed querier) ([]Deletion, error) {
	var deletions []Deletion
	for _, t := range y.tables {
		had, err := countTable(ctx, committed, t.stored.Name)
		if err != nil {
			return nil, err
		}
		var has int64
		if survivor := t.survivor(); survivor != nil && had > 0 {
			if has, err = countTable(ctx, y.tx, survivor.lastName().Object); err != nil {
				return nil, err
			}
		}
		inserted, deleted := directChanges(t, y.ran)
		if between, ok := y.beforeUpserts[t]; ok {
			deleted = max(deleted, had-between)
		}
		if rows := min(had, max(deleted, had+inserted-has)); rows > 0 {
			deletions = append(deletions, Deletion{t.stored.Name, rows})
		}
	}
	slices.SortFunc(deletions, func(a, b Deletion) int { return strings.Compare(a.Table, b.Table) })
	return deletions, nil
}

// holdsRows reports whether o is a table with data of its own, unlike a full-text index of another table.
func (o object) holdsRows() bool {
	_, isIndex := syntax.ExternalContent(o.SQL)
	return o.Type == "table" && !isIndex && o.module() != "fts5vocab"
}

// module returns the module of a virtual table, or "" for an ordinary table.
func (o object) module() string { return sqlchange.Parse(o.SQL).Operand }

// directChanges returns how many new rows the statements have inserted into t, and how many rows they have deleted.
func directChanges(t *table, ran []*migration) (inserted, deleted int64) {
	versions := t.versions()
	takesCommands := t.stored.module() == "fts5" // Its commands count as inserted rows.
	for s := range allSteps(ran) {
		switch {
		case !slices.Contains(versions, s.table):
		case s.Op == sqlchange.OpDelete:
			deleted += s.affected
		case s.Op == sqlchange.OpInsert && !s.Overwrites && !s.restores && !takesCommands && s.routeFrom(t) == nil:
			inserted += s.affected
		}
	}
	return inserted, deleted
}

// reachedTables returns a set of names that includes every table whose rows the migrations can change, also through
// foreign keys and triggers. The other tables need not be counted while the deployment holds the write lock.
func reachedTables(stored schema, migrations []*migration) map[string]bool {
	affects := map[string][]string{}
	link := func(c sqlchange.Change, sql string) {
		for _, parent := range c.Parents {
			affects[parent] = append(affects[parent], c.Target.Object)
		}
		switch {
		case c.Op == sqlchange.OpRename:
			affects[c.Operand] = append(affects[c.Operand], c.Target.Object)
			affects[c.Target.Object] = append(affects[c.Target.Object], c.Operand)
		case c.Op == sqlchange.OpCreate && c.Type == "trigger":
			for token := range syntax.Tokens(sql) {
				affects[c.Operand] = append(affects[c.Operand], syntax.TokenName(token))
			}
		}
	}
	for _, o := range stored {
		link(sqlchange.Parse(o.SQL), o.SQL)
	}
	var queue []string
	for s := range allSteps(migrations) {
		link(s.Change, s.sql)
		if s.dropsTable() || s.Op == sqlchange.OpInsert || s.Op == sqlchange.OpUpdate || s.Op == sqlchange.OpDelete {
			queue = append(queue, s.Target.Object)
		}
	}
	reached := map[string]bool{}
	for ; len(queue) > 0; queue = queue[1:] {
		if name := queue[0]; !reached[name] {
			reached[name] = true
			queue = append(queue, affects[name]...)
		}
	}
	return reached
}
