package deploy

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// A migrator runs the pending migrations of one transaction, and checks their results.
type migrator struct {
	tx      *client.SQLTx
	review  *review
	lineage *lineage
	pending []*migration

	keys       keyCheck
	counters   counters
	dependents dependentCheck
	fullText   fullTextCheck
	trials     *trials

	hooks map[*step][]hook
	// unverified is true if foreign keys have been off since their last check.
	unverified bool
}

// A hook runs right after a step.
type hook func(context.Context) error

func (g *migrator) after(s *step, h hook) { g.hooks[s] = append(g.hooks[s], h) }

// migrate runs all pending migrations.
func (g *migrator) migrate(ctx context.Context) error {
	mayRestore := slices.ContainsFunc(g.pending, func(m *migration) bool { return m.has((*step).readsOwnCopy) })
	for _, r := range g.lineage.rebuilds {
		g.after(r.copied, func(ctx context.Context) error { return g.counters.carry(ctx, r, r.copied) })
		if !mayRestore {
			continue
		}
		if err := g.expectKeptEarlier(ctx, r); err != nil {
			return err
		}
	}
	var unchecked []string // the files that have run since the last check, any of which may have caused a violation
	deferred := false
	for i, m := range g.pending {
		if err := g.fullText.watch(ctx, m, g.runFile); err != nil {
			return explainOrphans(ctx, g.tx, g.trials.explain(err))
		}
		unchecked = append(unchecked, m.file.path)
		deferred = deferred || m.has((*step).defersKeys) // A deferral lasts until the commit.
		due := deferred || g.unverified || i == len(g.pending)-1
		if !due || g.lineage.isRebuildingAfter(m) {
			continue
		}
		if err := g.checkKeys(ctx, unchecked); err != nil {
			return err
		}
		unchecked = nil
	}
	if err := g.dependents.check(ctx, g.pending); err != nil {
		return err
	}
	return g.fullText.check(ctx)
}

// checkKeys returns an error if the given files have left a new violation of a foreign key.
func (g *migrator) checkKeys(ctx context.Context, files []string) error {
	g.unverified = false
	violation := g.keys.check(ctx)
	if violation == nil {
		return nil
	}
	// A reference to a missing table explains a violation better than the missing key does.
	if current, err := readSchema(ctx, g.tx); err == nil {
		if err := g.dependents.checkReferences(current); err != nil {
			return fmt.Errorf("%w, provided that no row loses its parent (%w)", err, violation)
		}
	}
	return position{origin: "after " + strings.Join(files, ", ")}.wrap(violation)
}

// runFile runs a migration, and adds it to the history.
func (g *migrator) runFile(ctx context.Context, m *migration) error {
	g.unverified = g.unverified || m.has((*step).turnsKeysOff)
	for rest := m.steps; len(rest) > 0; {
		n := 1
		for n < len(rest) && !rest[n-1].runsAlone() && !rest[n].runsAlone() && g.hooks[rest[n-1]] == nil {
			n++
		}
		if err := g.runGroup(ctx, rest[:n]); err != nil {
			return err
		}
		rest = rest[n:]
	}
	if err := resetConnection(ctx, g.tx); err != nil {
		return m.file.whole().wrap(err)
	}
	return addToHistory(ctx, g.tx, m.file)
}

// runsAlone reports whether s needs a request of its own. A refused request that has changed the settings of foreign
// keys would end the transaction, which explainOrphans needs.
func (s *step) runsAlone() bool {
	return s.usesSavepoint() || s.dropsTable() || s.Verb == syntax.VerbSetForeignKeys || s.Verb == syntax.VerbDeferForeignKeys
}

// runGroup runs steps of which only the last may have hooks, and then these hooks.
func (g *migrator) runGroup(ctx context.Context, steps []*step) (err error) {
	last := steps[len(steps)-1]
	if last.dropsTable() && last.table != nil && last.table.lastName().Schema == mainSchema {
		err = g.drop(ctx, last)
	} else {
		err = g.run(ctx, steps...)
	}
	if err != nil {
		return err
	}
	for _, h := range g.hooks[last] {
		if err := h(ctx); err != nil {
			return err
		}
	}
	return nil
}

// run runs steps as they are written.
func (g *migrator) run(ctx context.Context, steps ...*step) error {
	for batch := range batches(steps, (*step).size) {
		var script []statement
		for _, s := range batch {
			script = append(script, s.statement)
		}
		results, err := runScript(ctx, g.tx, script, nil)
		if err != nil {
			return err
		}
		for i := range min(len(results), len(batch)) {
			batch[i].affected = results[i].RowsAffected
		}
	}
	return nil
}

// resetConnection drops the temporary objects of a file and turns foreign keys on, so that the next file has the same
// effect as in a deployment of its own.
func resetConnection(ctx context.Context, tx *client.SQLTx) error {
	temporary, err := query[struct{ Type, Name string }](ctx, tx,
		"SELECT type, name FROM sqlite_temp_schema WHERE name NOT GLOB 'sqlite_*' AND name NOT GLOB ? ORDER BY rowid DESC", savedPrefix+"*")
	if err != nil {
		return err
	}
	var script strings.Builder
	for _, object := range temporary {
		fmt.Fprintf(&script, "DROP %s IF EXISTS temp.%s;\n", object.Type, sqlite3.QuoteIdentifier(object.Name))
	}
	script.WriteString("PRAGMA foreign_keys=ON")
	_, err = tx.Script(ctx, script.String(), nil)
	return err
}
