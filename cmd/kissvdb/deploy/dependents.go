package deploy

import (
	"context"
	"slices"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// dependentCheck finds the triggers that rebuilds have lost, and the references that they have broken. It judges only
// the result of the whole deployment, because a later file may repair the mistake of an earlier file.
type dependentCheck struct {
	tx      *client.SQLTx
	review  *review
	lineage *lineage
	before  schema
	drops   []rebuildDrop
}

// A rebuildDrop is the DROP TABLE of a rebuild, with the triggers that it removes.
type rebuildDrop struct {
	*step
	triggers []object
}

// noteDrop must be called before a rebuild drops its old table.
func (d *dependentCheck) noteDrop(ctx context.Context, s *step) error {
	triggers, err := query[object](ctx, d.tx, selectSchema+" AND type = 'trigger' AND tbl_name = ? COLLATE NOCASE", s.Target.Object)
	d.drops = append(d.drops, rebuildDrop{s, triggers})
	return err
}

// check must be called after the last migration.
func (d *dependentCheck) check(ctx context.Context, migrations []*migration) error {
	if len(d.drops) == 0 {
		return nil
	}
	current, err := readSchema(ctx, d.tx)
	if err != nil {
		return err
	}
	if err := d.checkReferences(current); err != nil {
		return err
	}
	return d.checkTriggers(migrations)
}

func (d *dependentCheck) checkTriggers(migrations []*migration) error {
	lastMention := map[string]int{} // for each trigger, the index of the last step that creates or drops it
	for s := range allSteps(migrations) {
		if s.Type == "trigger" && s.Target.Schema != tempSchema {
			lastMention[s.Target.Object] = s.index
		}
	}
	for _, drop := range d.drops {
		for _, trigger := range drop.triggers {
			if lastMention[syntax.FoldName(trigger.Name)] > drop.index || drop.table.survivor() == nil {
				continue
			}
			finding := drop.at.errorf("the rebuild of %s loses the trigger %s", drop.table.rebuild.name, trigger.Name)
			if !d.before.has("trigger", trigger.Name) {
				d.review.warn(finding)
				continue
			}
			const remedy = "create it again after the rebuild, remove it with DROP TRIGGER"
			if err := d.review.object(drop.in.file, finding, remedy); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkReferences objects to a rebuild that has left a reference to a missing table.
func (d *dependentCheck) checkReferences(current schema) error {
	for _, drop := range d.drops {
		r := drop.table.rebuild
		if old := drop.Target.Object; old != r.name {
			remedy := "build the new table under another name instead of renaming " + r.name + " first"
			if err := d.refuseMissing(current, drop.step, old, remedy); err != nil {
				return err
			}
		}
		for _, parent := range r.new.parents {
			if slices.Contains(r.old.parents, parent) || d.lineage.knows(parent) {
				continue
			}
			if err := d.refuseMissing(current, drop.step, parent, "correct the foreign key"); err != nil {
				return err
			}
		}
	}
	return nil
}

// refuseMissing objects to the rebuild of drop if the table with the given name is missing, but still in use.
func (d *dependentCheck) refuseMissing(current schema, drop *step, name, remedy string) error {
	if current.has("table", name) || current.has("view", name) {
		return nil
	}
	for _, o := range current {
		if o.refersTo(name) {
			finding := drop.at.errorf("after the rebuild of %s, the %s %s refers to the missing table %s",
				drop.table.rebuild.name, o.Type, o.Name, name)
			return d.review.object(drop.in.file, finding, remedy)
		}
	}
	return nil
}

// refersTo reports whether o has a foreign key to a table, or is a view or a trigger that has followed a table to this
// name. When SQLite renames a table, it changes all references, and writes the new name in double quotes.
func (o object) refersTo(table string) bool {
	if o.Type == "table" || o.Type == "index" {
		return slices.Contains(syntax.ParseChange(o.SQL).Parents, table)
	}
	return syntax.HasToken(o.SQL, sqlite3.QuoteIdentifier(table))
}
