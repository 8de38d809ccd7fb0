package deploy

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/sqlchange"
)

// fullTextCheck finds the FTS5 tables with external content that a deployment breaks. SQLite does not adapt such a table
// when its content table changes: it keeps reading the old columns, and its index keeps the old rowids.
type fullTextCheck struct {
	tx      *client.SQLTx
	review  *review
	lineage *lineage
	broken  []probe // the probes that have passed before their migration, and failed after it
}

// A probe tests a full-text table on behalf of a migration.
type probe struct {
	m     *migration
	table *table
	// whole is true if the probe compares the whole index with the content. Otherwise it only reads a row.
	whole bool
}

// watch calls run for m, and notes the tables that m breaks.
func (f *fullTextCheck) watch(ctx context.Context, m *migration, run func(context.Context, *migration) error) error {
	probes, err := f.probesFor(ctx, m)
	if err != nil {
		return err
	}
	passed := f.probesOfNewTables(m)
	for _, p := range probes {
		failure, err := p.run(ctx, f.tx, m.end-len(m.steps))
		if err != nil {
			return err
		}
		if failure == "" {
			passed = append(passed, p)
		}
	}
	if err := run(ctx, m); err != nil {
		return err
	}
	for _, p := range passed {
		failure, err := p.run(ctx, f.tx, m.end)
		if err != nil {
			return err
		}
		if failure != "" {
			f.broken = append(f.broken, p)
		}
	}
	return nil
}

// probesFor returns probes for the tables that m could break.
func (f *fullTextCheck) probesFor(ctx context.Context, m *migration) (probes []probe, err error) {
	if !m.has((*step).removesFromSchema) || f.review.allows(m.file) {
		return nil, nil
	}
	current, err := readSchema(ctx, f.tx)
	if err != nil {
		return nil, err
	}
	for _, o := range current {
		content, _ := syntax.ExternalContent(o.SQL)
		if content == "" {
			continue
		}
		t := f.lineage.tableAfter(m.end-len(m.steps), o.Name)
		if t == nil {
			continue
		}
		probes = append(probes, probe{m: m, table: t})
		isView := current.has("view", content)
		replaces := func(s *step) bool {
			name := s.Target.Object
			return (s.dropsTable() || s.Op == sqlchange.OpRename) && (name == content || isView && current.hasViewOf(name))
		}
		if slices.ContainsFunc(m.steps, replaces) {
			probes = append(probes, probe{m: m, table: t, whole: true})
		}
	}
	return probes, nil
}

// probesOfNewTables returns probes for the tables that m creates before it changes their content tables.
func (f *fullTextCheck) probesOfNewTables(m *migration) (probes []probe) {
	for _, s := range m.steps {
		content, _ := syntax.ExternalContent(s.sql)
		changes := func(later *step) bool { return later.removesFromSchema() && later.Target.Object == content }
		if content != "" && s.table != nil && !f.review.allows(m.file) && slices.ContainsFunc(s.rest(), changes) {
			probes = append(probes, probe{m: m, table: s.table})
		}
	}
	return probes
}

// check objects to the tables that are still broken after the last migration.
func (f *fullTextCheck) check(ctx context.Context) error {
	for _, p := range f.broken {
		failure, err := p.run(ctx, f.tx, f.lineage.steps)
		if err != nil {
			return err
		}
		if failure == "" {
			continue
		}
		name := p.table.lastName().Object
		remedy := fmt.Sprintf("run INSERT INTO %s (%[1]s) VALUES ('rebuild')", sqlite3.QuoteIdentifier(name))
		if !p.whole {
			remedy = "create it again for the changed table and " + remedy
		}
		finding := p.m.file.whole().errorf("the change breaks the full-text table %s (%s)", name, failure)
		return f.review.refuse(p.m.file, finding, remedy)
	}
	return nil
}

// run returns what is wrong with the table after the step with the given index. The result is empty if the table works,
// or has been dropped.
func (p probe) run(ctx context.Context, tx *client.SQLTx, index int) (failure string, err error) {
	name := p.table.nameAfter(index).Object
	found, err := query[object](ctx, tx, selectSchema+" AND type = 'table' AND name = ? COLLATE NOCASE", name)
	if err != nil || len(found) == 0 {
		return "", err
	}
	if p.whole {
		_, err = tx.Exec(ctx, fmt.Sprintf("INSERT INTO main.%s (%[1]s, rank) VALUES ('integrity-check', 1)", sqlite3.QuoteIdentifier(name)))
	} else {
		_, err = tx.Query(ctx, "SELECT rowid FROM "+quoteTable(name)+" LIMIT 1")
	}
	switch refused, ok := errors.AsType[*client.Error](err); {
	case err == nil:
		return "", nil
	case ok && refused.SQLiteCode == "SQLITE_CORRUPT_VTAB":
		return "its index does not match its content", nil
	case ok && refused.SQLiteCode == "SQLITE_ERROR":
		return refused.Message, nil
	}
	return "", p.m.file.whole().errorf("check the full-text table %s, which --allow %s omits: %w", name, p.m.file.name, err)
}
