package deploy

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// fullTextCheck finds the FTS5 tables with external content that a deployment breaks. SQLite does not adapt such a table
// when its content table changes: it keeps reading the old columns, and its index keeps the old rowids.
type fullTextCheck struct {
	tx     *client.SQLTx
	review *review
	broken []probe // the probes that have passed before their migration, and failed after it
}

// A probe tests a full-text table on behalf of a migration.
type probe struct {
	m     *migration
	table string
	// whole is true if the probe compares the whole index with the content. Otherwise it only reads a row.
	whole bool
}

// watch calls run for m, and notes the tables that m breaks.
func (f *fullTextCheck) watch(ctx context.Context, m *migration, run func(context.Context, *migration) error) error {
	probes, err := f.probesFor(ctx, m)
	if err != nil {
		return err
	}
	var passed []probe
	for _, p := range probes {
		failure, err := p.run(ctx, f.tx)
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
		failure, err := p.run(ctx, f.tx)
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
		probes = append(probes, probe{m: m, table: o.Name})
		isView := current.has("view", content)
		replaces := func(s *step) bool {
			return (s.dropsTable() || s.Op == syntax.OpRename) && (isView || s.Target.Object == content)
		}
		if slices.ContainsFunc(m.steps, replaces) {
			probes = append(probes, probe{m: m, table: o.Name, whole: true})
		}
	}
	return probes, nil
}

// check objects to the tables that are still broken after the last migration.
func (f *fullTextCheck) check(ctx context.Context) error {
	for _, p := range f.broken {
		failure, err := p.run(ctx, f.tx)
		if err != nil {
			return err
		}
		if failure == "" {
			continue
		}
		remedy := "run " + p.command("'rebuild', NULL")
		if !p.whole {
			remedy = "drop it, create it for the changed table, " + remedy
		}
		finding := p.m.file.whole().errorf("the change breaks the full-text table %s (%s)", p.table, failure)
		return f.review.object(p.m.file, finding, remedy)
	}
	return nil
}

// run returns what is wrong with the table. The result is empty if the table works, or has been dropped.
func (p probe) run(ctx context.Context, tx *client.SQLTx) (failure string, err error) {
	found, err := query[object](ctx, tx, selectSchema+" AND type = 'table' AND name = ?", p.table)
	if err != nil || len(found) == 0 {
		return "", err
	}
	if p.whole {
		_, err = tx.Exec(ctx, p.command("'integrity-check', 1"))
	} else {
		_, err = tx.Query(ctx, "SELECT rowid FROM "+quoteTable(p.table)+" LIMIT 1")
	}
	switch refused, ok := errors.AsType[*client.Error](err); {
	case err == nil:
		return "", nil
	case ok && refused.SQLiteCode == "SQLITE_CORRUPT_VTAB":
		return "its index does not match its content", nil
	case ok && refused.SQLiteCode == "SQLITE_ERROR":
		return refused.Message, nil
	}
	return "", p.m.file.whole().errorf("check the full-text table %s, which --allow %s omits: %w", p.table, p.m.file.name, err)
}

// command returns the statement that sends a command and its argument to the table.
func (p probe) command(values string) string {
	return fmt.Sprintf("INSERT INTO %s (%[1]s, rank) VALUES (%s)", sqlite3.QuoteIdentifier(p.table), values)
}
