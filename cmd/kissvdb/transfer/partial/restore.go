// Package partial copies parts of a backup into a running cluster, which may already have some of the data. [Restore]
// does this for any data, and [MergeFile] for the tables of a SQLite file.
//
//	restore.go, copier.go      selecting the parts; comparing and copying rows
//	restoreitems.go            keys, documents and vectors
//	merge.go, mergetable.go    copying tables into a database where they may already exist
//	mergeschema.go, rename.go  schema changes; restoring a table under another name
//	comparetable.go            comparing rows and their parent rows with the cluster
package partial

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/node/offline"
)

// A Restore copies parts of a backup into a running cluster. It deletes no data, and can be
// repeated after an interruption.
type Restore struct {
	Client *client.Client
	Only   []Pattern
	// As, if not empty, is the new name for the single table or collection that Only selects. Set it with
	// SetName.
	As string
	// Overwrite replaces existing items with the same id, as well as existing indexes, triggers and views.
	// By default they are kept.
	Overwrite bool
	// KeepOrphans writes SQL rows even if they violate a foreign key.
	KeepOrphans bool
	// DryRun only counts the items and writes nothing. Existing items count as skipped.
	DryRun bool

	// Change is called for each planned schema change, before anything is written.
	Change func(SchemaChange)
	// Done is called after each collection, table or range of keys has been copied, with a name such as
	// doc/books.
	Done   func(name string, done bulk.Result)
	Report io.Writer // receives warnings and a line for each rejected row
	Bar    io.Writer // the terminal for the progress bar, or nil for no bar
}

// A Pattern selects keys, collections or tables by exact name or by name prefix. A prefix skips the data of embeddings.
type Pattern struct {
	kind, name string
	prefix     bool
}

// ParsePattern parses text such as doc/books or state/job:*. A kind without a name, such as "doc", selects
// everything of that kind.
func ParsePattern(text string) (p Pattern, err error) {
	var named bool
	p.kind, p.name, named = strings.Cut(text, "/")
	if !slices.Contains([]string{"state", "doc", "vector", "sql"}, p.kind) || named && p.name == "" {
		return p, usage.Invalidf("--only", "%q is not state/KEY, doc/NAME, vector/NAME or sql/TABLE", text)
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
		p.name, name = syntax.FoldName(p.name), syntax.FoldName(name)
	}
	return name == p.name || p.prefix && strings.HasPrefix(name, p.name) && (p.kind == "sql" || !access.IsBookkeeping(name))
}

var collectionName = regexp.MustCompile(`^[\w-][\w.-]*$`)

// SetName validates name and stores it in r.As. r.Only must already be set. The name may include the kind
// as a prefix, as in sql/old.
func (r *Restore) SetName(name string) error {
	if len(r.Only) != 1 || r.Only[0].prefix || r.Only[0].kind == "state" {
		return usage.Invalid("--as", "needs one table or collection in --only, without *")
	}
	p := r.Only[0]
	name = strings.TrimPrefix(name, p.kind+"/")
	switch {
	case name == "" || strings.Contains(name, "/"):
		return usage.Invalidf("--as", "must be a name such as %s_old, not %q", p.name, name)
	case p.kind != "sql" && !collectionName.MatchString(name):
		return usage.Invalidf("--as", "allows only A-Z a-z 0-9 _ . - and no leading dot, not %q", name)
	case p.matches(name):
		return usage.Invalid("--as", "must differ from the original name, "+p.String())
	}
	r.As = name
	return nil
}

// Run copies the selected data from the backup, after first comparing all of it with the cluster. It writes
// nothing if a pattern matches nothing in the backup, which is reported as client.ErrNotFound, or if a
// table or collection in the cluster is incompatible with the backup. After an *sqldb.IncompleteError, all
// other data has been copied.
func (r *Restore) Run(ctx context.Context, from *offline.Data) error {
	bar := bulk.NewBar(r.Bar)
	c := &copier{
		Client:    r.Client.Linearizable(),
		overwrite: r.Overwrite, keepOrphans: r.KeepOrphans, dryRun: r.DryRun,
		notes: bar.Above(r.Report), bar: bar,
	}
	file, err := sqldb.OpenFile(from.SQLFile, "ro")
	if err != nil {
		return err
	}
	defer file.Close() //nolint:errcheck // the file is opened read-only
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
	if tables == nil {
		return nil
	}
	return sqldb.CheckComplete(tables.objects)
}

// selectNames returns the names of the collections and tables that r.Only selects, keyed by kind. For the
// kind "state", it returns the patterns themselves instead of individual keys.
func (r *Restore) selectNames(ctx context.Context, from *offline.Data, file *sqldb.File) (map[string][]string, error) {
	all := map[string][]string{"doc": slices.Sorted(maps.Keys(from.Documents))}
	for _, v := range from.Vectors {
		all["vector"] = append(all["vector"], v.Collection)
	}
	objects, err := sqldb.ListSchema(ctx, file, "type IN ('table', 'view') AND name <> '"+sqldb.SequenceTable+"'")
	if err != nil {
		return nil, err
	}
	for _, obj := range objects {
		all["sql"] = append(all["sql"], obj.Name)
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
					"kissvdb backup log shows when it was deleted, and kissvdb inspect lists the backup's contents",
				p, from.Offset)}
		}
		for _, name := range names {
			if !slices.Contains(selected[p.kind], name) {
				selected[p.kind] = append(selected[p.kind], name)
			}
		}
	}
	return selected, nil
}

// planTables prepares to copy the named tables and views. It reports the schema changes to r.Change, and
// compares the rows with the cluster.
func (r *Restore) planTables(ctx context.Context, c *copier, file *sqldb.File, names []string) (*merge, error) {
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
		p, _ := ParsePattern(name) // cannot fail: name comes from Pattern.String
		set, err := keySet(ctx, c, from, p)
		if err != nil {
			return nil, err
		}
		sets = append(sets, set)
	}
	return sets, nil
}

// renameHint is appended to errors about a table or collection that cannot be restored under its original
// name.
const renameHint = "restore --as copies it under another name"

// conflict returns a client.ErrAlreadyExists error, which reports that an object in the cluster is
// incompatible with the object being copied.
func conflict(format string, args ...any) error {
	return &client.Error{Code: client.ErrAlreadyExists, Message: fmt.Sprintf(format, args...), Operation: -1}
}
