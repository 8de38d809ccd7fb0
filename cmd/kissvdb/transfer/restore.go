package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/node/offline"
)

// A Restore copies parts of a backup into a running cluster. It deletes nothing, and can be
// repeated after an interruption.
type Restore struct {
	Client    *client.Client
	Only      []Pattern
	Overwrite bool // replace what has the same id; otherwise that is skipped
	DryRun    bool // write nothing, and count what exists as skipped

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

// Run copies from a backup. It writes nothing if the backup lacks a part, which is a
// client.ErrNotFound, or if the cluster has one in another shape.
func (r *Restore) Run(ctx context.Context, from *offline.Data) error {
	bar := newBar(r.Bar, 0)
	c := &copier{Client: r.Client.Linearizable(), overwrite: r.Overwrite, dryRun: r.DryRun, notes: bar.above(r.Report), bar: bar}
	file, err := openSQLite(from.SQLFile, "ro")
	if err != nil {
		return err
	}
	defer file.conn.Close() //nolint:errcheck // it is only read
	names, err := r.selectNames(ctx, from, file)
	if err != nil {
		return err
	}
	sets, err := planSets(ctx, c, from, names)
	if err != nil {
		return err
	}
	if names["sql"] != nil {
		m, err := planMerge(ctx, c, file, names["sql"])
		if err != nil {
			return err
		}
		if err := m.run(ctx, r.Done); err != nil {
			return err
		}
	}
	for _, set := range sets {
		done, err := c.copy(ctx, set)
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
		if p.kind == "state" && countKeys(from, p) > 0 {
			names = []string{p.String()}
		}
		if len(names) == 0 {
			return nil, &client.Error{Code: client.ErrNotFound, Operation: -1, Message: fmt.Sprintf(
				"the backup has no %s at offset %d: kissvdb backup log shows when it was deleted, and kissvdb inspect what there is", p, from.Offset)}
		}
		for _, name := range names {
			if !slices.Contains(selected[p.kind], name) {
				selected[p.kind] = append(selected[p.kind], name)
			}
		}
	}
	return selected, nil
}

// planSets returns the rows of the selected documents, vectors and keys.
func planSets(ctx context.Context, c *copier, from *offline.Data, names map[string][]string) (sets []*rowSet, err error) {
	for _, name := range names["doc"] {
		sets = append(sets, documentSet(from, name))
	}
	for _, v := range from.Vectors {
		if slices.Contains(names["vector"], v.Collection) {
			set, err := vectorSet(ctx, c, from, v)
			if err != nil {
				return nil, err
			}
			sets = append(sets, set)
		}
	}
	for _, name := range names["state"] {
		p, _ := ParsePattern(name) // it was one
		sets = append(sets, &rowSet{name: name, model: keys{p.name}, rows: keyRows(from, p), size: countKeys(from, p)})
	}
	return sets, nil
}

// itemRow returns the row of an item, given the names of the members for its JSON and its expiry.
func itemRow(item offline.Item, json, expiry string) row {
	r := row{id: item.ID, vector: item.Vector}
	if item.JSON != "" {
		r.members = append(r.members, newMember(json, jsontext.Value(item.JSON)))
	}
	if item.ExpiresAt != 0 {
		r.members = append(r.members, newMember(expiry, strconv.AppendUint(nil, item.ExpiresAt, 10)))
	}
	return r
}

// keyRows returns the keys that a pattern selects.
func keyRows(from *offline.Data, p Pattern) iter.Seq2[row, error] {
	return func(yield func(row, error) bool) {
		for item := range from.Items(p.name) {
			if !p.matches(item.ID) || !yield(itemRow(item, "value", "expires_at_ms"), nil) {
				return
			}
		}
	}
}

func countKeys(from *offline.Data, p Pattern) (n int) {
	keyRows(from, p)(func(row, error) bool {
		n++
		return true
	})
	return n
}

func documentSet(from *offline.Data, name string) *rowSet {
	prefix := documentPrefix + name + ":"
	return &rowSet{
		name: "doc/" + name, model: &documents{name: name}, size: from.Documents[name],
		rows: func(yield func(row, error) bool) {
			for item := range from.Items(prefix) {
				if item.ID = item.ID[len(prefix):]; item.ID != "" && !yield(itemRow(item, wholeMember, expiryMember), nil) {
					return
				}
			}
		},
	}
}

func vectorSet(ctx context.Context, c *copier, from *offline.Data, v offline.VectorCount) (*rowSet, error) {
	set := &rowSet{
		name: "vector/" + v.Collection, size: int(v.Count),
		model: &vectors{name: v.Collection, dim: v.Dim, metric: client.Metric(v.Metric)},
		rows: func(yield func(row, error) bool) {
			for item, err := range from.Points(v.Collection) {
				if !yield(itemRow(item, "meta", expiryMember), err) {
					return
				}
			}
		},
	}
	switch has, err := c.Vectors(v.Collection).Describe(ctx); {
	case errors.Is(err, client.ErrNotFound):
		set.absent = true
	case err != nil:
		return nil, err
	case has.Dim != v.Dim:
		return nil, conflict("%s has %d dimensions in the cluster, but %d in the backup", set.name, has.Dim, v.Dim)
	case string(has.Metric) != v.Metric:
		fmt.Fprintf(c.notes, "warning: %s keeps its metric %s; that of the backup is %s\n", set.name, has.Metric, v.Metric)
	}
	return set, nil
}

// conflict returns an error about what the cluster has.
func conflict(format string, args ...any) error {
	return &client.Error{Code: client.ErrAlreadyExists, Message: fmt.Sprintf(format, args...), Operation: -1}
}
