package transfer

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"

	"github.com/kissvdb/kissvdb/api/client"
)

// A SchemaChange is the creation, replacement or removal of a table, view, index, trigger or
// collection of vectors.
type SchemaChange struct {
	Part   string `json:"part"`   // what the object is or belongs to, such as sql/orders
	Action string `json:"action"` // create, replace or drop
	Type   string `json:"type"`
	Name   string `json:"name"`
}

// An objectChange puts an object of the file into the cluster.
type objectChange struct {
	to   *schemaObject
	from *schemaObject // the version that it replaces; nil = none
}

func (c objectChange) describe() []SchemaChange {
	change := func(action string, obj *schemaObject) SchemaChange {
		return SchemaChange{Part: "sql/" + c.to.owner, Action: action, Type: obj.kind, Name: obj.name}
	}
	switch {
	case c.from == nil:
		return []SchemaChange{change("create", c.to)}
	case foldName(c.from.name) == foldName(c.to.name):
		return []SchemaChange{change("replace", c.to)}
	}
	return []SchemaChange{change("drop", c.from), change("create", c.to)}
}

// differences returns the changes that give the cluster, whose schema is target, the objects of the
// file. They leave the definitions of tables, and objects that the file lacks. But a trigger replaces
// itself under another name, because its action would otherwise run twice.
func (m *merge) differences(target []schemaObject) (changes []objectChange) {
	for i := range m.objects {
		obj := &m.objects[i]
		switch has := findObject(target, *obj); {
		case has == nil:
			changes = append(changes, objectChange{to: obj, from: m.findRenamed(target, obj)})
		case has.sameAs(*obj) && has.sql != obj.sql && obj.kind != "table":
			changes = append(changes, objectChange{to: obj, from: has})
		}
	}
	return changes
}

// findRenamed returns the trigger of target that is obj under a name which the file lacks, or nil.
func (m *merge) findRenamed(target []schemaObject, obj *schemaObject) *schemaObject {
	for i, other := range target {
		if obj.isRenamedAs(other) && findObject(m.objects, other) == nil {
			return &target[i]
		}
	}
	return nil
}

// isRenamedAs reports whether two triggers differ only in their names and their layout.
func (obj *schemaObject) isRenamedAs(other schemaObject) bool {
	if obj.kind != "trigger" || !obj.sameAs(other) {
		return false
	}
	const afterName = 3 // CREATE TRIGGER name
	return slices.Equal(tokenize(obj.sql).texts()[afterName:], tokenize(other.sql).texts()[afterName:])
}

// allows reports whether a change was asked for.
func (m *merge) allows(target []schemaObject, c objectChange) bool {
	ownerIsNew := findObject(target, schemaObject{name: c.to.owner}) == nil
	return m.overwrite || c.from == nil && (ownerIsNew || m.extends)
}

// changes returns the changes of schema that the merge will make, and warns of those that it omits.
func (m *merge) changes(ctx context.Context) (allowed []SchemaChange, err error) {
	target, err := listSchema(ctx, cluster{m.Client}, "true")
	if err != nil {
		return nil, err
	}
	differences := m.differences(target)
	for _, c := range differences {
		if m.allows(target, c) {
			allowed = append(allowed, c.describe()...)
			m.warnOfOtherTriggers(target, differences, c)
			continue
		}
		for _, change := range c.describe() {
			fmt.Fprintf(m.notes, "warning: %s keeps its schema; --overwrite would %s the %s %s\n",
				change.Part, change.Action, change.Type, change.Name)
		}
	}
	return allowed, nil
}

// warnOfOtherTriggers warns if c, one of all changes, adds a trigger beside one that may be its successor.
func (m *merge) warnOfOtherTriggers(target []schemaObject, all []objectChange, c objectChange) {
	if c.from != nil || c.to.kind != "trigger" {
		return
	}
	for i, other := range target {
		if c.to.sameAs(other) && findObject(m.objects, other) == nil && !replaces(all, &target[i]) {
			fmt.Fprintf(m.notes, "warning: sql/%s gets the trigger %s, and keeps %s, which the backup lacks\n",
				c.to.owner, c.to.name, other.name)
		}
	}
}

// replaces reports whether one of the changes replaces an object of the cluster.
func replaces(changes []objectChange, has *schemaObject) bool {
	return slices.ContainsFunc(changes, func(c objectChange) bool { return c.from == has })
}

// frame returns the frame of a batch that writes to the named tables. It reads their schema for
// each batch, because other clients may change it.
func (m *merge) frame(names ...string) func(context.Context) (before, after []client.Statement, err error) {
	return func(ctx context.Context) (before, after []client.Statement, err error) {
		target, err := listSchema(ctx, cluster{m.Client}, "true")
		if err != nil {
			return nil, nil, err
		}
		changes := slices.DeleteFunc(m.differences(target), func(c objectChange) bool {
			return !hasName(names, c.to.owner) || !m.allows(target, c)
		})
		for i, has := range target {
			if has.kind != "trigger" || !hasName(names, has.owner) {
				continue
			}
			before = append(before, has.drop())
			if !replaces(changes, &target[i]) {
				after = append(after, client.Statement{SQL: has.sql})
			}
		}
		for _, c := range changes {
			if c.to.kind == "trigger" {
				after = append(after, client.Statement{SQL: c.to.sql})
			} else {
				before = append(before, m.statements(ctx, c)...)
			}
		}
		for _, obj := range m.objects {
			has := cmp.Or(findObject(target, obj), &obj)
			if obj.kind == "table" && hasName(names, obj.name) && autoincrement.MatchString(has.sql) {
				before = append(before, m.raiseSequence(ctx, obj.nameInFile(), has.name)...)
			}
		}
		return before, after, nil
	}
}

// statements returns those that create or replace a table, a view or an index.
func (m *merge) statements(ctx context.Context, c objectChange) (all []client.Statement) {
	if c.from != nil {
		all = append(all, c.from.drop())
	}
	all = append(all, client.Statement{SQL: c.to.sql})
	for _, setting := range m.file.fullTextSettings(ctx, *c.to) {
		all = append(all, setting.statement())
	}
	return all
}

var autoincrement = regexp.MustCompile(`(?i)\bAUTOINCREMENT\b`)

// raiseSequence returns the statements that keep a table with AUTOINCREMENT from using an id that
// it has used in the file. target is its name in the cluster.
func (m *merge) raiseSequence(ctx context.Context, table, target string) []client.Statement {
	for r, err := range m.file.query(ctx, "SELECT seq FROM "+sequenceTable+" WHERE name = "+literal(quote(table))) {
		if err == nil { // otherwise no table has AUTOINCREMENT
			return []client.Statement{
				{SQL: "DELETE FROM sqlite_sequence WHERE name = ?1 AND seq < ?2", Params: []any{target, r[0]}},
				{
					SQL: "INSERT INTO sqlite_sequence SELECT ?1, ?2" +
						" WHERE ?1 NOT IN (SELECT name FROM sqlite_sequence)",
					Params: []any{target, r[0]},
				},
			}
		}
	}
	return nil
}
