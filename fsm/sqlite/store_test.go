package sqlite_test

import (
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

func TestExec(t *testing.T) {
	t.Parallel()
	for _, where := range []string{"file", "memory"} {
		t.Run(where, func(t *testing.T) {
			dir := ""
			if where == "file" {
				dir = t.TempDir()
			}
			r := newReplica(t, dir)
			r.must(sql("CREATE TABLE t(id INTEGER PRIMARY KEY, a, b)"))
			res := r.must(sql("INSERT INTO t(a, b) VALUES (?, ?), (?, ?)", 1, "x", 2.5, []byte{1}), sql("UPDATE t SET b = NULL"))
			if got := res[0].SQL[0]; got.RowsAffected != 2 || got.LastInsertID != 2 {
				t.Errorf("inserted: %+v", got)
			}
			if got := res[1].SQL[0]; got.RowsAffected != 2 || got.LastInsertID != 0 {
				t.Errorf("updated: %+v", got)
			}
			if got := r.rows("SELECT * FROM t"); got != "1|1|NULL\n2|2.5|NULL" {
				t.Errorf("got %s", got)
			}
			res = r.apply(sql("INSERT INTO t(id) VALUES (1)"))
			if f := res[0].Fault; f == nil || f.Message != "UNIQUE constraint failed: t.id" {
				t.Errorf("got %v", f)
			}
			if r.change.Offset != 4 || res[0].Offset != 4 {
				t.Errorf("offset %d, result's %d", r.change.Offset, res[0].Offset)
			}
		})
	}
}

func TestRestore(t *testing.T) {
	t.Parallel()
	for _, from := range []string{"file", "memory"} {
		for _, to := range []string{"file", "memory"} {
			t.Run(from+" to "+to, func(t *testing.T) {
				dirs := map[string]string{"file": t.TempDir(), "memory": ""}
				a := newReplica(t, dirs[from])
				a.must(sql("CREATE TABLE t(id INTEGER PRIMARY KEY, a)"))
				a.must(sql("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < 5000) INSERT INTO t(a) SELECT randomblob(100) FROM n"))
				s := a.snapshot()
				if to == "file" {
					dirs[to] = t.TempDir()
				}
				b := newReplica(t, dirs[to])
				b.restore(s)
				if a, b := a.digest(), b.digest(); a != b {
					t.Errorf("%s, restored %s", a, b)
				}
				for _, r := range []*replica{a, b} {
					r.must(sql("INSERT INTO t(a) VALUES (random()), (datetime())"))
				}
				if a, b := a.digest(), b.digest(); a != b {
					t.Errorf("%s, restored %s after one more entry", a, b)
				}
			})
		}
	}
}

// TestSavepoint checks that Undo reverts exactly the records since the savepoint, even if
// SQLite rolled back the transaction meanwhile.
func TestSavepoint(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	r.must(sql("CREATE TABLE t(a UNIQUE)"))
	insert := func(a int) []byte { return sql("INSERT INTO t VALUES (?)", a) }
	exec := func(rec []byte) record.Result {
		res, err := r.exec(rec)
		if err != nil {
			t.Fatal(err)
		}
		return res
	}
	lost := sql("INSERT OR ROLLBACK INTO t VALUES (100), (1)")
	for i, tc := range []struct {
		before, within, after [][]byte
		undo                  bool
		want                  string
	}{
		{[][]byte{insert(1)}, [][]byte{insert(2), insert(3)}, [][]byte{insert(4)}, true, "1,4"},
		{[][]byte{insert(5)}, [][]byte{insert(6)}, [][]byte{insert(7)}, false, "1,4,5,6,7"},
		{[][]byte{insert(8)}, [][]byte{insert(9), lost, insert(10)}, [][]byte{insert(11)}, true, "1,4,5,6,7,8,11"},
		{[][]byte{insert(12)}, [][]byte{insert(13), lost}, [][]byte{lost, insert(14)}, false, "1,4,5,6,7,8,11,12,13,14"},
		{nil, [][]byte{lost, sql("CREATE TABLE u(a)")}, [][]byte{lost}, true, "1,4,5,6,7,8,11,12,13,14"},
		{nil, nil, [][]byte{insert(15), sql("CREATE TABLE u(a, b)")}, true, "1,4,5,6,7,8,11,12,13,14,15"},
	} {
		r.index++
		r.change.Reset(startTime, r.offset)
		for range 2 { // the second savepoint is empty
			for _, rec := range tc.before {
				exec(rec)
			}
			tc.before = nil
			if err := r.Savepoint(); err != nil {
				t.Fatal(err)
			}
			for _, rec := range tc.within {
				exec(rec)
			}
			tc.within = nil
			if tc.undo {
				if err := r.Undo(); err != nil {
					t.Fatal(err)
				}
			}
		}
		for _, rec := range tc.after {
			exec(rec)
		}
		for _, step := range []func() error{r.Flush, func() error { return r.Commit(r.index) }, r.Next} {
			if err := step(); err != nil {
				t.Fatal(err)
			}
		}
		if got := r.rows("SELECT group_concat(a) FROM t"); got != tc.want {
			t.Errorf("case %d: got %s, want %s", i, got, tc.want)
		}
	}
	if got := r.rows("SELECT sql FROM sqlite_schema WHERE name = 'u'"); got != "CREATE TABLE u(a, b)" {
		t.Errorf("got %s", got)
	}
}

// TestInMemoryReplayLogIsPruned checks that an in-memory database does not retain results,
// which are only needed after a crash.
func TestInMemoryReplayLogIsPruned(t *testing.T) {
	t.Parallel()
	r := newReplica(t, "")
	r.must(sql("CREATE TABLE t(a)"))
	for range 30 {
		r.must(sql("INSERT INTO t VALUES (1) RETURNING zeroblob(100000)"))
	}
	size := 0
	for _, block := range r.snapshot().blocks {
		size += len(block)
	}
	if size > 1_000_000 {
		t.Errorf("the database has %d bytes", size)
	}
}
