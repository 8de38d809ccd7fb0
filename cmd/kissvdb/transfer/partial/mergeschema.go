package partial

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// A SchemaChange is the creation, replacement or removal of a table, view, index, trigger or
// collection of vectors.
type SchemaChange struct {
	Part   string `json:"part"`   // the affected table or collection, such as sql/orders
	Action string `json:"action"` // create, replace or drop
	Type   string `json:"type"`
	Name   string `json:"name"`
}

// An objectChange creates or replaces a schema object in the cluster, using its definition in the source
// file.
type objectChange struct {
	to   *sqldb.Object
	from *sqldb.Object // the cluster's object that is replaced, or nil
}

func (c objectChange) describe() []SchemaChange {
	change := func(action string, obj *sqldb.Object) SchemaChange {
		return SchemaChange{Part: "sql/" + c.to.Owner, Action: action, Type: obj.Kind, Name: obj.Name}
	}
	switch {
	case c.from == nil:
		return []SchemaChange{change("create", c.to)}
	case syntax.FoldName(c.from.Name) == syntax.FoldName(c.to.Name):
		return []SchemaChange{change("replace", c.to)}
	}
	return []SchemaChange{change("drop", c.from), change("create", c.to)}
}

// differences returns the changes needed to bring the file's schema objects into the cluster. The argument
// target is the cluster's current schema. Existing table definitions are never changed, and objects that
// exist only in the cluster are kept. However, if the cluster has one of the file's triggers under another
// name, that trigger is replaced, because its action would otherwise run twice.
func (m *merge) differences(target []sqldb.Object) (changes []objectChange) {
	for i := range m.objects {
		obj := &m.objects[i]
		switch existing := sqldb.FindObject(target, *obj); {
		case existing == nil:
			changes = append(changes, objectChange{to: obj, from: m.findRenamed(target, obj)})
		case isSameObject(existing, obj) && existing.SQL != obj.SQL && obj.Kind != "table":
			changes = append(changes, objectChange{to: obj, from: existing})
		}
	}
	return changes
}

// findRenamed returns the trigger in target that has the same definition as obj, but a name that does not
// occur in the file. It returns nil if there is no such trigger.
func (m *merge) findRenamed(target []sqldb.Object, obj *sqldb.Object) *sqldb.Object {
	for i, other := range target {
		if isRenamed(obj, &other) && sqldb.FindObject(m.objects, other) == nil {
			return &target[i]
		}
	}
	return nil
}

// isRenamed reports whether obj and other are triggers that differ only in name and formatting.
func isRenamed(obj, other *sqldb.Object) bool {
	if obj.Kind != "trigger" || !isSameObject(obj, other) {
		return false
	}
	const afterName = 3 // skips the tokens "CREATE TRIGGER <name>"
	return slices.Equal(foldedTokens(obj.SQL)[afterName:], foldedTokens(other.SQL)[afterName:])
}

// foldedTokens returns the tokens of sql. Those that cannot be strings are converted to lowercase.
func foldedTokens(sql string) (tokens []string) {
	for token := range syntax.Tokens(sql) {
		if !strings.ContainsAny(token, `'"`) {
			token = syntax.FoldName(token)
		}
		tokens = append(tokens, token)
	}
	return tokens
}

// allows reports whether the options of the merge permit the change c. Replacing an object requires
// m.overwrite. Adding an object to an existing table requires m.overwrite or m.extends.
func (m *merge) allows(target []sqldb.Object, c objectChange) bool {
	ownerIsNew := sqldb.FindObject(target, sqldb.Object{Name: c.to.Owner}) == nil
	return m.overwrite || c.from == nil && (ownerIsNew || m.extends)
}

// changes returns the schema changes that the merge will make, and prints a warning for each change that it
// skips.
func (m *merge) changes(ctx context.Context) (allowed []SchemaChange, err error) {
	target, err := sqldb.ListSchema(ctx, sqldb.Cluster{Client: m.Client}, "true")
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

// warnOfOtherTriggers handles a change c that adds a trigger from the backup to a table. It warns if the
// cluster has another trigger on that table that is not in the backup, because that trigger might be a newer
// version of the added trigger. It does not warn about a trigger that one of the planned changes replaces.
func (m *merge) warnOfOtherTriggers(target []sqldb.Object, all []objectChange, c objectChange) {
	if c.from != nil || c.to.Kind != "trigger" {
		return
	}
	for i, other := range target {
		if isSameObject(c.to, &other) && sqldb.FindObject(m.objects, other) == nil && !replaces(all, &target[i]) {
			fmt.Fprintf(m.notes, "warning: sql/%s gets the trigger %s, and keeps %s, which the backup lacks\n",
				c.to.Owner, c.to.Name, other.Name)
		}
	}
}

// replaces reports whether any of the changes replaces the given object of the cluster.
func replaces(changes []objectChange, existing *sqldb.Object) bool {
	return slices.ContainsFunc(changes, func(c objectChange) bool { return c.from == existing })
}

// frame returns a function for bulk.Batch.Frame, which computes the statements to run before and after a batch
// that writes to the named tables. These statements apply pending schema changes, and drop and recreate the
// tables' triggers. The schema is read again for each batch, because other clients may change it.
func (m *merge) frame(names ...string) func(context.Context) (before, after []client.Statement, err error) {
	return func(ctx context.Context) (before, after []client.Statement, err error) {
		target, err := sqldb.ListSchema(ctx, sqldb.Cluster{Client: m.Client}, "true")
		if err != nil {
			return nil, nil, err
		}
		changes := slices.DeleteFunc(m.differences(target), func(c objectChange) bool {
			return !row.HasName(names, c.to.Owner) || !m.allows(target, c)
		})
		for i, existing := range target {
			if existing.Kind != "trigger" || !row.HasName(names, existing.Owner) {
				continue
			}
			before = append(before, drop(&existing))
			if !replaces(changes, &target[i]) {
				after = append(after, client.Statement{SQL: existing.SQL})
			}
		}
		for _, c := range changes {
			if c.to.Kind == "trigger" {
				after = append(after, client.Statement{SQL: c.to.SQL})
			} else {
				before = append(before, c.statements()...)
			}
		}
		for _, obj := range m.objects {
			existing := cmp.Or(sqldb.FindObject(target, obj), &obj)
			if obj.Kind == "table" && row.HasName(names, obj.Name) && syntax.HasToken(existing.SQL, "AUTOINCREMENT") {
				before = append(before, m.raiseSequence(ctx, obj.NameInFile(), existing.Name)...)
			}
		}
		return before, after, nil
	}
}

// statements returns the SQL statements that carry out c, which creates or replaces a table, a view or an
// index.
func (c objectChange) statements() (all []client.Statement) {
	if c.from != nil {
		all = append(all, drop(c.from))
	}
	all = append(all, client.Statement{SQL: c.to.SQL})
	if c.to.Table == nil {
		return all
	}
	for _, setting := range c.to.Table.FullText.Settings {
		all = append(all, setting.Bound())
	}
	return all
}

// raiseSequence returns the statements that raise a table's AUTOINCREMENT counter in the cluster to at
// least its value in the file, so that no id is reused. table is the name in the file, and target is the
// name in the cluster.
func (m *merge) raiseSequence(ctx context.Context, table, target string) []client.Statement {
	for r, err := range m.file.Query(ctx, "SELECT seq FROM "+sqldb.SequenceTable+" WHERE name = "+row.Literal(row.Quote(table))) {
		// An error means that the file has no sqlite_sequence, because none of its tables uses
		// AUTOINCREMENT.
		if err == nil {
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
