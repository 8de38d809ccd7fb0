package sqlite

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// onDiskAndInMemory runs test with an empty store of each kind.
func onDiskAndInMemory(t *testing.T, test func(t *testing.T, w *twin)) {
	t.Run("disk", func(t *testing.T) { test(t, openTwin(t, filepath.Join(t.TempDir(), "db"), false)) })
	t.Run("memory", func(t *testing.T) { test(t, openTwin(t, "", false)) })
}

// begunReader returns a Reader whose read transaction has begun.
func (w *twin) begunReader() *Reader {
	r, err := w.Queries.Reader(w.t.Context())
	w.must(err)
	w.must(r.Begin(0))
	return r
}

// describe runs a query on r, and returns its column names and the last value of each row.
func (w *twin) describe(r *Reader, sql string) string {
	res, err := r.Query(w.t.Context(), &Query{SQLStatement: record.SQLStatement{SQL: []byte(sql)}})
	w.must(err)
	words := res.Columns
	for _, row := range res.Rows {
		words = append(words, string(row[len(row)-1].Bytes))
	}
	return strings.Join(words, " ")
}

// TestBeginReadsNoSchema counts the pages that are read while commits or the applying goroutine wait.
func TestBeginReadsNoSchema(t *testing.T) {
	t.Parallel()
	onDiskAndInMemory(t, func(t *testing.T, w *twin) {
		var script strings.Builder
		for i := range 200 {
			fmt.Fprintf(&script, "CREATE TABLE t%d(x DEFAULT '%s');", i, strings.Repeat("x", 500))
		}
		w.entry(1, script.String())
		first := w.begunReader()
		w.describe(first, "SELECT * FROM t0")
		first.Close()
		pooled := w.Queries.idle[0]
		pagesRead := func() (pages int64) {
			for _, kind := range []sqlite3.DBStatus{sqlite3.DBSTATUS_CACHE_HIT, sqlite3.DBSTATUS_CACHE_MISS} {
				n, _, err := pooled.db.Status(kind, true)
				w.must(err)
				pages += n
			}
			return pages
		}
		index := uint64(1)
		for user, begin := range map[string]func() (end func()){
			"query": func() func() { return w.begunReader().Close },
			"pin":   func() func() { return w.Pin().Release },
			"snapshot": func() func() {
				z, err := w.Freeze(true)
				w.must(err)
				return func() { w.must(z.Release()) }
			},
		} {
			index++
			w.entry(index, "CREATE TABLE before_"+user+"(x)")
			pagesRead()
			end := begin()
			if pages := pagesRead(); pages == 0 || pages > 2 {
				t.Errorf("beginning a %s has read %d pages on the idle connection, want only the first page", user, pages)
			}
			end()
		}
	})
}

// TestSchemaOfTheReadTransaction commits changes of the schema and the statistics between Begin and the first
// statement. The queries are cached on their connection, and must see the version at which their reader began.
func TestSchemaOfTheReadTransaction(t *testing.T) {
	t.Parallel()
	const rows, plan = "SELECT * FROM t", "EXPLAIN QUERY PLAN SELECT c FROM u WHERE a = (SELECT 1) AND b = (SELECT 1)"
	prefer := func(index string) string {
		return "UPDATE sqlite_stat1 SET stat = iif(idx = '" + index + "', '1000 1', '1000 500')"
	}
	onDiskAndInMemory(t, func(t *testing.T, w *twin) {
		w.entry(1, "CREATE TABLE t(x); INSERT INTO t VALUES('one'); CREATE TABLE u(a, b, c);"+
			"CREATE INDEX by_a ON u(a); CREATE INDEX by_b ON u(b); INSERT INTO u VALUES(1, 1, 1); ANALYZE;"+prefer("by_a"))
		for i, step := range []struct{ wantRows, wantIndex, later string }{
			{"x one", "by_a", "ALTER TABLE t ADD COLUMN y DEFAULT 'two'"},
			{"x y two", "by_a", prefer("by_b")},
			{"x y two", "by_b", prefer("by_a")},
			{"x y two", "by_a", "DROP TABLE t; CREATE TABLE t(z); INSERT INTO t VALUES('three')"},
			{"z three", "by_a", "UPDATE t SET z = 'four'"},
			{"z four", "by_a", "DROP TABLE t"},
		} {
			r := w.begunReader()
			w.entry(uint64(i+2), step.later)
			if got := w.describe(r, rows); got != step.wantRows {
				t.Errorf("a reader from before %q returns %q, want %q", step.later, got, step.wantRows)
			}
			if got := w.describe(r, plan); !strings.Contains(got, step.wantIndex) {
				t.Errorf("a reader from before %q plans %q, want the index %s", step.later, got, step.wantIndex)
			}
			r.Close()
		}
		if len(w.refusals) > 0 {
			t.Errorf("statements of the test were refused: %v", w.refusals)
		}
	})
}
