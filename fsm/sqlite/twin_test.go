package sqlite

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// twinSchema creates the tables on which the random statements in twinStatements operate.
var twinSchema = []string{
	"CREATE TABLE a(id INTEGER PRIMARY KEY, x UNIQUE, y)",
	"CREATE TABLE b(x PRIMARY KEY, y REFERENCES a ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED) WITHOUT ROWID",
	`CREATE TABLE ""(x, y)`,
	"CREATE VIRTUAL TABLE f USING fts5(x, y)",
	"CREATE VIRTUAL TABLE r USING rtree(id, x, y)",
}

// twinStatements holds templates in which $T and $U stand for tables, and $N for a number. Writes are
// listed several times, so that they are picked more often.
var twinStatements = strings.Split(strings.Repeat(`INSERT INTO $T(x, y) VALUES($N, $N)
INSERT INTO $T(x, y) VALUES(?, 9) RETURNING *
INSERT INTO $T(x, y) SELECT value * $N, value * $N FROM generate_series(1, 300)
REPLACE INTO $T(x, y) SELECT x, y FROM $U WHERE x > ? LIMIT 50
INSERT OR ROLLBACK INTO $T(x, y) VALUES($N, random())
INSERT INTO a(y) SELECT hex(zeroblob(value * 900)) FROM generate_series(1, $N)
UPDATE $T SET y = (SELECT count(*) FROM $U) WHERE x = ?
UPDATE OR FAIL $T SET x = x + 1 WHERE y <> 'a'
DELETE FROM $T WHERE x % 7 = $N
`, 2)+`DELETE FROM $T
UPDATE $T SET y = y || (SELECT max(y) FROM a) WHERE x IN (SELECT value FROM generate_series(1, 500))
SELECT count(*), max(length(y)) FROM $T JOIN (SELECT x FROM $U LIMIT 20) USING (x)
SELECT count(*), last_insert_rowid(), changes(), total_changes() FROM sqlite_schema
SELECT rowid FROM f WHERE f MATCH '$N*' LIMIT 3
SELECT length(hex(zeroblob(900000)))
EXPLAIN INSERT INTO $T(x) VALUES(1)
EXPLAIN QUERY PLAN SELECT * FROM $T WHERE x = 1
INSERT INTO f(f) VALUES('rebuild')
INSERT INTO f(f) VALUES('optimize')
INSERT INTO f(f, rank) VALUES('pgsz', 6$N)
INSERT INTO f(f, rank) VALUES('secure-delete', $N % 2)
INSERT INTO f(f, rowid, x) VALUES('delete', $N, 'never')
DROP TABLE $T
CREATE TABLE $T(x PRIMARY KEY, y) WITHOUT ROWID
CREATE TABLE $T(y, x PRIMARY KEY ON CONFLICT ROLLBACK REFERENCES $U ON UPDATE SET NULL)
CREATE TABLE $T(x REFERENCES _kissvdb DEFERRABLE INITIALLY DEFERRED, y)
CREATE TABLE $T(x REFERENCES f_data ON DELETE CASCADE, y REFERENCES r_node(data))
CREATE TABLE $T AS SELECT x, y FROM $U
CREATE VIRTUAL TABLE $T USING fts5(x, y, content=$U)
CREATE VIRTUAL TABLE $T USING fts5(x, y, content='', contentless_delete=1)
CREATE VIRTUAL TABLE $T USING rtree(id, x, y)
CREATE TRIGGER t$N AFTER INSERT ON $T BEGIN INSERT INTO $U(x, y) VALUES(new.x, 9); END
CREATE TRIGGER t$N AFTER DELETE ON $T BEGIN DELETE FROM $U; END
DROP TRIGGER t$N
CREATE INDEX i$N ON $T(y, x)
ALTER TABLE $T RENAME TO $U
ALTER TABLE $T ADD COLUMN c$N AS (json(x))
ALTER TABLE $T ADD COLUMN c$N DEFAULT 1 CHECK (c$N > 0)
ANALYZE
PRAGMA foreign_keys=OFF
PRAGMA foreign_keys=ON
PRAGMA defer_foreign_keys=ON`, "\n")

var twinTables = []string{"a", "b", `""`, "f", "r", "A", "c", `"d_data"`, "d"}

func randomRecord(rng *rand.Rand) *record.SQLExec {
	table := func() string { return twinTables[rng.IntN(len(twinTables))] }
	x := record.NewSQLScript()
	for range 1 + rng.IntN(3)*rng.IntN(2) {
		sql := strings.NewReplacer(
			"$T", table(), "$U", table(), "$N", fmt.Sprint(1+rng.IntN(4)),
		).Replace(twinStatements[rng.IntN(len(twinStatements))])
		s := record.SQLStatement{SQL: []byte(sql)}
		if strings.Contains(sql, "?") {
			s.Params = record.NewSQLParams(record.SQLValue{Type: record.SQLInteger, Int: rng.Int64N(50)})
		}
		x.Add(s)
	}
	if syntax.Plan(x, true) != nil {
		return randomRecord(rng)
	}
	return x
}

// twin is one of two stores that a test feeds the same entries. It keeps a transcript of its results in the
// current entry, for comparison with the other store.
type twin struct {
	*Store
	runner   Runner
	t        *testing.T
	forgets  bool // true if the caches are cleared before each record
	change   record.Change
	answered strings.Builder
	refusals []string // the messages of the refused records
}

func openTwin(t *testing.T, path string, forgets bool) *twin {
	s, err := Open(Config{Path: path, Open: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return &twin{Store: s, t: t, forgets: forgets}
}

func (w *twin) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatalf("%v, after\n%s", err, &w.answered)
	}
}

// exec runs a record and adds the result to the transcript. The cost of the record is left out. It may depend on
// the caches, because only one node measures it.
func (w *twin) exec(index uint64, x *record.SQLExec, quick bool) {
	if w.forgets {
		w.w.c.statements.clear()
		w.w.log.invalidate()
	}
	for _, s := range x.All {
		fmt.Fprintf(&w.answered, "%s; ", s.SQL)
	}
	if quick {
		w.runner.quota = &quota{}
		defer func() { w.runner.quota = nil }()
	}
	res, err := w.runner.Exec(&w.change, index, record.Encode(x))
	w.must(err)
	if res.Fault != nil {
		w.refusals = append(w.refusals, res.Fault.Message)
	}
	fmt.Fprintf(&w.answered, " %v %x\n", res.Fault, record.Chain(0, res.Append(nil)))
	_, err = record.DecodeResult(res.Append(nil))
	w.must(err)
}

// script runs the statements in sql as one record.
func (w *twin) script(index uint64, sql string) {
	statements, err := syntax.Split(sql)
	w.must(err)
	x := record.NewSQLScript(statements...)
	w.must(syntax.Plan(x, true))
	w.exec(index, x, false)
}

// entry applies an entry that consists of one script.
func (w *twin) entry(index uint64, sql string) {
	w.begin(index)
	w.script(index, sql)
	w.end(index)
}

// compareTwins runs a history on a store that keeps its connection and on a store that does not. Both must have the
// same results and data. Equal refusals prove little, so the caller states how many records are refused.
func compareTwins(t *testing.T, refusals int, history func(*twin)) {
	t.Helper()
	steady, forgetful := openTwin(t, filepath.Join(t.TempDir(), "test.db"), false), openTwin(t, "", true)
	for _, w := range []*twin{steady, forgetful} {
		history(w)
		w.digest()
	}
	if want, got := steady.answered.String(), forgetful.answered.String(); got != want {
		t.Errorf("with caches:\n%s\nwithout:\n%s", want, got)
	}
	if len(steady.refusals) != refusals {
		t.Errorf("the refusals are %q, want %d", steady.refusals, refusals)
	}
}

// query runs a query on the writing connection, as the leader does within a client's transaction. The twin that
// clears its caches stands for a follower, and skips the query.
func (w *twin) query(sql string) error {
	if w.forgets {
		return nil
	}
	s := session{w: w.w}
	_, err := s.query(w.t.Context(), w.Queries, &Query{SQLStatement: record.SQLStatement{SQL: []byte(sql)}}, w.must)
	return err
}

func (w *twin) begin(index uint64) {
	w.runner = w.Runner()
	w.change.Reset(int64(index), w.change.Offset)
	w.change.Format = record.FormatVersioned
	if w.forgets {
		w.must(w.w.reconnect())
	}
}

// end commits an entry, and notes its events.
func (w *twin) end(index uint64) {
	w.must(w.Flush())
	w.must(w.Commit(index))
	w.must(w.Next())
	for _, e := range w.change.Events {
		_, err := record.DecodeEvent(e.Append(nil))
		w.must(err)
		fmt.Fprintf(&w.answered, "event %x\n", record.Chain(0, e.Append(nil)))
	}
}

// apply applies a random entry, and returns a transcript of its results and events. Some transcripts also
// include a digest of the database.
func (w *twin) apply(index uint64, rng *rand.Rand) string {
	w.answered.Reset()
	w.begin(index)
	for i := 0; index == 1 && i < len(twinSchema); i++ {
		w.exec(index, record.NewSQLExec(record.SQLStatement{SQL: []byte(twinSchema[i])}), false)
	}
	if index == 1 && len(w.refusals) > 0 {
		w.t.Fatalf("the schema is refused: %q", w.refusals)
	}
	for range 1 + rng.IntN(6) {
		undone := rng.IntN(8) == 0
		if undone {
			w.must(w.runner.Savepoint())
		}
		w.exec(index, randomRecord(rng), rng.IntN(2) == 0)
		if undone {
			w.answered.WriteString("undo\n")
			w.must(w.runner.Undo())
		}
		_ = w.query("SELECT * FROM " + twinTables[index%uint64(len(twinTables))] + " LIMIT 2") // The table may not exist.
	}
	w.end(index)
	if index%10 == 0 {
		w.digest()
	}
	return w.answered.String()
}

func (w *twin) digest() {
	z, err := w.Freeze(false)
	w.must(err)
	w.must(z.Digest(w.t.Context(), record.ChecksumStoredColumns, func(b []byte) error {
		fmt.Fprintf(&w.answered, "%.12q %x\n", b, record.Chain(0, b))
		return nil
	}))
	w.must(z.Release())
}

var twinSeeds = flag.Uint64("twin-seeds", 0, "number of additional histories in TestTwinWithoutCaches")

// TestTwinWithoutCaches applies random entries to two stores. The second store gets a new connection for
// each entry, and clears its caches before each record. It is also in memory, where the replay log is
// pruned, so its page numbers differ. No entry may fail, or give different results on the two stores.
//
// The test is not a fuzz target, because a history can take longer than the ten seconds that Go allows an input.
func TestTwinWithoutCaches(t *testing.T) {
	t.Parallel()
	seeds := []uint64{0, 3, 7, 62, 168}
	for seed := range *twinSeeds {
		seeds = append(seeds, 200+seed)
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			steady, forgetful := openTwin(t, filepath.Join(t.TempDir(), "test.db"), false), openTwin(t, "", true)
			for index := uint64(1); index <= 60; index++ {
				want := steady.apply(index, rand.New(rand.NewPCG(seed, index)))
				if got := forgetful.apply(index, rand.New(rand.NewPCG(seed, index))); got != want {
					t.Fatalf("entry %d with caches:\n%s\nwithout:\n%s", index, want, got)
				}
			}
		})
	}
}

// TestTwinAfterRestart checks that records have the same results on a new connection as on the connection
// that has run the earlier records.
func TestTwinAfterRestart(t *testing.T) {
	t.Parallel()
	const (
		refused = " -- refused" // marks the scripts that must be refused; all other scripts must succeed
		fails   = "; SELECT abs(-9223372036854775808)" + refused
	)
	// These foreign keys make the internal statements of a virtual table fail to compile.
	const (
		textChild  = "CREATE TABLE d(x REFERENCES f_data ON DELETE CASCADE, y REFERENCES absent)"
		boxChild   = "CREATE TABLE d(x REFERENCES r_node ON DELETE CASCADE, y REFERENCES absent)"
		boxes      = "CREATE VIRTUAL TABLE r USING rtree(id, x, y); CREATE TABLE n(x)"
		countBoxes = "INSERT INTO n SELECT count(*) FROM r"
		external   = "CREATE TABLE c(x); INSERT INTO c VALUES('a'); CREATE VIRTUAL TABLE g USING fts5(x, content=c)"
		selfView   = "CREATE VIEW c AS SELECT rowid, 'a' AS x FROM g('a')"
		rebuild    = "INSERT INTO g(g) VALUES('rebuild')"
	)
	for _, history := range [][]string{
		{"DELETE FROM f_data" + refused},
		{"INSERT INTO f(f, rank) VALUES('pgsz', 64)", "INSERT INTO f(f) VALUES('rebuild')"},
		{"INSERT INTO f(f, rank) VALUES('secure-delete', 1)" + fails, "DELETE FROM f WHERE rowid = 1"},
		{"INSERT INTO f(f, rank) VALUES('rank', 'bm25(9)')" + fails, "SELECT rank FROM f('a')"},
		{"INSERT INTO f(f, rank) VALUES('insttoken', 1)" + fails, "SELECT rowid FROM f('a*')"},
		{"EXPLAIN INSERT INTO f VALUES('a')"},
		{"CREATE VIRTUAL TABLE g USING fts5(x, content='', contentless_delete=1)", "INSERT INTO g VALUES(NULL)", "INSERT INTO g VALUES('a')"},
		{"CREATE VIRTUAL TABLE G USING fts5(x, content='', CONTENTL=1); INSERT INTO g VALUES('')", "INSERT INTO g VALUES('a')", "SELECT rowid FROM g('a')"},
		{"CREATE VIRTUAL TABLE g USING fts5(x, content='', contentless_delete=1)", "INSERT INTO g VALUES(NULL)" + fails, "INSERT INTO g VALUES('a')"},
		{"CREATE VIRTUAL TABLE g USING fts5(x, content='', contentless_delete=1); CREATE TABLE h(x); CREATE TRIGGER t AFTER INSERT ON h BEGIN INSERT INTO g VALUES(NULL); END",
			"INSERT INTO h VALUES(1)", "INSERT INTO g VALUES('a')"},
		{textChild, "PRAGMA foreign_keys=OFF; INSERT INTO f VALUES('a')", "INSERT INTO f VALUES('a')" + refused},
		{"INSERT INTO f VALUES('a')", textChild + "; INSERT INTO f VALUES('a')" + refused},
		{boxes, boxChild, "PRAGMA foreign_keys=OFF; " + countBoxes + "; PRAGMA foreign_keys=ON; " + countBoxes, countBoxes},
		{boxes, boxChild, "PRAGMA foreign_keys=OFF; " + countBoxes, countBoxes},
		{boxes + "; INSERT INTO r VALUES(1, 2, 2), (2, 1, 1); INSERT INTO n SELECT value FROM generate_series(1, 2000)", countBoxes,
			"ANALYZE; CREATE TABLE pairs AS SELECT id FROM r, n WHERE n.rowid = r.x AND r.id = 3 - n.x; EXPLAIN QUERY PLAN SELECT * FROM r"},
		{boxes, "CREATE TABLE d(x REFERENCES r_node ON DELETE CASCADE); INSERT INTO d VALUES(1)", countBoxes, "INSERT INTO r VALUES(1, 1, 1)"},
		{boxes, countBoxes, "CREATE TABLE d(x REFERENCES r_node ON DELETE CASCADE, y REFERENCES _kissvdb); " + countBoxes},
		{boxes, countBoxes, boxChild + "; " + countBoxes},
		{boxes, countBoxes, "CREATE TABLE t AS SELECT m.name FROM r RIGHT JOIN sqlite_master m"},
		{external, rebuild, "DROP TABLE c; " + rebuild + refused},
		{"SELECT * FROM f", "CREATE TABLE t AS SELECT m.name FROM f, sqlite_master m"},
		{external, rebuild, "SELECT x FROM g('a')", "DROP TABLE c; " + selfView + "; DELETE FROM g WHERE g MATCH 'a'" + refused},
		{external, rebuild, "DROP TABLE c; CREATE VIEW c AS SELECT rowid, x FROM h; CREATE VIEW w AS SELECT rowid, 'a' AS x FROM g('a'); " +
			"CREATE VIRTUAL TABLE h USING fts5(x, content=w)", "SELECT x FROM h", "SELECT x FROM g" + refused},
		{external, rebuild + fails, "DROP TABLE c; " + rebuild + refused},
		{external, rebuild, "DROP TABLE c; INSERT INTO g(g, rank) VALUES('integrity-check', 1)" + refused},
		{external, rebuild, "SELECT highlight(g, 0, '', '') FROM g('a')", "DROP TABLE c; SELECT highlight(g, 0, '', '') FROM g('a')" + refused},
		{external, rebuild, "UPDATE g SET x = 'a'", "DROP TABLE c; REPLACE INTO g(rowid, x) VALUES(1, 'b')"},
		{external + "; " + rebuild,
			"SELECT x FROM g('a'); SELECT x FROM g", "DROP TABLE c; SELECT x FROM g('a')" + refused, "SELECT x FROM g", "DROP TABLE c; SELECT x FROM g" + refused,
			"DELETE FROM g WHERE rowid = 1", "DROP TABLE c; DELETE FROM g WHERE rowid = 1" + refused},
	} {
		history = append([]string{"CREATE VIRTUAL TABLE f USING fts5(x); INSERT INTO f VALUES('a'), ('b'), ('c')"}, history...)
		compareTwins(t, strings.Count(strings.Join(history, ""), refused), func(w *twin) {
			for i, script := range history {
				before := len(w.refusals)
				w.entry(uint64(i+1), script)
				if got := w.refusals[before:]; len(got) != strings.Count(script, refused) {
					t.Errorf("the refusals of script %d of %q are %q", i, history[1:], got)
				}
			}
		})
	}
}

// TestTwinAfterOtherRules checks that a record does not depend on the statements that a virtual table has compiled
// for a query, or for a record of an earlier format.
func TestTwinAfterOtherRules(t *testing.T) {
	t.Parallel()
	const (
		boxes = "CREATE VIRTUAL TABLE r USING rtree(id, x, y); INSERT INTO r VALUES(1, 2, 2), (2, 1, 1); "
		// The content of g depends on the order of a join.
		join = boxes + `CREATE TABLE n(x); INSERT INTO n SELECT value FROM generate_series(1, 2000);
			CREATE VIEW v AS SELECT 1 AS k, group_concat(id) AS a FROM r, n WHERE n.rowid = r.x AND r.id = 3 - n.x;
			CREATE VIRTUAL TABLE g USING fts5(a, content=v, content_rowid=k); ANALYZE`
		cascade = boxes + `CREATE TABLE l(x); INSERT INTO l VALUES(1);
			CREATE TABLE d(id REFERENCES r_rowid ON DELETE CASCADE); INSERT INTO d VALUES(1);
			CREATE TRIGGER td AFTER DELETE ON d BEGIN DELETE FROM l; END;
			CREATE TRIGGER tl AFTER UPDATE ON l BEGIN DELETE FROM r WHERE id = 1; END`
		read  = "SELECT * FROM g"
		store = "INSERT INTO o " + read
	)
	for name, c := range map[string]struct{ schema, oldRecord, query, write string }{
		"statistics":         {schema: join, query: read, write: store},
		"earlier format":     {schema: join, oldRecord: store, write: store},
		"page numbers":       {schema: "CREATE VIRTUAL TABLE g USING fts5(rootpage, content=sqlite_master)", query: read, write: store},
		"row changes":        {schema: cascade, query: "SELECT * FROM r", write: "UPDATE l SET x = 2"},
		"temporary database": {query: "SELECT * FROM temp.sqlite_schema", write: "EXPLAIN DROP TABLE IF EXISTS z"},
		"rtree name":         {schema: "CREATE VIRTUAL TABLE pragma USING rtree(id, x, y)", query: "SELECT * FROM pragma", write: "INSERT INTO pragma VALUES(1, 1, 1)"},
		"fts5 name":          {schema: "CREATE VIRTUAL TABLE pragma USING fts5(x)", query: "SELECT * FROM pragma", write: "INSERT INTO pragma VALUES('a')"},
	} {
		t.Run(name, func(t *testing.T) {
			compareTwins(t, 0, func(w *twin) {
				w.entry(1, "CREATE TABLE o(x); "+c.schema)

				w.begin(2)
				if c.oldRecord != "" {
					w.change.Format = record.FormatFirstUse - 1
					w.script(2, c.oldRecord)
				}
				w.end(2)

				w.begin(3)
				w.script(3, "INSERT INTO o VALUES(0)")
				if c.query != "" {
					w.must(w.query(c.query))
				}
				w.script(3, c.write)
				w.end(3)
			})
		})
	}
}
