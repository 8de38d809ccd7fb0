package transfer

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/node/offline"
)

// A Restore copies parts of a backup into a running cluster. It deletes no data, and can be
// repeated after an interruption.
type Restore struct {
	Client    *client.Client
	Only      []Pattern
	As        string // the name in the cluster of the one table or collection of Only; see SetName
	Overwrite bool   // replace what has the same id, and indexes, triggers and views; otherwise they stay
	DryRun    bool   // write nothing, and count what exists as skipped

	Change func(SchemaChange)             // is called for each change, before anything is written
	Done   func(name string, done Result) // is called for each part, such as doc/books
	Report io.Writer                      // receives warnings and a line for each rejected row
	Bar    io.Writer                      // a terminal that shows the progress; nil = none
}

// A Pattern selects keys, collections or tables by their name, or by its beginning.
type Pattern struct {
	kind, name string
	prefix     bool
}

// ParsePattern parses text such as doc/books or state/job:*. A kind alone selects all of it.
func ParsePattern(text string) (p Pattern, err error) {
	var named bool
	p.kind, p.name, named = strings.Cut(text, "/")
	if !slices.Contains([]string{"state", "doc", "vector", "sql"}, p.kind) || named && p.name == "" {
		return p, &OptionError{"--only", fmt.Sprintf("%q is not state/KEY, doc/NAME, vector/NAME or sql/TABLE", text)}
	}
	p.name, p.prefix = strings.CutSuffix(p.name, "*")
	p.prefix = p.prefix || !named
	return p, nil
}

// String returns the pattern as text.
func (p Pattern) String() string {
	if p.prefix {
		return p.kind + "/" + p.name + "*"
	}
	return p.kind + "/" + p.name
}

func (p Pattern) matches(name string) bool {
	if p.kind == "sql" {
		p.name, name = foldName(p.name), foldName(name)
	}
	return name == p.name || p.prefix && strings.HasPrefix(name, p.name)
}

var collectionName = regexp.MustCompile(`^[\w-][\w.-]*$`)

// SetName sets As, after Only. The name may begin with the kind of the part, as in sql/old.
func (r *Restore) SetName(name string) error {
	if len(r.Only) != 1 || r.Only[0].prefix || r.Only[0].kind == "state" {
		return &OptionError{"--as", "needs one table or collection in --only, without *"}
	}
	p := r.Only[0]
	name = strings.TrimPrefix(name, p.kind+"/")
	switch {
	case name == "" || strings.Contains(name, "/"):
		return &OptionError{"--as", fmt.Sprintf("is a name such as %s_old, not %q", p.name, name)}
	case p.kind != "sql" && !collectionName.MatchString(name):
		return &OptionError{"--as", fmt.Sprintf("allows only A-Z a-z 0-9 _ . - and no leading dot, not %q", name)}
	case p.matches(name):
		return &OptionError{"--as", "is the name that " + p.String() + " has already"}
	}
	r.As = name
	return nil
}

// Run copies from a backup. It first compares all parts with the cluster. It writes nothing if the
// backup lacks a part, which is a client.ErrNotFound, or if the cluster has one in another shape.
func (r *Restore) Run(ctx context.Context, from *offline.Data) error {
	bar := newBar(r.Bar, 0)
	c := &copier{
		Client:    r.Client.Linearizable(),
		overwrite: r.Overwrite, dryRun: r.DryRun,
		notes: bar.above(r.Report), bar: bar,
	}
	file, err := openSQLite(from.SQLFile, "ro")
	if err != nil {
		return err
	}
	defer file.conn.Close() //nolint:errcheck // it is only read
	names, err := r.selectNames(ctx, from, file)
	if err != nil {
		return err
	}
	sets, err := r.planItems(ctx, c, from, names)
	if err != nil {
		return err
	}
	var tables *merge
	if names["sql"] != nil {
		if tables, err = r.planTables(ctx, c, file, names["sql"]); err != nil {
			return err
		}
	}
	for _, set := range sets {
		if set.live == nil {
			_, name, _ := strings.Cut(set.name, "/")
			r.Change(SchemaChange{Part: set.name, Action: "create", Type: "collection", Name: name})
		}
		if err := c.compare(ctx, &set.rowSet, set.matches); err != nil {
			return fmt.Errorf("%s: %w", set.name, err)
		}
	}
	if tables != nil {
		if err := tables.run(ctx, r.Done); err != nil {
			return err
		}
	}
	for _, set := range sets {
		done, err := c.copy(ctx, &set.rowSet, set.model)
		if err != nil {
			return err
		}
		r.Done(set.name, done)
	}
	return nil
}

// selectNames returns the selected names by their kind. Those of state are its patterns.
func (r *Restore) selectNames(ctx context.Context, from *offline.Data, file *sqliteFile) (map[string][]string, error) {
	all := map[string][]string{"doc": slices.Sorted(maps.Keys(from.Documents))}
	for _, v := range from.Vectors {
		all["vector"] = append(all["vector"], v.Collection)
	}
	objects, err := listSchema(ctx, file, "type IN ('table', 'view') AND name <> '"+sequenceTable+"'")
	if err != nil {
		return nil, err
	}
	for _, obj := range objects {
		all["sql"] = append(all["sql"], obj.name)
	}
	selected := map[string][]string{}
	for _, p := range r.Only {
		names := slices.DeleteFunc(slices.Clone(all[p.kind]), func(name string) bool { return !p.matches(name) })
		if p.kind == "state" {
			for _, err := range selectKeys(from, p) {
				if err != nil {
					return nil, err
				}
				names = []string{p.String()}
				break
			}
		}
		if len(names) == 0 {
			return nil, &client.Error{Code: client.ErrNotFound, Operation: -1, Message: fmt.Sprintf(
				"the backup has no %s at offset %d: "+
					"kissvdb backup log shows when it was deleted, and kissvdb inspect what there is", p, from.Offset)}
		}
		for _, name := range names {
			if !slices.Contains(selected[p.kind], name) {
				selected[p.kind] = append(selected[p.kind], name)
			}
		}
	}
	return selected, nil
}

// planTables prepares the copy of tables and views: it compares them, and reports the changes of schema.
func (r *Restore) planTables(ctx context.Context, c *copier, file *sqliteFile, names []string) (*merge, error) {
	objects, err := selectObjects(ctx, file, names)
	if err == nil && r.As != "" {
		objects, err = renameTable(ctx, objects, r.As)
	}
	if err != nil {
		return nil, err
	}
	m, err := planMerge(ctx, c, file, objects)
	if err != nil {
		return nil, err
	}
	changes, err := m.changes(ctx)
	if err != nil {
		return nil, err
	}
	for _, change := range changes {
		r.Change(change)
	}
	return m, m.compare(ctx)
}

// planItems returns the selected documents, vectors and keys.
func (r *Restore) planItems(
	ctx context.Context, c *copier, from *offline.Data, names map[string][]string,
) ([]*itemSet, error) {
	var sets []*itemSet
	for _, name := range names["doc"] {
		sets = append(sets, documentSet(ctx, c, from, name, cmp.Or(r.As, name)))
	}
	for _, v := range from.Vectors {
		if slices.Contains(names["vector"], v.Collection) {
			set, err := vectorSet(ctx, c, from, v, cmp.Or(r.As, v.Collection))
			if err != nil {
				return nil, err
			}
			sets = append(sets, set)
		}
	}
	for _, name := range names["state"] {
		p, _ := ParsePattern(name) // it was one
		set, err := keySet(ctx, c, from, p)
		if err != nil {
			return nil, err
		}
		sets = append(sets, set)
	}
	return sets, nil
}

// adviseAs ends a message about a part that cannot simply be copied into its original.
const adviseAs = "restore --as copies it under another name"

// conflict returns an error about what the cluster has.
func conflict(format string, args ...any) error {
	return &client.Error{Code: client.ErrAlreadyExists, Message: fmt.Sprintf(format, args...), Operation: -1}
}
