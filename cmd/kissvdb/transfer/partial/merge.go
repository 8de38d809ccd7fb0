package partial

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// A merge copies tables from a SQLite file into a live cluster, where the same tables may already exist.
//
// Each transaction makes the schema changes that its tables need, drops their triggers, inserts rows, and
// recreates the triggers. Other clients therefore always see a complete schema, and an interruption leaves
// nothing to clean up except holding tables (see sqldb.TableGroup).
type merge struct {
	*copier
	file    *sqldb.File
	objects []sqldb.Object         // the schema objects selected for copying
	tables  map[string]*mergeTable // the tables that have rows to copy, by name
	extends bool                   // whether to add missing indexes and triggers to existing tables
}

// selectObjects returns the named tables and views of f with their indexes and triggers. If names is nil,
// it returns all objects.
func selectObjects(ctx context.Context, f *sqldb.File, names []string) ([]sqldb.Object, error) {
	objects, err := sqldb.ReadSchema(ctx, f, names...)
	if err != nil {
		return nil, err
	}
	objects = slices.DeleteFunc(objects, isSequenceTable)
	return objects, sqldb.FixQuotes(ctx, objects)
}

func isSequenceTable(obj sqldb.Object) bool { return obj.Name == sqldb.SequenceTable }

// planMerge checks that the given objects of f are compatible with the cluster's schema, and returns a
// merge that copies them.
func planMerge(ctx context.Context, c *copier, f *sqldb.File, objects []sqldb.Object) (*merge, error) {
	m := &merge{copier: c, file: f, objects: objects, tables: map[string]*mergeTable{}}
	target, err := sqldb.ListSchema(ctx, sqldb.Cluster{Client: c.Client}, "true")
	if err != nil {
		return nil, err
	}
	for _, obj := range m.objects {
		existing := sqldb.FindObject(target, obj)
		switch {
		case existing == nil || isSameObject(existing, &obj):
		case obj.Kind == "table" || obj.Kind == "view":
			return nil, conflict("sql/%s is a %s, but the cluster uses that name for a %s",
				obj.Name, obj.Kind, existing.Kind)
		default:
			fmt.Fprintf(c.notes, "warning: sql/%s does not get its %s %s, because %s already uses that name\n",
				obj.Owner, obj.Kind, obj.Name, existing.Owner)
		}
		if !obj.HasRows() {
			continue
		}
		for _, parent := range obj.Table.Parents {
			wanted := sqldb.Object{Name: parent}
			if !c.keepOrphans && sqldb.FindObject(m.objects, wanted) == nil && sqldb.FindObject(target, wanted) == nil {
				return nil, fmt.Errorf("sql/%s references sql/%s, which the cluster does not have: "+
					"copy that too, or pass --keep-orphans", obj.Name, parent)
			}
		}
		if m.tables[obj.Name], err = newMergeTable(ctx, m, obj, existing); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// isSameObject reports whether obj and other are of the same kind and belong to the same table. If they also
// share a name, they are two versions of the same object.
func isSameObject(obj, other *sqldb.Object) bool {
	return obj.Kind == other.Kind && syntax.FoldName(obj.Owner) == syntax.FoldName(other.Owner)
}

func drop(obj *sqldb.Object) client.Statement {
	return client.Statement{SQL: "DROP " + obj.Kind + " " + sqlite3.QuoteIdentifier(obj.Name)}
}

// run copies the tables, and calls report for each.
func (m *merge) run(ctx context.Context, report func(name string, done bulk.Result)) error {
	var tables []*sqldb.Table
	var others []string // views, and tables without rows of their own
	var late []string   // tables without rows of their own that would close another table to writes
	for _, obj := range m.objects {
		switch {
		case obj.HasRows():
			tables = append(tables, obj.Table)
		case obj.ShadowsAny(m.objects):
			late = append(late, obj.Name)
		case obj.Kind == "table" || obj.Kind == "view":
			others = append(others, obj.Name)
		}
	}
	// First create the views and the tables that store no rows of their own, because the triggers of the
	// remaining tables might use them.
	if _, err := m.exec(ctx, others); err != nil {
		return err
	}
	for _, group := range m.file.Groups(ctx, tables) {
		results, err := m.copyGroup(ctx, group)
		if err != nil {
			return err
		}
		for i, t := range group.Tables {
			report("sql/"+t.Name, results[i])
		}
	}
	if _, err := m.exec(ctx, late); err != nil {
		return err
	}
	if err := m.reindex(ctx); err != nil {
		return err
	}
	for _, name := range slices.Concat(others, late) {
		report("sql/"+name, bulk.Result{})
	}
	return nil
}

func (m *merge) copyGroup(ctx context.Context, group sqldb.TableGroup) (results []bulk.Result, err error) {
	if group.Held && !m.dryRun {
		return m.copyHeld(ctx, group.Tables)
	}
	for _, t := range group.Tables {
		table := m.tables[t.Name]
		done, err := m.copy(ctx, table.set, table)
		// A table's schema changes are normally applied together with a batch of its rows. If no row was
		// written, apply them with an empty batch.
		if err == nil && done.Written == 0 {
			_, err = m.exec(ctx, []string{t.Name})
		}
		if err != nil {
			return nil, err
		}
		results = append(results, done)
	}
	return results, nil
}

// copyHeld copies tables whose rows may reference later rows. It loads the rows into holding tables, which
// have no constraints, and then moves them all to the real tables in one transaction.
func (m *merge) copyHeld(ctx context.Context, tables []*sqldb.Table) (results []bulk.Result, err error) {
	var names, drops []string
	moves := []string{bulk.CheckKeysLast}
	for _, table := range tables {
		t := m.tables[table.Name]
		holding := &sqldb.Table{Name: "_import_rows_" + t.name, Columns: t.sourceColumns()}
		name := sqlite3.QuoteIdentifier(holding.Name)
		if _, err := m.exec(ctx, nil, "DROP TABLE IF EXISTS "+name, holding.Create()); err != nil {
			return nil, err
		}
		done, err := m.copy(ctx, t.set, holdingTable{insert: holding.Insert()})
		if err != nil {
			return nil, err
		}
		before, after := t.insert()
		results = append(results, done)
		names = append(names, t.name)
		moves = append(moves, before+"SELECT * FROM "+name+after)
		drops = append(drops, "DROP TABLE "+name)
	}
	moved, err := m.exec(ctx, names, append(moves, drops...)...)
	if err != nil {
		_, dropErr := m.exec(ctx, nil, drops...)
		return nil, errors.Join(fmt.Errorf("sql/%s: %w", strings.Join(names, ", sql/"), err), dropErr)
	}
	for i := range results {
		skipped := results[i].Written - int(moved[1+i].RowsAffected)
		results[i].Add(bulk.Result{Written: -skipped, Skipped: skipped, Differing: skipped})
	}
	return results, nil
}

// holdingTable is the model that inserts rows into a staging table without constraints. See sqldb.TableGroup.
type holdingTable struct {
	bulk.Statements
	insert string
}

func (h holdingTable) Write(b *bulk.Batch, r row.Row) error {
	b.Statements = append(b.Statements, (&row.Statement{SQL: h.insert, Values: r.Statement.Values}).Bound())
	return nil
}

// exec runs the statements in one transaction, together with the pending schema changes of the named tables
// and views. See merge.frame.
func (m *merge) exec(ctx context.Context, names []string, sql ...string) ([]client.Result, error) {
	if m.dryRun {
		return nil, nil
	}
	b := &bulk.Batch{Frame: m.frame(names...), KeepOrphans: m.keepOrphans}
	for _, sql := range sql {
		b.Statements = append(b.Statements, client.Statement{SQL: sql})
	}
	err := b.Commit(ctx, m.Client)
	return b.Results, err
}

// reindex rebuilds each external-content full-text index that was copied, or whose content table was
// copied. Such an index is out of date, because the triggers that maintain it do not fire during the copy.
func (m *merge) reindex(ctx context.Context) error {
	target, err := sqldb.ListSchema(ctx, sqldb.Cluster{Client: m.Client}, "type = 'table'")
	if err != nil {
		return err
	}
	for _, existing := range target {
		content := sqldb.ParseVirtual(existing.SQL).ExternalContent()
		copied := sqldb.FindObject(m.objects, existing)
		stale := copied != nil && copied.Table.FullText.Rebuilds
		if !stale && (copied != nil || sqldb.FindObject(m.objects, sqldb.Object{Name: content}) != nil) {
			if stale, err = sqldb.CanRebuild(ctx, sqldb.Cluster{Client: m.Client}, existing); err != nil {
				return err
			}
		}
		if content == "" || !stale {
			continue
		}
		if _, err := m.exec(ctx, nil, sqldb.Rebuild(existing.Name)); err != nil {
			return err
		}
	}
	return nil
}

// MergeFile copies the rows and schema objects of f that the cluster does not have yet, and counts them in the
// checkpoint of w. It implements import --skip-existing for dumps.
func MergeFile(ctx context.Context, f *sqldb.File, w *bulk.Writer, bar *bulk.Bar) error {
	objects, err := selectObjects(ctx, f, nil)
	if err != nil {
		return err
	}
	c := &copier{Client: w.Client, keepOrphans: w.KeepOrphans, notes: w.Notes, bar: bar}
	m, err := planMerge(ctx, c, f, objects)
	if err != nil {
		return err
	}
	m.extends = true
	return m.run(ctx, func(_ string, done bulk.Result) { w.Checkpoint.Add(done) })
}
