package transfer

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"encoding/json/jsontext"
	"flag"
	"fmt"
	"io"
	"iter"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

var seed = flag.Uint64("seed", 1, "of the round trips")

func newRand() *rand.Rand { return rand.New(rand.NewPCG(*seed, 0)) }

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

// randomColumn returns a few JSON values from which the cells of one column are drawn. The import infers a
// column's type from all its cells, and is most likely to guess wrong if there are only a few similar
// values.
func randomColumn(r *rand.Rand) (values []string) {
	kind := r.IntN(8)
	for range 1 + r.IntN(3) {
		switch {
		case kind == 0, kind == 1 && r.IntN(2) == 0:
			values = append(values, pick(r, scalars))
		case kind == 2:
			values = append(values, fmt.Sprintf("%d.%03d", r.IntN(2000), r.IntN(1000)))
		case kind == 3 && r.IntN(3) > 0:
			values = append(values, string(row.Quote(fmt.Sprint(r.IntN(1000)-200))))
		default:
			values = append(values, string(row.Quote(pick(r, texts))))
		}
	}
	return values
}

// randomObjects returns random JSON objects, keyed by id, whose field names are drawn from names.
func randomObjects(r *rand.Rand, names []string) map[string][]row.Member {
	columns := map[string][]string{}
	for range r.IntN(5) {
		columns[pick(r, names)] = randomColumn(r)
	}
	objects := map[string][]row.Member{}
	for i := range 1 + r.IntN(5) {
		id := pick(r, texts)
		if id == "" || r.IntN(3) == 0 {
			id = fmt.Sprint(i)
		}
		objects[id] = nil
		for _, name := range slices.Sorted(maps.Keys(columns)) {
			if r.IntN(5) > 0 {
				objects[id] = append(objects[id], row.NewMember(name, []byte(pick(r, columns[name]))))
			}
		}
	}
	return objects
}

// sorted returns rows in a canonical form for comparison.
func sorted(t *testing.T, rows iter.Seq2[row.Row, error]) (all []string) {
	t.Helper()
	for r, err := range rows {
		if err != nil {
			t.Fatal(err)
		}
		members := slices.SortedFunc(slices.Values(r.Members), func(a, b row.Member) int { return strings.Compare(a.Name, b.Name) })
		all = append(all, fmt.Sprint(string(row.AppendObject(nil, members)), r.Vector))
	}
	slices.Sort(all)
	return all
}

// TestTablesRoundTrip checks that random tables are read back with the same rows that were written, and
// that no written cell would be evaluated as a formula by a spreadsheet.
func TestTablesRoundTrip(t *testing.T) {
	t.Parallel()
	r := newRand()
	for range 1500 {
		var data []row.Row
		for id, members := range randomObjects(r, []string{"a", "b", "price", "=name", "'-name", "a,b", "7", "a\nb"}) {
			data = append(data, row.Row{Members: append([]row.Member{row.NewMember("id", row.Quote(id))}, members...)})
		}
		all := func(yield func(row.Row, error) bool) {
			_ = slices.IndexFunc(data, func(r row.Row) bool { return !yield(r, nil) })
		}
		format, plain := pick(r, []formats.Format{formats.CSV, formats.TSV}), r.IntN(4) == 0
		var file bytes.Buffer
		w, err := formats.NewEncoder("-", formats.Options{Format: string(format), Plain: plain}, formats.Target{Kind: formats.KindDocuments})
		if err == nil {
			err = w.Encode(&file, all)
		}
		if err != nil {
			t.Fatal(err)
		}
		got, report, err := readDocuments(t, "a."+string(format), file.String(), formats.Options{Plain: plain})
		back := func(yield func(row.Row, error) bool) {
			for line := range strings.Lines(got) {
				members, err := row.ParseObject([]byte(line))
				if id := members[0].Value; id.Kind() == '0' {
					members[0].Value = row.Quote(string(id))
				}
				yield(row.Row{Members: members}, err)
			}
		}
		if want := sorted(t, all); err != nil || !slices.Equal(sorted(t, back), want) {
			t.Fatalf("%v\n%s\n%s\ngot\n%swant\n%s", err, report, &file, got, strings.Join(want, "\n"))
		}
		sheet := csv.NewReader(&file)
		if format == formats.TSV {
			sheet.Comma = '\t'
		}
		records, err := sheet.ReadAll()
		if err != nil {
			t.Fatal(err)
		}
		for _, cell := range slices.Concat(records...) {
			if !plain && strings.IndexAny(cell, "=+-@\t\r") == 0 && !jsontext.Value(cell).IsValid() {
				t.Fatalf("%q is a formula", cell)
			}
		}
	}
}

// copyThrough copies data from one cluster to another by exporting it to a file and importing that file.
func copyThrough(t *testing.T, from *client.Client, what string, to *client.Client, into string, format formats.Format) (file string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "a."+string(format))
	n, err := (&Export{Client: from, From: what, File: path, Report: io.Discard}).Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	text, _ := os.ReadFile(path)
	var report bytes.Buffer
	done, err := (&Import{Client: to, Into: into, File: path, Report: &report}).Run(t.Context())
	if err != nil || !format.IsDump() && done != (bulk.Result{Written: n}) {
		t.Fatalf("%+v of %d, %v\n%s\n%s", done, n, err, &report, text)
	}
	return string(text)
}

// TestModelsRoundTrip checks that random keys, documents and vectors are unchanged after they are exported
// in each format and imported into another cluster.
func TestModelsRoundTrip(t *testing.T) {
	t.Parallel()
	from, to, r := start(t), start(t), newRand()
	check := func(what string, formats []formats.Format, erase func() error) {
		m, _, _ := chooseModel(what, "", "", io.Discard)
		want := sorted(t, m.(bulk.Lister).Read(t.Context(), from))
		for _, format := range formats {
			file := copyThrough(t, from, what, to, what, format)
			if got := sorted(t, m.(bulk.Lister).Read(t.Context(), to)); !slices.Equal(got, want) {
				t.Fatalf("%s as %s:\n%s\nwant\n%s\n%s", what, format, strings.Join(got, "\n"), strings.Join(want, "\n"), file)
			}
			if err := erase(); err != nil {
				t.Fatal(err)
			}
		}
	}
	eraseKeys := func(c *client.Client) error {
		var tx client.Tx
		for item, err := range c.List(t.Context(), "") {
			if err != nil {
				return err
			}
			if !strings.HasPrefix(item.Key, "docidx:") {
				tx.Delete(item.Key)
			}
		}
		return c.Commit(t.Context(), &tx)
	}
	for round := range 8 {
		name := fmt.Sprint("c", round)
		if err := from.Vectors(name).Create(t.Context(), 2, client.Dot); err != nil {
			t.Fatal(err)
		}
		var tx client.Tx
		values := randomColumn(r)
		for id, members := range randomObjects(r, []string{"id", "ID", "name", "_id", "_doc", "__v", "_ID", "_Doc", "_Expires_at_ms", "Größe", " x", "", "value", "key", "meta", "=a"}) {
			doc := json.RawMessage(row.AppendObject(nil, members))
			if r.IntN(10) == 0 {
				doc = json.RawMessage(pick(r, values))
			}
			tx.Put(id, json.RawMessage(pick(r, values)))
			tx.PutDocument(name, id, doc)
			tx.UpsertVector(name, client.Point{ID: id, Vector: []float32{r.Float32() - 0.5, 1}, Meta: doc})
		}
		if err := from.Commit(t.Context(), &tx); err != nil {
			t.Fatal(err)
		}
		check("state", textFormats, func() error { return eraseKeys(to) })
		check("doc/"+name, textFormats, func() error { return eraseKeys(to) })
		check("vector/"+name, append(textFormats, formats.NPY), func() error { return to.Vectors(name).Drop(t.Context()) })
		if err := eraseKeys(from); err != nil {
			t.Fatal(err)
		}
	}
}

// TestTextInNumericColumns checks that text in a numeric SQL column survives export and import, even if the
// column's type would make the import parse it as a number.
func TestTextInNumericColumns(t *testing.T) {
	t.Parallel()
	from, to := startSQL(t), startSQL(t)
	const create, query = "CREATE TABLE t (a INTEGER, b REAL);", "SELECT * FROM t"
	mustRun(t, from, create+"INSERT INTO t VALUES ('192.168.100.200', '007,5'), (NULL, '1,5')")
	mustRun(t, to, create)
	file := copyThrough(t, from, "sql/t", to, "sql/t", formats.CSV)
	if got, want := selectText(t, to, query), selectText(t, from, query); got != want {
		t.Errorf("%s, want %s\n%s", got, want, file)
	}
}

// TestSQLRoundTrip exports random SQL tables with every kind of column declaration, imports the rows into
// both an identical table and a new table, and compares the results.
func TestSQLRoundTrip(t *testing.T) {
	t.Parallel()
	from, to, r := startSQL(t), startSQL(t), newRand()
	others := []string{"NULL", "NULL", "NULL", "7", "-7", "7.0", "1.234", "-0.1", "1e300", "9e999", "-9e999", "9223372036854775807", "X''", "X'00ff'"}
	for range 12 {
		var columns, selected []string
		var values [][]string
		for i := range 1 + r.IntN(6) {
			columns = append(columns, fmt.Sprintf("c%d %s %s", i, pick(r, []string{"", "TEXT", "TINYTEXT", "INTEGER", "REAL", "BLOB", "DATE"}), pick(r, []string{"", "", "DEFAULT 1"})))
			selected = append(selected, fmt.Sprintf("typeof(c%d), hex(c%[1]d), quote(c%[1]d)", i))
			values = append(values, nil)
			for range 1 + r.IntN(2) {
				values[i] = append(values[i], pick(r, []string{pick(r, others), row.Literal(row.Quote(pick(r, texts)))}))
			}
		}
		create := "CREATE TABLE t (" + strings.Join(columns, ", ") + ");"
		script := "DROP TABLE IF EXISTS t;" + create
		for range 4 {
			var row []string
			for _, column := range values {
				row = append(row, pick(r, column))
			}
			script += "INSERT INTO t VALUES (" + strings.Join(row, ", ") + ");"
		}
		mustRun(t, from, script)
		query := "SELECT " + strings.Join(selected, ", ") + " FROM t"
		want := selectText(t, from, query)
		check := func(format formats.Format, before, into string) {
			mustRun(t, to, "DROP TABLE IF EXISTS t;"+before)
			file := copyThrough(t, from, "sql/t", to, into, format)
			if got := selectText(t, to, query); got != want {
				t.Fatalf("%s\n%s after %q:\n%s\nwant\n%s\n%s", script, format, before, got, want, file)
			}
		}
		for _, format := range textFormats {
			check(format, create, "sql/t")
			check(format, "", "sql/t")
		}
		check(formats.SQL, "", "sql")
		check(formats.SQLite, "", "sql")
	}
}
