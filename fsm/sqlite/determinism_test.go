package sqlite_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// history returns a log that uses everything that could differ between nodes.
func history() [][][]byte {
	one := func(text string, params ...any) [][]byte { return [][]byte{sql(text, params...)} }
	log := [][][]byte{
		one("CREATE TABLE t(id INTEGER PRIMARY KEY, a DEFAULT (random()), b DEFAULT (hex(randomblob(4))), at DEFAULT CURRENT_TIMESTAMP, day AS (date(at)) STORED, c DEFAULT (changes()), d DEFAULT (last_insert_rowid()))"),
		one("CREATE TABLE audit(what, at DEFAULT (julianday()), n DEFAULT (total_changes()))"),
		one("CREATE TRIGGER t1 AFTER INSERT ON t BEGIN INSERT INTO audit(what) VALUES (new.id || ' ' || time('now', 'localtime')); END"),
		one("CREATE TRIGGER t2 AFTER INSERT ON t BEGIN INSERT INTO audit(what) VALUES (random()); END"),
		one("INSERT INTO t(id) VALUES (1), (2)"),
		{sql("INSERT INTO t DEFAULT VALUES"), sql("INSERT INTO t DEFAULT VALUES RETURNING *"), sql("INSERT INTO t(id) VALUES (1)"), sql("UPDATE t SET c = strftime('%s','now') WHERE id = 1 RETURNING c")},
		one("INSERT INTO t(id) VALUES (9223372036854775807)"),
		{sql("INSERT INTO t DEFAULT VALUES"), sql("INSERT INTO t DEFAULT VALUES")}, // with random row ids
		one("CREATE VIRTUAL TABLE words USING fts5(text, tokenize = 'porter')"),
		{sql("INSERT INTO words SELECT 'running ' || b FROM t"), sql("INSERT INTO words(words) VALUES ('optimize')"), sql("INSERT INTO words(words, rowid, text) VALUES ('delete', 1, 'never there')")},
		one("SELECT rowid, text FROM words WHERE words MATCH 'run' ORDER BY rank LIMIT 2"),
		one("CREATE VIRTUAL TABLE boxes USING rtree(id, x0, x1)"),
		one("INSERT INTO boxes SELECT id, abs(a % 100), abs(a % 100) + 1 FROM t WHERE id < 100"),
		one("CREATE TABLE parent(id INTEGER PRIMARY KEY)"),
		one("CREATE TABLE son(p REFERENCES parent ON DELETE CASCADE, n)"),
		one("CREATE TABLE daughter(p REFERENCES parent ON DELETE CASCADE, n)"),
		one("CREATE TRIGGER s AFTER DELETE ON son BEGIN INSERT INTO audit(what) VALUES ('son'); END"),
		one("CREATE TRIGGER d AFTER DELETE ON daughter BEGIN INSERT INTO audit(what) VALUES ('daughter'); END"),
		one("INSERT INTO parent VALUES (1), (2)"),
		{sql("INSERT INTO son VALUES (1, 1), (2, 2)"), sql("INSERT INTO daughter VALUES (1, 1), (2, 2)")},
		one("DELETE FROM parent WHERE id = 1"),
		one("ALTER TABLE son ADD COLUMN m DEFAULT 7"),
		one("ALTER TABLE daughter RENAME TO girl"),
		one("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < 400) INSERT INTO son(p, n) SELECT 2, i % 7 FROM n"),
		one("CREATE INDEX by_n ON son(n)"),
		one("CREATE INDEX by_p ON son(p, m)"),
		one("ANALYZE"),
		one("CREATE TABLE copied AS SELECT son.n, girl.n AS g FROM son JOIN girl USING (p) WHERE son.n > 2"),
		{sql("ANALYZE"), sql("INSERT INTO nowhere VALUES (1)"), sql("UPDATE sqlite_stat1 SET stat = '1000000 1' WHERE idx = 'by_p'")},
		one("INSERT INTO copied SELECT son.n, random() FROM son JOIN girl USING (p) WHERE son.n > 2 AND m = 7"),
		one("DELETE FROM parent"),
		one("DROP TABLE girl"),
		one("SELECT sum(n), avg(n), group_concat(n) FROM son"),
	}
	for range 8 {
		log = append(log, one("INSERT INTO t(a) SELECT random() FROM son LIMIT 3"))
	}
	return log
}

// TestDeterminism checks that stores which apply the same log with different restarts and
// restores return the same results and are equal after every entry.
func TestDeterminism(t *testing.T) {
	local := time.Local
	defer func() { time.Local = local }()
	log := history()
	steady := newReplica(t, t.TempDir())
	memory := newReplica(t, "")
	restarted := newReplica(t, t.TempDir())
	restored := newReplica(t, t.TempDir())
	for i, records := range log {
		want := steady.apply(records...)
		sum := steady.digest()
		for _, other := range []struct {
			name string
			*replica
			before func(*replica)
		}{
			{"in memory", memory, func(*replica) {}},
			{"restarted", restarted, func(r *replica) {
				s := r.snapshot()
				r.close()
				time.Local = time.FixedZone("somewhere", i*3600)
				r.open()
				if local := r.restore(s); !local && i > 0 {
					t.Errorf("entry %d: a restart does not use its own file", i)
				}
			}},
			{"restored", restored, func(r *replica) {
				s := r.snapshot()
				r.close()
				r.path = filepath.Join(t.TempDir(), "restored.db")
				r.open()
				r.restore(s)
			}},
		} {
			other.before(other.replica)
			if got := other.apply(records...); !bytes.Equal(encode(got), encode(want)) {
				t.Fatalf("entry %d, %q, %s: got\n%+v, want\n%+v", i, records, other.name, got, want)
			}
			if got := other.digest(); got != sum {
				t.Fatalf("entry %d, %q, %s: another state", i, records, other.name)
			}
		}
	}
	for i, res := range steady.apply(sql("SELECT count(*) FROM audit"), sql("SELECT * FROM t WHERE id > 4 AND id < 9223372036854775807 ORDER BY rowid LIMIT 1")) {
		if res.Fault != nil || len(res.SQL[0].Rows) != 1 {
			t.Errorf("%d: %+v", i, res)
		}
	}
}

// copyDir copies the files of an open store to a new directory. The copy resembles the files that a crash
// would leave.
func copyDir(t *testing.T, from string) string {
	t.Helper()
	to := t.TempDir()
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
	return to
}
