package deploy

import (
	"context"
	"slices"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/sqlchange"
)

// dependentCheck finds the triggers that rebuilds have lost, and the references that they have broken. It judges only
// the result of the whole deployment, because a later file may repair the mistake of an earlier file.
type dependentCheck struct {
	tx      *client.SQLTx
	review  *review
	lineage *lineage
	before  schema
	drops   []removal
}

// A removal is the step that drops or renames the old table of a rebuild, with the triggers of that table.
type removal struct {
	*step
	triggers []object
}

// noteDrop must be called before a rebuild drops its old table.
func (d *dependentCheck) noteDrop(ctx context.Context, s *step) error {
	triggers, err := query[object](ctx, d.tx, selectSchema+" AND type = 'trigger' AND tbl_name = ? COLLATE NOCASE", s.Target.Object)
	d.drops = append(d.drops, removal{s, triggers})
	return err
}

// check must be called after the last migration.
func (d *dependentCheck) check(ctx context.Context, migrations []*migration) error {
	if len(d.lineage.rebuilds) == 0 {
		return nil
	}
	current, err := readSchema(ctx, d.tx)
	if err != nil {
		return err
	}
	if err := d.checkReferences(current); err != nil {
		return err
	}
	return d.checkTriggers(slices.Concat(d.drops, d.setAside(current)), migrations)
}

// setAside returns the steps that have renamed the old table of a rebuild, if that table stays. It takes its triggers and
// its children along, and setAside warns about the children.
func (d *dependentCheck) setAside(current schema) (all []removal) {
	for _, r := range d.lineage.rebuilds {
		if r.old.dropped != nil || r.vacated.index <= d.lineage.applied {
			continue
		}
		old := r.old.lastName().Object
		renamed := removal{step: r.vacated}
		for _, o := range current {
			switch own := syntax.FoldName(o.Table) == old; {
			case own && o.Type == "trigger":
				renamed.triggers = append(renamed.triggers, o)
			case !own && o.refersTo(old):
				d.review.warn(r.vacated.at.errorf("the %s %s refers to %s, and not to the rebuilt table %s", o.Type, o.Name, old, r.name))
			}
		}
		all = append(all, renamed)
	}
	return all
}

func (d *dependentCheck) checkTriggers(removals []removal, migrations []*migration) error {
	lastMention := map[string]int{} // for each trigger, the index of the last step that creates or drops it
	for s := range allSteps(migrations) {
		if s.Type == "trigger" && s.Target.Schema != tempSchema {
			lastMention[s.Target.Object] = s.index
		}
	}
	for _, drop := range removals {
		for _, trigger := range drop.triggers {
			if lastMention[syntax.FoldName(trigger.Name)] > drop.index || drop.table.survivor() == nil {
				continue
			}
			finding := drop.at.errorf("the rebuild of %s loses the trigger %s", drop.table.rebuild.name, trigger.Name)
			if !d.before.has("trigger", trigger.Name) {
				d.review.warn(finding)
				continue
			}
			const remedy = "either create it again or add DROP TRIGGER IF EXISTS"
			if err := d.review.refuse(drop.in.file, finding, remedy); err != nil {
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
			return d.review.refuse(drop.in.file, finding, remedy)
		}
	}
	return nil
}

// refersTo reports whether o has a foreign key to a table, or is a view or a trigger that has followed a table to this
// name. When SQLite renames a table, it changes all references, and writes the new name in double quotes.
func (o object) refersTo(table string) bool {
	if o.Type == "table" || o.Type == "index" {
		return slices.Contains(sqlchange.Parse(o.SQL).Parents, table)
	}
	return syntax.HasToken(o.SQL, sqlite3.QuoteIdentifier(table))
}
