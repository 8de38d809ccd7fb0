package sqlite

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

func (w *twin) observe(sql string) Basis {
	r := w.begunReader()
	defer r.Close()
	_, b, err := r.Observe(w.t.Context(), &record.SQLStatement{SQL: []byte(sql)})
	w.must(err)
	return b
}

// TestBasis checks exactly which inserts make each query run again.
func TestBasis(t *testing.T) {
	t.Parallel()
	const all = "a b words boxes"
	onDiskAndInMemory(t, func(t *testing.T, w *twin) {
		w.entry(1, `CREATE TABLE A(id INTEGER PRIMARY KEY AUTOINCREMENT, x); CREATE INDEX ax ON a(x);
			CREATE TABLE b(x PRIMARY KEY) WITHOUT ROWID; CREATE VIEW v AS SELECT * FROM b;
			CREATE VIRTUAL TABLE words USING fts5(x); CREATE VIRTUAL TABLE boxes USING rtree(id, a, b, +x);
			INSERT INTO a(x) VALUES (1); INSERT INTO b VALUES (1)`)
		index := uint64(1)
		for sql, tables := range map[string]string{
			"VALUES (1)":                            "",
			"SELECT count(*) FROM a":                "a",
			"SELECT * FROM a WHERE x = 1 OR id = 2": "a",
			"SELECT 1 FROM a NATURAL JOIN b":        "a b",
			"SELECT 1 FROM a JOIN v USING (x)":      "a b",
			"SELECT 1 IN b":                         "b",
			"SELECT * FROM words":                   "words",
			"SELECT count(*) FROM words('absent')":  "words",
			"SELECT * FROM words_content":           "words",
			"SELECT * FROM boxes WHERE a > 5":       "boxes",
			"SELECT * FROM sqlite_sequence":         "a",
			"/* a */ PRAGMA user_version":           all,
			"SELECT * FROM pragma_user_version":     all,

			"SELECT 1 FROM a WHERE x IN (SELECT value FROM json_each('[1]'))": "a",
			"SELECT DISTINCT value FROM generate_series(1, 3000)":             "",
		} {
			for table := range strings.FieldsSeq(all) {
				basis := w.observe(sql)
				index++
				w.entry(index, fmt.Sprintf("DELETE FROM %s WHERE x = 1; INSERT INTO %[1]s(x) VALUES (1)", table))
				if want := slices.Contains(strings.Fields(tables), table); basis.Changed() != want {
					t.Errorf("%s: after a write to %s, Changed is %v", sql, table, !want)
				}
			}
		}
	})
}

// TestBasisIgnoresThePagesOfOtherOwners checks two layouts that keep the rows of an owner on few pages.
func TestBasisIgnoresThePagesOfOtherOwners(t *testing.T) {
	t.Parallel()
	for _, schema := range []string{
		"CREATE TABLE t(owner, id, title, PRIMARY KEY (owner, id)) WITHOUT ROWID",
		"CREATE TABLE t(owner, id INTEGER PRIMARY KEY, title); CREATE INDEX covering ON t(owner, id, title)",
	} {
		onDiskAndInMemory(t, func(t *testing.T, w *twin) {
			w.entry(1, schema+"; INSERT INTO t SELECT value % 200, value, hex(randomblob(20)) FROM generate_series(1, 2000)")
			const query = "SELECT id, title FROM t WHERE owner = "
			mine, theirs := w.observe(query+"10"), w.observe(query+"150")
			w.entry(2, "UPDATE t SET title = hex(randomblob(20)) WHERE owner = 10")
			if !mine.Changed() || theirs.Changed() || theirs.RestsOnKeys() {
				t.Errorf("%s: Changed is %v for the owner, and %v for another", schema, mine.Changed(), theirs.Changed())
			}
		})
	}
}

// TestBasisNoticesAnotherFullTextSegment adds a segment to a large index. The segment shares no page with the term that
// the query has read, so only the structure record, which the connection has in memory, reveals the change.
func TestBasisNoticesAnotherFullTextSegment(t *testing.T) {
	t.Parallel()
	w := openTwin(t, "", false)
	w.entry(1, `CREATE VIRTUAL TABLE words USING fts5(x); INSERT INTO words(words, rank) VALUES ('pgsz', 64);
		INSERT INTO words SELECT 'w' || value FROM generate_series(10000, 19999)`)
	const query = "SELECT rowid FROM words('w13000')"
	w.observe(query)
	basis := w.observe(query)
	w.entry(2, "INSERT INTO words VALUES ('w13000')")
	if !basis.Changed() {
		t.Error("the query has missed entry 2")
	}
}

// TestBasisOfAColumnAfterALongValue covers a query that reaches the last page of a row through the pointer map, without
// reading the pages before it. The writes of other tables must not change its basis, but a move of that page must.
func TestBasisOfAColumnAfterALongValue(t *testing.T) {
	t.Parallel()
	onDiskAndInMemory(t, func(t *testing.T, w *twin) {
		w.must(w.FollowFormat(record.Format))
		w.entry(1, `CREATE TABLE t(body, tail); CREATE TABLE other(x); INSERT INTO other VALUES (zeroblob(9000));
			INSERT INTO other SELECT zeroblob(1000000) FROM generate_series(1, 8);
			INSERT INTO t VALUES (zeroblob(400000), 'old')`)
		basis := w.observe("SELECT tail FROM t")
		w.entry(2, "INSERT INTO other VALUES (zeroblob(9000))")
		w.entry(3, "DELETE FROM other WHERE rowid = 10")
		if basis.Changed() {
			t.Error("another table has changed the basis")
		}
		w.vacuum()
		w.entry(4, "DELETE FROM other WHERE rowid = 1")
		basis = w.observe("SELECT tail FROM t")
		w.vacuum()
		w.entry(5, "UPDATE t SET tail = 'new'")
		if !basis.Changed() {
			t.Error("the query has missed entry 5")
		}
	})
}

func TestBasisNoticesCascadesFromShadowTables(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ module, shadow, child string }{
		{"fts5(id, a, b)", "v_content", "child"},
		{"fts5(id, a, b)", "v_docsize", "v_parent"},
		{"rtree(id, a, b)", "v_rowid", "child"},
	} {
		w := openTwin(t, "", false)
		w.entry(1, fmt.Sprintf(`CREATE VIRTUAL TABLE v USING %s; INSERT INTO v VALUES (1, 1, 1), (2, 2, 2);
			CREATE TABLE %[3]s(id REFERENCES %[2]s ON DELETE CASCADE); INSERT INTO %[3]s VALUES (2);
			CREATE TABLE further AS SELECT 1 AS x;
			CREATE TRIGGER g AFTER DELETE ON %[3]s BEGIN DELETE FROM further; END`, test.module, test.shadow, test.child))
		for i, want := range []bool{false, true, false} {
			child, further := w.observe("SELECT * FROM "+test.child), w.observe("SELECT * FROM further")
			w.entry(uint64(i+2), fmt.Sprint("DELETE FROM v WHERE id = ", i+1))
			if child.Changed() != want || further.Changed() != want {
				t.Errorf("%v: after deleting row %d, Changed is %v and %v", test, i+1, child.Changed(), further.Changed())
			}
		}
	}
}

func TestBasisHoldsOnlyForTheSameData(t *testing.T) {
	t.Parallel()
	w := openTwin(t, filepath.Join(t.TempDir(), "db"), false)
	w.entry(1, "CREATE TABLE t(x); CREATE TABLE u(x)")
	earlier, other := w.observe("SELECT * FROM t"), w.observe("SELECT * FROM u")
	w.entry(2, "INSERT INTO t VALUES (1)")
	r := w.begunReader()
	defer r.Close()
	same := w.observe("SELECT * FROM t")
	w.entry(3, "INSERT INTO t VALUES (2)")
	later := w.observe("SELECT * FROM t")
	got := []bool{earlier.HoldsFor(r), same.HoldsFor(r), later.HoldsFor(r), other.HoldsFor(r)}
	if want := []bool{false, true, false, true}; !slices.Equal(got, want) {
		t.Errorf("HoldsFor is %v, want %v", got, want)
	}
}

func TestBasisFollowsTheSchemaAndTheClock(t *testing.T) {
	t.Parallel()
	const query = "SELECT date(x) FROM v"
	w := openTwin(t, "", false)
	w.entry(1, "CREATE TABLE t(x); CREATE VIEW v AS SELECT 1 AS x")
	basis := w.observe(query)
	for i, step := range []struct {
		write string
		clock bool
	}{
		{"DROP VIEW v; CREATE VIEW v AS SELECT x FROM t", false},
		{"INSERT INTO t VALUES ('now')", true},
		{"DELETE FROM t", false},
	} {
		changed := make(chan struct{}, 1)
		stop := basis.Notify(changed)
		w.entry(uint64(i+2), step.write)
		if !basis.Changed() {
			t.Fatalf("%s was not noticed", step.write)
		}
		<-changed
		stop()
		if basis = w.observe(query); basis.Changed() || basis.ReadClock != step.clock {
			t.Errorf("after %s, Changed is %v and ReadClock is %v", step.write, basis.Changed(), basis.ReadClock)
		}
	}
}

// expiringContext ends after the given number of calls of Err.
type expiringContext struct {
	context.Context
	calls int
}

func (c *expiringContext) Err() error {
	if c.calls--; c.calls < 0 {
		return context.DeadlineExceeded
	}
	return nil
}

// TestInterruptedQueryHasNoResult interrupts queries at every possible point, as happens to a live query that exceeds
// its turn. A virtual table must turn the interrupt neither into fewer rows nor into a failure of the node.
func TestInterruptedQueryHasNoResult(t *testing.T) {
	t.Parallel()
	w := openTwin(t, "", false)
	w.entry(1, `CREATE VIRTUAL TABLE words USING fts5(x); CREATE VIRTUAL TABLE boxes USING rtree(id, a, b, +x);
		INSERT INTO words SELECT 'word ' || value FROM generate_series(1, 1000);
		INSERT INTO boxes SELECT value, value, value, value FROM generate_series(1, 1000)`)
	for _, sql := range []string{
		"SELECT highlight(words, 0, '', '') FROM words('word') ORDER BY rank LIMIT 1",
		"SELECT x FROM words WHERE x LIKE '%999'",
		"SELECT x FROM boxes WHERE x = 999",
		"SELECT 1 WHERE rtreecheck('boxes') = 'ok'",
		"SELECT 1 FROM pragma_integrity_check WHERE integrity_check = 'ok'",
	} {
		for calls, done := 0, false; !done; calls++ {
			r := w.begunReader()
			res, _, err := r.Observe(&expiringContext{t.Context(), calls}, &record.SQLStatement{SQL: []byte(sql)})
			r.Close()
			if done = !fault.Is(err, fault.SQLite) || calls == 1000; done && (err != nil || len(res.Rows) != 1) {
				t.Errorf("%s, interrupted after %d checks, has %d rows and the error %v", sql, calls, len(res.Rows), err)
			}
		}
	}
}
