package partial

import (
	"context"
	"encoding/json/jsontext"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// maxParameters is SQLite's limit on the number of parameters in one statement.
const maxParameters = 32766

// compare compares the rows in the file with the rows in the cluster. It warns about rows that have the
// same key but different values, because the cluster's row may be either an updated version or an unrelated
// row that has reused the key.
func (m *merge) compare(ctx context.Context) error {
	for _, obj := range m.objects {
		if !obj.HasRows() {
			continue
		}
		t := m.tables[obj.Name]
		references, err := t.references(ctx)
		if err != nil {
			return err
		}
		var kept suspects
		if err := m.copier.compare(ctx, t.set, t.matches(ctx, references, &kept)); err != nil {
			return fmt.Errorf("%s: %w", t.set.name, err)
		}
		if kept.rows > 0 {
			fmt.Fprintf(m.notes, "warning: %s keeps %s whose values differ from the backup's (%s)\n",
				t.set.name, results.Count(kept.rows, "row"), kept.examples())
		}
		for _, ref := range references {
			if ref.suspects.rows > 0 {
				fmt.Fprintf(m.notes, "warning: %s gets %s whose parent in sql/%s differs from the backup's (%s). "+
					"If a new row has taken that key, it becomes the parent\n",
					t.set.name, results.Count(ref.suspects.rows, "row"), ref.parent.name, ref.suspects.examples())
			}
		}
	}
	return nil
}

// suspects counts the rows that a warning is about, and keeps the first few keys as examples.
type suspects struct {
	rows int
	keys []string
	more bool // whether further keys were omitted
}

func (s *suspects) add(key string, rows int) {
	const maxExamples = 3
	s.rows += rows
	key = row.Clip(key)
	switch {
	case slices.Contains(s.keys, key):
	case len(s.keys) < maxExamples:
		s.keys = append(s.keys, key)
	default:
		s.more = true
	}
}

func (s *suspects) examples() string {
	text := "key " + results.Printable(strings.Join(s.keys, "; "))
	if s.more {
		return text + "; ..."
	}
	return text
}

// matches yields each row of the table in the source file, together with whether the row is absent, equal or
// different in the cluster. If a row differs and will not be overwritten, matches records it with kept.add.
// If a row will be written, matches follows the foreign keys in refs to check whether the row's parent rows
// differ between the file and the cluster.
func (t *mergeTable) matches(ctx context.Context, refs []*reference, kept *suspects) iter.Seq2[matchedRow, error] {
	return func(yield func(matchedRow, error) bool) {
		for rows, err := range batches(t.set.rows) {
			matches := make([]match, len(rows))
			if err == nil && t.exists {
				matches, err = t.lookUp(ctx, t.merge.Client, rows)
			}
			var written []row.Row
			for i, match := range matches {
				if match == absent || t.merge.overwrite {
					written = append(written, rows[i])
				} else if match == different {
					kept.add(rows[i].ID, 1)
				}
			}
			for i := 0; i < len(refs) && written != nil && err == nil; i++ {
				err = refs[i].check(ctx, written)
			}
			if err != nil {
				yield(matchedRow{}, err)
				return
			}
			for i, r := range rows {
				if !yield(matchedRow{r, matches[i]}, nil) {
					return
				}
			}
		}
	}
}

// batches splits SQL rows into groups that are small enough to bind all their values as parameters of one
// statement.
func batches(all iter.Seq2[row.Row, error]) iter.Seq2[[]row.Row, error] {
	return func(yield func([]row.Row, error) bool) {
		var rows []row.Row
		bytes := 0
		for r, err := range all {
			if err != nil {
				yield(nil, err)
				return
			}
			full := len(rows) == min(bulk.BatchRows, maxParameters/len(r.Statement.Values)) || bytes+r.Size() > bulk.BatchBytes
			if full && rows != nil {
				if !yield(rows, nil) {
					return
				}
				rows, bytes = nil, 0
			}
			rows = append(rows, r)
			bytes += r.Size()
		}
		if rows != nil {
			yield(rows, nil)
		}
	}
}

// lookUp looks up each of the rows by key in the cluster's table, and reports whether it is absent, equal
// or different there.
func (s *tableShape) lookUp(ctx context.Context, c *client.Client, rows []row.Row) ([]match, error) {
	var tuples []string
	var params []any
	for i, r := range rows {
		marks, values := row.Parameters(r.Statement.Values)
		tuples = append(tuples, "("+strings.Join(marks, ",")+","+strconv.Itoa(i)+")")
		params = append(params, values...)
	}
	query := fmt.Sprintf("SELECT r.column%d AS position, %s AS same FROM (VALUES %s) r CROSS JOIN %s t ON %s",
		len(s.columns)+1, s.sameValues(), strings.Join(tuples, ","), sqlite3.QuoteIdentifier(s.name), s.sameKey())
	result, err := sqldb.WithMaxTimeout(c).Query(ctx, query, params...)
	if err != nil {
		return nil, err
	}
	var found []struct{ Position, Same int }
	if err := result.Decode(&found); err != nil {
		return nil, err
	}
	matches := make([]match, len(rows))
	for _, r := range found {
		matches[r.Position] = different
		if r.Same == 1 {
			matches[r.Position] = equal
		}
	}
	return matches, nil
}

// sameKey returns an SQL condition that is true if the cluster's row (alias t) has the same key as the
// source row (alias r). A primary key that contains NULL need not be unique, so such rows must also have
// the same rowid.
func (s *tableShape) sameKey() string {
	var equal, same []string
	for _, column := range s.key {
		has, source := "t."+sqlite3.QuoteIdentifier(column), "r.column"+strconv.Itoa(slices.Index(s.columns, column)+1)
		equal = append(equal, has+" = "+source)
		same = append(same, has+" IS "+source)
	}
	if !s.rowidMayChange() {
		return strings.Join(equal, " AND ")
	}
	return strings.Join(same, " AND ") + " AND (" + strings.Join(equal, " AND ") + " OR t." + s.rowid + " = r.column1)"
}

// sameValues returns an SQL condition that is true if the cluster's row (alias t) has the same values as
// the source row (alias r).
func (s *tableShape) sameValues() string {
	var has, source []string
	for i, column := range s.sourceColumns() {
		if i > 0 || !s.rowidMayChange() {
			has = append(has, "t."+sqlite3.QuoteIdentifier(s.columns[i])+" COLLATE BINARY")
			source = append(source, "r."+column)
		}
	}
	return "(" + strings.Join(has, ",") + ") IS (" + strings.Join(source, ",") + ")"
}

// A reference is a foreign key in the source file whose parent table also exists in the cluster.
type reference struct {
	child *mergeTable
	// parent describes the referenced table. Its key is the referenced columns, and it has only the columns
	// that exist in both the file and the cluster.
	parent tableShape
	// join is the SQL condition that joins a child row (alias c) to its parent row (alias p).
	join string
	// suspects counts the child rows whose parent row has different values in the cluster.
	suspects suspects
}

// references returns the foreign keys of t whose parent table exists in the cluster and will not be
// overwritten. Through such a key, a copied row can end up referencing a parent row that differs from its
// parent in the source file.
func (t *mergeTable) references(ctx context.Context) (all []*reference, err error) {
	if t.source != t.name {
		// A table that is restored under another name loses its foreign keys.
		return nil, nil
	}
	m := t.merge
	keys := `SELECT "table", seq, "from",` +
		` coalesce("to", (SELECT name FROM pragma_table_info(f."table") WHERE pk = seq + 1))` +
		" FROM pragma_foreign_key_list(" + row.Literal(row.Quote(t.name)) + ") f ORDER BY id, seq"
	for r, err := range m.file.Query(ctx, keys) {
		if err != nil {
			return nil, err
		}
		if string(r[1]) == "0" {
			all = append(all, &reference{child: t, parent: tableShape{name: row.Unquote(r[0])}, join: "true"})
		}
		ref, from, to := all[len(all)-1], row.Unquote(r[2]), row.Unquote(r[3])
		ref.parent.key = append(ref.parent.key, syntax.FoldName(to))
		ref.join += " AND p." + sqlite3.QuoteIdentifier(to) + " = c." + sqlite3.QuoteIdentifier(from)
	}
	for _, ref := range all {
		if ref.parent.columns, err = m.sharedColumns(ctx, ref.parent.name); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(all, func(ref *reference) bool {
		lacks := func(column string) bool { return !row.HasName(ref.parent.columns, column) }
		overwritten := m.overwrite && sqldb.FindObject(m.objects, sqldb.Object{Name: ref.parent.name}) != nil
		return overwritten || slices.ContainsFunc(ref.parent.key, lacks)
	}), nil
}

// sharedColumns returns the lowercase names of the stored columns that table has in both the file and the
// cluster.
func (m *merge) sharedColumns(ctx context.Context, table string) ([]string, error) {
	query := "SELECT lower(name) FROM pragma_table_xinfo(" + row.Literal(row.Quote(table)) + ") WHERE hidden IN (0, 3)"
	old, err := sqldb.QueryTexts(ctx, m.file, query)
	if err != nil {
		return nil, err
	}
	live, err := sqldb.QueryTexts(ctx, sqldb.Cluster{Client: m.Client}, query)
	return slices.DeleteFunc(old, func(name string) bool { return !slices.Contains(live, name) }), err
}

// check looks up the parent row of each of the children in both the file and the cluster. It adds the
// children whose parent differs to ref.suspects.
func (ref *reference) check(ctx context.Context, children []row.Row) error {
	counts := map[string]int{}
	for parents, err := range batches(ref.parents(ctx, children, counts)) {
		var matches []match
		if err == nil {
			matches, err = ref.parent.lookUp(ctx, ref.child.merge.Client, parents)
		}
		if err != nil {
			return err
		}
		for i, match := range matches {
			if match == different {
				ref.suspects.add(parents[i].ID, counts[parents[i].ID])
			}
		}
	}
	return nil
}

// parents follows the foreign key from the given child rows, and yields their parent rows in the source file.
// For each parent row, it sets counts[row.id] to the number of the given child rows that reference it.
func (ref *reference) parents(ctx context.Context, children []row.Row, counts map[string]int) iter.Seq2[row.Row, error] {
	t := ref.child
	tuples := make([]string, len(children))
	for i, r := range children {
		var key []jsontext.Value
		for _, column := range t.key {
			key = append(key, r.Statement.Values[slices.Index(t.columns, column)])
		}
		tuples[i] = "(" + strings.Join(row.Literals(key), ",") + ")"
	}
	query := fmt.Sprintf("SELECT count(*), %s, %s FROM %s c JOIN %s p ON %s WHERE (%s) IN (VALUES %s) GROUP BY %s",
		ref.parent.id("p"), qualify("p", ref.parent.columns),
		sqlite3.QuoteIdentifier(t.source), sqlite3.QuoteIdentifier(ref.parent.name), ref.join,
		qualify("c", t.key), strings.Join(tuples, ","), qualify("p", ref.parent.key))
	return func(yield func(row.Row, error) bool) {
		for values, err := range t.merge.file.Query(ctx, query) {
			var r row.Row
			if err == nil {
				r = row.Row{ID: row.Unquote(values[1]), Statement: &row.Statement{Values: values[2:]}}
				counts[r.ID], err = strconv.Atoi(string(values[0]))
			}
			if !yield(r, err) {
				return
			}
		}
	}
}

// qualify returns the columns as a comma-separated SQL list, each quoted and prefixed with table.
func qualify(table string, columns []string) string {
	return table + "." + strings.Join(row.QuoteNames(columns), ","+table+".")
}
