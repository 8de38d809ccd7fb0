package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/api/client"
)

// A merge copies tables of a SQLite file into a database that is in use, and may have them.
//
// Each transaction creates what the schema of its tables lacks, and drops their triggers while it
// inserts rows. So other clients always see whole schemas, and nothing is left to clean up after
// an interruption, except holding tables.
type merge struct {
	*copier
	file    *sqliteFile
	objects []schemaObject         // the selected ones
	tables  map[string]*mergeTable // those with rows to copy, by name
}

// planMerge checks that the cluster can take the named tables and views of a file; nil = all.
func planMerge(ctx context.Context, c *copier, f *sqliteFile, names []string) (*merge, error) {
	objects, err := readSchema(ctx, f, names...)
	if err != nil {
		return nil, err
	}
	m := &merge{copier: c, file: f, tables: map[string]*mergeTable{}}
	m.objects = slices.DeleteFunc(objects, func(obj schemaObject) bool { return obj.name == sequenceTable })
	if err := fixQuotes(ctx, m.objects); err != nil {
		return nil, err
	}
	target, err := listSchema(ctx, cluster{c.Client}, "true")
	if err != nil {
		return nil, err
	}
	for _, obj := range m.objects {
		has := findObject(target, obj)
		switch {
		case has == nil || has.sameAs(obj):
		case obj.kind == "table" || obj.kind == "view":
			return nil, conflict("sql/%s is a %s, but the cluster has that name for a %s", obj.name, obj.kind, has.kind)
		default:
			fmt.Fprintf(c.notes, "warning: sql/%s does not get its %s %s, because %s has one of that name\n", obj.owner, obj.kind, obj.name, has.owner)
		}
		if !obj.hasRows() {
			continue
		}
		for _, parent := range obj.table.parents {
			if parent := (schemaObject{name: parent}); findObject(m.objects, parent) == nil && findObject(target, parent) == nil {
				return nil, fmt.Errorf("sql/%s references sql/%s, which the cluster does not have: copy that too", obj.name, parent.name)
			}
		}
		if m.tables[obj.name], err = newMergeTable(ctx, m, obj, has); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// findObject returns the object that has the name of obj, or nil. Triggers have names of their own.
func findObject(objects []schemaObject, obj schemaObject) *schemaObject {
	for i, other := range objects {
		if foldName(other.name) == foldName(obj.name) && (other.kind == "trigger") == (obj.kind == "trigger") {
			return &objects[i]
		}
	}
	return nil
}

// sameAs reports whether two objects of one name are versions of each other.
func (obj *schemaObject) sameAs(other schemaObject) bool {
	return obj.kind == other.kind && foldName(obj.owner) == foldName(other.owner)
}

func (obj *schemaObject) drop() client.Statement {
	return client.Statement{SQL: "DROP " + obj.kind + " " + sqlite3.QuoteIdentifier(obj.name)}
}

// hasRows reports whether obj is a table whose rows are not derived from another.
func (obj *schemaObject) hasRows() bool {
	module := virtualTable.FindStringSubmatch(obj.sql)
	return obj.table != nil && !hasExternalContent(obj.sql) && (module == nil || foldName(module[1]) != "fts5vocab")
}

// run copies the tables, and calls report for each.
func (m *merge) run(ctx context.Context, report func(name string, done Result)) error {
	var tables []*schemaTable
	var others []string // views, and tables without rows of their own
	for _, obj := range m.objects {
		if obj.hasRows() {
			tables = append(tables, obj.table)
		} else if obj.kind == "table" || obj.kind == "view" {
			others = append(others, obj.name)
		}
	}
	// They come first, because triggers of the tables may use them.
	if _, err := m.exec(ctx, others); err != nil {
		return err
	}
	for _, group := range m.file.groups(ctx, tables) {
		results, err := m.copyGroup(ctx, group)
		if err != nil {
			return err
		}
		for i, t := range group.tables {
			report("sql/"+t.name, results[i])
		}
	}
	if err := m.reindex(ctx); err != nil {
		return err
	}
	for _, name := range others {
		report("sql/"+name, Result{})
	}
	return nil
}

func (m *merge) copyGroup(ctx context.Context, group tableGroup) (results []Result, err error) {
	if group.held && !m.dryRun {
		return m.copyHeld(ctx, group.tables)
	}
	for _, t := range group.tables {
		done, err := m.copy(ctx, m.tables[t.name].rowSet(ctx))
		if err == nil && done.Written+done.Skipped == 0 { // no transaction has created it
			_, err = m.exec(ctx, []string{t.name})
		}
		if err != nil {
			return nil, err
		}
		results = append(results, done)
	}
	return results, nil
}

// copyHeld copies a group through holding tables.
func (m *merge) copyHeld(ctx context.Context, tables []*schemaTable) (results []Result, err error) {
	var names, drops []string
	moves := []string{checkKeysLast}
	for _, table := range tables {
		t := m.tables[table.name]
		holding := &schemaTable{name: "_import_rows_" + t.name, columns: t.sourceColumns()}
		name := sqlite3.QuoteIdentifier(holding.name)
		if _, err := m.exec(ctx, nil, "DROP TABLE IF EXISTS "+name, holding.create()); err != nil {
			return nil, err
		}
		set := t.rowSet(ctx)
		set.model = holdingTable{insert: holding.insert()}
		done, err := m.copy(ctx, set)
		if err != nil {
			return nil, err
		}
		before, after := t.insert()
		results, names = append(results, done), append(names, t.name)
		moves, drops = append(moves, before+"SELECT * FROM "+name+after), append(drops, "DROP TABLE "+name)
	}
	moved, err := m.exec(ctx, names, append(moves, drops...)...)
	if err != nil {
		_, dropErr := m.exec(ctx, nil, drops...)
		return nil, errors.Join(fmt.Errorf("sql/%s: %w", strings.Join(names, ", sql/"), err), dropErr)
	}
	for i := range results {
		done, written := &results[i], int(moved[1+i].RowsAffected)
		done.Written, done.Skipped = written, done.Written-written
	}
	return results, nil
}

// holdingTable is the model of a holding table.
type holdingTable struct {
	statements
	insert string
}

func (h holdingTable) write(b *batch, r row) error {
	b.statements = append(b.statements, (&dumpStatement{sql: h.insert, values: r.stmt.values}).statement())
	return nil
}

// exec runs statements in the frame of the named tables and views.
func (m *merge) exec(ctx context.Context, names []string, sql ...string) ([]client.Result, error) {
	if m.dryRun {
		return nil, nil
	}
	b := &batch{frame: m.frame(names...)}
	for _, sql := range sql {
		b.statements = append(b.statements, client.Statement{SQL: sql})
	}
	err := b.commit(ctx, m.Client)
	return b.results, err
}

// frame returns the frame of a batch that writes to the named tables. It reads their schema for
// each batch, because other clients may change it.
func (m *merge) frame(names ...string) func(context.Context) (before, after []client.Statement, err error) {
	return func(ctx context.Context) (before, after []client.Statement, err error) {
		target, err := listSchema(ctx, cluster{m.Client}, "true")
		if err != nil {
			return nil, nil, err
		}
		for _, obj := range m.objects {
			if !hasName(names, obj.owner) {
				continue
			}
			has := findObject(target, obj)
			replace := m.overwrite && has != nil && has.sameAs(obj) && has.sql != obj.sql && obj.kind != "table"
			switch {
			case obj.kind == "trigger" && has == nil:
				after = append(after, client.Statement{SQL: obj.sql})
			case obj.kind == "trigger" && replace:
				has.sql = obj.sql
			case replace:
				before = append(before, has.drop())
				fallthrough
			case has == nil:
				before = append(before, client.Statement{SQL: obj.sql})
				for _, setting := range m.file.fullTextSettings(ctx, obj) {
					before = append(before, setting.statement())
				}
			}
			if obj.kind == "table" && (has == nil || autoincrement.MatchString(has.sql)) {
				before = append(before, m.raiseSequence(ctx, obj.name, cmp.Or(has, &obj).name)...)
			}
		}
		var kept, dropped []client.Statement
		for _, has := range target {
			if has.kind == "trigger" && hasName(names, has.owner) {
				dropped = append(dropped, has.drop())
				kept = append(kept, client.Statement{SQL: has.sql})
			}
		}
		return append(dropped, before...), append(kept, after...), nil
	}
}

var autoincrement = regexp.MustCompile(`(?i)\bAUTOINCREMENT\b`)

// raiseSequence returns the statements that keep a table with AUTOINCREMENT from using an id that
// it has used in the file. target is its name in the cluster.
func (m *merge) raiseSequence(ctx context.Context, table, target string) []client.Statement {
	for r, err := range m.file.query(ctx, "SELECT seq FROM "+sequenceTable+" WHERE name = "+literal(quote(table))) {
		if err == nil { // otherwise no table has AUTOINCREMENT
			return []client.Statement{
				{SQL: "DELETE FROM sqlite_sequence WHERE name = ?1 AND seq < ?2", Params: []any{target, r[0]}},
				{SQL: "INSERT INTO sqlite_sequence SELECT ?1, ?2 WHERE ?1 NOT IN (SELECT name FROM sqlite_sequence)", Params: []any{target, r[0]}},
			}
		}
	}
	return nil
}

// reindex rebuilds the full-text tables that were copied without rows, or index a copied table,
// whose triggers have not told them.
func (m *merge) reindex(ctx context.Context) error {
	target, err := listSchema(ctx, cluster{m.Client}, "type = 'table'")
	for _, has := range target {
		if err != nil || !hasExternalContent(has.sql) {
			continue
		}
		content := schemaObject{name: strings.Trim(contentOption.FindStringSubmatch(has.sql)[1], "'\"`[]")}
		if findObject(m.objects, has) != nil || findObject(m.objects, content) != nil {
			_, err = m.exec(ctx, nil, rebuild(has.name))
		}
	}
	return err
}
