package deploy

import (
	"context"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// A Deletion names a table from which a deployment has deleted rows. A rebuilt or renamed table counts as the same table.
type Deletion struct {
	Table string `json:"table"` // its name before the deployment
	Rows  int64  `json:"rows"`
}

// findDeletions compares the database before and after the migrations, which must have run.
func findDeletions(ctx context.Context, before, after querier, l *lineage, stored schema, ran []*migration) ([]Deletion, error) {
	var deletions []Deletion
	reached := reachedTables(stored, ran)
	for _, t := range l.tables {
		if t.stored == nil || !reached[syntax.FoldName(t.stored.Name)] || !t.stored.holdsRows() {
			continue
		}
		had, err := countTable(ctx, before, t.stored.Name)
		if err != nil {
			return nil, err
		}
		var has int64
		if survivor := t.survivor(); survivor != nil && had > 0 {
			if has, err = countTable(ctx, after, survivor.lastName().Object); err != nil {
				return nil, err
			}
		}
		// Only the counts show what cascades and triggers delete, but new rows can hide deleted rows in a count.
		inserted, deleted := directChanges(t, ran)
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
func (o object) module() string { return syntax.ParseChange(o.SQL).Operand }

// directChanges returns how many new rows the statements have inserted into t, and how many rows they have deleted.
func directChanges(t *table, ran []*migration) (inserted, deleted int64) {
	versions := t.versions()
	takesCommands := t.stored.module() == "fts5" // Its commands count as inserted rows.
	for s := range allSteps(ran) {
		switch {
		case !slices.Contains(versions, s.table):
		case s.Op == syntax.OpDelete:
			deleted += s.affected
		case s.Op == syntax.OpInsert && !s.Overwrites && !s.restores && !takesCommands && !s.readsRowsOf(t):
			inserted += s.affected
		}
	}
	return inserted, deleted
}

// reachedTables returns a set of names that includes every table whose rows the migrations can change, also through
// foreign keys and triggers. The other tables need not be counted while the deployment holds the write lock.
func reachedTables(stored schema, migrations []*migration) map[string]bool {
	affects := map[string][]string{}
	link := func(c syntax.Change, sql string) {
		for _, parent := range c.Parents {
			affects[parent] = append(affects[parent], c.Target.Object)
		}
		switch {
		case c.Op == syntax.OpRename:
			affects[c.Operand] = append(affects[c.Operand], c.Target.Object)
			affects[c.Target.Object] = append(affects[c.Target.Object], c.Operand)
		case c.Op == syntax.OpCreate && c.Type == "trigger":
			for token := range syntax.Tokens(sql) {
				affects[c.Operand] = append(affects[c.Operand], syntax.TokenName(token))
			}
		}
	}
	for _, o := range stored {
		link(syntax.ParseChange(o.SQL), o.SQL)
	}
	var queue []string
	for s := range allSteps(migrations) {
		link(s.Change, s.sql)
		if s.dropsTable() || s.Op == syntax.OpInsert || s.Op == syntax.OpUpdate || s.Op == syntax.OpDelete {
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
