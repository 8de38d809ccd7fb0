package sqlite_test

import (
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// TestRefused checks that a refused record changes no data, and does not affect the other records of its
// entry.
func TestRefused(t *testing.T) {
	const txControl = `transactions are not controlled by statements: use /v1/sql/begin, or send the statements in one request, as "statements"`
	t.Parallel()
	r := newReplica(t, t.TempDir())
	r.must(rec(
		stmt("CREATE TABLE t(id INTEGER PRIMARY KEY, a UNIQUE, b CHECK (b > 0))"),
		stmt("CREATE TABLE child(t REFERENCES t, later REFERENCES t DEFERRABLE INITIALLY DEFERRED)"),
		stmt("CREATE TABLE strict(id INTEGER PRIMARY KEY, a UNIQUE ON CONFLICT ROLLBACK, b NOT NULL ON CONFLICT FAIL)"),
		stmt("CREATE VIRTUAL TABLE words USING fts5(text)"),
		stmt("INSERT INTO t VALUES (1, 1, 1), (2, 2, 2)"),
		stmt("INSERT INTO strict VALUES (1, 1, 1)"),
	))
	before := r.digest()
	for _, tc := range []struct{ sql, want string }{
		{"ATTACH 'x.db' AS x", "ATTACH and DETACH are not allowed: there is one database, the same on every node"},
		{"DETACH main", "ATTACH and DETACH are not allowed: there is one database, the same on every node"},
		{"VACUUM", "VACUUM is not allowed: each node looks after its own file"},
		{"VACUUM INTO 'x.db'", "VACUUM is not allowed: each node looks after its own file"},
		{"SELECT load_extension('x')", "no such function: load_extension"},
		{"BEGIN", txControl},
		{"COMMIT", txControl},
		{"END", txControl},
		{"ROLLBACK", txControl},
		{"SAVEPOINT x", txControl},
		{"RELEASE record", txControl},
		{"ROLLBACK TO mark", txControl},
		{"CREATE TEMP TABLE x(a)", "temporary objects are not allowed: no connection belongs to one client"},
		{"CREATE TABLE temp.x(a)", "temporary objects are not allowed: no connection belongs to one client"},
		{"CREATE TEMP VIEW x AS SELECT 1", "temporary objects are not allowed: no connection belongs to one client"},
		{"CREATE TEMP TRIGGER x AFTER INSERT ON t BEGIN SELECT 1; END", "temporary objects are not allowed: no connection belongs to one client"},
		{"PRAGMA user_version = 3", "PRAGMA user_version: only a PRAGMA that describes the data is allowed, and only in /v1/sql/query"},
		{"PRAGMA journal_mode = delete", "PRAGMA journal_mode: only a PRAGMA that describes the data is allowed, and only in /v1/sql/query"},
		{"PRAGMA foreign_keys = off", "PRAGMA foreign_keys: only a PRAGMA that describes the data is allowed, and only in /v1/sql/query"},
		{"PRAGMA writable_schema = on", "PRAGMA writable_schema: only a PRAGMA that describes the data is allowed, and only in /v1/sql/query"},
		{"PRAGMA wal_checkpoint", "PRAGMA wal_checkpoint: only a PRAGMA that describes the data is allowed, and only in /v1/sql/query"},
		{"PRAGMA optimize", "PRAGMA optimize: only a PRAGMA that describes the data is allowed, and only in /v1/sql/query"},
		{"SELECT * FROM pragma_database_list", "PRAGMA database_list: only a PRAGMA that describes the data is allowed, and only in /v1/sql/query"},
		{"SELECT * FROM _kissvdb", "the table _kissvdb belongs to the store"},
		{"INSERT INTO t(a) SELECT entry FROM _kissvdb", "the table _kissvdb belongs to the store"},
		{"DELETE FROM _KISSVDB", "the table _kissvdb belongs to the store"},
		{"DROP TABLE _kissvdb", "the table _kissvdb belongs to the store"},
		{"ALTER TABLE _kissvdb RENAME TO x", "the table _kissvdb belongs to the store"},
		{"ALTER TABLE t RENAME TO _kissvdb", "there is already another table or index with this name: _kissvdb"},
		{"CREATE INDEX x ON _kissvdb(chain)", "the table _kissvdb belongs to the store"},
		{"CREATE TRIGGER x AFTER INSERT ON _kissvdb BEGIN SELECT 1; END", "the table _kissvdb belongs to the store"},
		{"CREATE VIEW _kissvdb AS SELECT 1", "the table _kissvdb belongs to the store"},
		{"UPDATE sqlite_schema SET sql = 'x'", "table sqlite_schema may not be modified"},
		{"DELETE FROM words_data", "table words_data may not be modified"},
		{"SELECT 1; SELECT 2", "there is more behind the end of the statement"},
		{"SELECT 1; nonsense", "there is more behind the end of the statement"},
		{"", "there is no statement"},
		{"-- nothing", "there is no statement"},
		{"SELEC 1", `near "SELEC": syntax error`},
		{"INSERT INTO nowhere VALUES (1)", "no such table: nowhere"},
		{"INSERT INTO t(a) VALUES (?)", "the statement takes 1 parameters, 0 are given"},
		{"INSERT INTO t(a) VALUES (3), (4), (1)", "UNIQUE constraint failed: t.a"},
		{"INSERT OR FAIL INTO t(a) VALUES (3), (4), (1)", "UNIQUE constraint failed: t.a"},
		{"INSERT OR ROLLBACK INTO t(a) VALUES (3), (4), (1)", "UNIQUE constraint failed: t.a"},
		{"INSERT INTO strict(a, b) VALUES (3, 3), (1, 1)", "UNIQUE constraint failed: strict.a"},
		{"INSERT INTO strict(a, b) VALUES (3, 3), (4, NULL)", "NOT NULL constraint failed: strict.b"},
		{"INSERT INTO t(a, b) VALUES (3, 0)", "CHECK constraint failed: b > 0"},
		{"INSERT INTO child(t) VALUES (9)", "FOREIGN KEY constraint failed"},
		{"INSERT INTO child(later) VALUES (9)", "FOREIGN KEY constraint failed"},
		{"INSERT INTO t(a) VALUES (zeroblob(1000000000))", tooBig + ": a value or a row may have 8 MiB"},
		{"INSERT INTO t(a) VALUES (randomblob(1000000000))", tooBig + ": a value or a row may have 8 MiB"},
		{"SELECT abs(-9223372036854775808)", "integer overflow"},
		{"CREATE INDEX x ON t(random())", "non-deterministic functions prohibited in index expressions"},
	} {
		res := r.apply(sql("UPDATE t SET a = a + 1 WHERE id = 2"), sql(tc.sql), sql("UPDATE t SET a = a - 1 WHERE id = 2"))
		for _, i := range []int{0, 2} {
			if res[i].Fault != nil || res[i].SQL[0].RowsAffected != 1 {
				t.Fatalf("%q: neighboring record %d: %+v", tc.sql, i, res[i])
			}
		}
		f := res[1].Fault
		if f == nil || f.Code != fault.SQLite || f.Message != tc.want {
			t.Errorf("%q: got %v, want %s", tc.sql, f, tc.want)
		}
		if res[1].Offset != res[0].Offset || res[2].Offset != res[0].Offset+1 {
			t.Errorf("%q: offsets %d, %d, %d", tc.sql, res[0].Offset, res[1].Offset, res[2].Offset)
		}
		if after := r.digest(); after != before {
			t.Errorf("%q left something", tc.sql)
			before = after
		}
	}
}

// TestRecordIsAtomic checks that a failed statement rolls back its whole record, and that the error
// identifies that statement.
func TestRecordIsAtomic(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	r.must(sql("CREATE TABLE t(a UNIQUE)"))
	f := r.apply(rec(stmt("CREATE TABLE u(a)"), stmt("INSERT INTO t VALUES (1)"), stmt("INSERT INTO t VALUES (1)"), stmt("SELECT 1")))[0].Fault
	if f == nil || !f.HasOperation || f.Operation != 2 {
		t.Fatalf("got %+v", f)
	}
	if got := r.rows("SELECT (SELECT count(*) FROM t), (SELECT count(*) FROM sqlite_schema WHERE name = 'u')"); got != "0|0" {
		t.Errorf("left %s", got)
	}
}

// TestBudget checks the limits of steps, rows and bytes. The other records of the entry are
// not affected.
func TestBudget(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("takes as long as a statement may")
	}
	r := newReplica(t, t.TempDir())
	r.must(sql("CREATE TABLE t(a)"))
	const endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n) "
	for _, tc := range []struct {
		format    uint64
		sql, want string
	}{
		{record.Format, "INSERT INTO t " + spin, "the statement takes too long: more than 100 million steps"},
		{record.FormatLargeResults - 1, endless + "SELECT i FROM n", "more than 10000 rows are returned"},
		{record.FormatLargeResults - 1, endless + "SELECT zeroblob(1000000) FROM n", "more than 4 MiB are returned"},
		{record.Format, endless + "SELECT i FROM n", "more than 8 MiB are returned"},
		{record.Format, endless + "SELECT zeroblob(1000000) FROM n", "more than 8 MiB are returned"},
	} {
		r.format = tc.format
		res := r.apply(sql("INSERT INTO t VALUES (1)"), sql(tc.sql), sql("INSERT INTO t VALUES (2)"))
		if f := res[1].Fault; f == nil || f.Message != tc.want || res[0].Fault != nil || res[2].Fault != nil {
			t.Errorf("%s: %+v", tc.sql, res)
		}
	}
	if got := r.rows("SELECT count(*), sum(a) FROM t"); got != "10|15" {
		t.Errorf("got %s", got)
	}
}

// TestOutOfMemory checks that exhausting the engine's memory is a refusal that keeps the
// earlier records of the entry.
func TestOutOfMemory(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	r.must(sql("CREATE TABLE t(a)"), sql("CREATE TABLE large AS SELECT hex(zeroblob(950000)) AS x"))
	// concat_ws allocates space for all separators but writes none between NULLs, so each
	// call holds 38 MB of the engine's memory without touching it.
	allocate := func(calls int) []byte {
		call := "concat_ws(x" + strings.Repeat(", NULL", 21) + "), "
		return sql("INSERT INTO t SELECT 0 FROM large WHERE max(" + strings.Repeat(call, calls) + "0) = 0")
	}
	r.must(allocate(25))
	res := r.apply(sql("INSERT INTO t VALUES (1)"), allocate(31), sql("INSERT INTO t VALUES (2)"))
	if res[0].Fault != nil || res[1].Fault == nil || res[2].Fault != nil {
		t.Fatalf("got %+v", res)
	}
	if got := res[1].Fault.Message; !strings.Contains(got, "too much memory") {
		t.Error(got)
	}
	if got := r.rows("SELECT count(*), sum(a) FROM t"); got != "2|3" {
		t.Errorf("got %s", got)
	}
}

// TestRepeatedWorkIsLimited checks that rollbacks cannot make an entry repeat expensive
// records indefinitely.
func TestRepeatedWorkIsLimited(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	// Use an old record format. Later formats do not need this limit, because the leader measures the work
	// of an entry in advance.
	r.format = record.FormatScheduled - 1
	r.must(sql("CREATE TABLE t(a UNIQUE)"), sql("INSERT INTO t VALUES (0)"))
	records := [][]byte{sql("INSERT INTO t SELECT sum(value) FROM generate_series(1, 1000000)")} // 5 million steps
	for range 50 {
		records = append(records, sql("INSERT OR ROLLBACK INTO t VALUES (0)"))
	}
	again := 0
	for _, res := range r.apply(append(records, sql("INSERT INTO t VALUES (1)"))...)[1:] {
		if res.Fault == nil {
			t.Fatal("it was not refused")
		}
		if fault.Is(res.Fault, fault.SQLite) {
			again++
		} else if !fault.Is(res.Fault, fault.Overloaded) {
			t.Fatal(res.Fault)
		}
	}
	if again == 0 || again > 10 {
		t.Errorf("the entry was repeated %d times", again)
	}
	r.must(sql("INSERT INTO t VALUES (1)"))
	if got := r.rows("SELECT count(*), max(a) FROM t"); got != "3|500000500000" {
		t.Errorf("got %s", got)
	}
}
