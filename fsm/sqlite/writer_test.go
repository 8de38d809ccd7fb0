package sqlite

import (
	"path/filepath"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
	"github.com/kissvdb/kissvdb/fsm/sqlite/watch"
)

// testWriter returns a writer of an empty database, and a function that runs a statement that
// must succeed.
func testWriter(t *testing.T) (*writer, func(sql string)) {
	t.Helper()
	w, err := openWriter(dbfile.Location{Path: filepath.Join(t.TempDir(), "test.db")}, &dbfile.Usage{}, &watch.Journal{}, false, func(int, bool) {})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := w.close(); err != nil {
			t.Error(err)
		}
	})
	return w, func(sql string) {
		t.Helper()
		x := record.NewSQLExec(record.SQLStatement{SQL: []byte(sql)})
		if _, f, err := w.exec(operation{x: x, now: 1}); f != nil || err != nil {
			t.Fatalf("%s: %v, %v", sql, f, err)
		}
	}
}

func commit(t *testing.T, w *writer) {
	t.Helper()
	if err := w.commit(); err != nil {
		t.Fatal(err)
	}
	if err := w.next(); err != nil {
		t.Fatal(err)
	}
}

// TestRetainedMemory checks that memory retained from earlier statements does not decide
// whether a statement is refused.
func TestRetainedMemory(t *testing.T) {
	t.Parallel()
	w, exec := testWriter(t)
	exec("CREATE TABLE t(x)")
	commit(t, w)
	exec("INSERT INTO t VALUES ('first')")
	before := w.c
	w.c.host.SetHeapLimit(1 << 20) // Pretend that most of the memory is in use.
	exec("INSERT INTO t SELECT max(a, b) FROM (SELECT hex(zeroblob(900000)) AS a, hex(zeroblob(900001)) AS b)")
	if w.c == before {
		t.Error("the connection had memory enough")
	}
	if w.repeated != 0 {
		t.Errorf("%d steps count, which other nodes do not take", w.repeated)
	}
	row, err := w.c.queryRow("SELECT count(*), sum(length(x)) FROM t")
	if err != nil || row[0] != int64(2) || row[1] != int64(1800007) {
		t.Errorf("the table has %v, %v", row, err)
	}
}

// TestRepetitionWithRetainedMemory checks that an earlier record of an entry survives an INSERT OR
// ROLLBACK. The rollback forces that record to run again, which must work even if the connection has too
// little memory left for it.
func TestRepetitionWithRetainedMemory(t *testing.T) {
	t.Parallel()
	w, exec := testWriter(t)
	exec("CREATE TABLE t(x NOT NULL)")
	commit(t, w)
	exec("INSERT INTO t SELECT length(max(a, b)) FROM (SELECT hex(zeroblob(900000)) AS a, hex(zeroblob(900001)) AS b)")
	w.c.host.SetHeapLimit(1 << 20) // Pretend that most of the memory is in use.
	rollback := record.NewSQLExec(record.SQLStatement{SQL: []byte("INSERT OR ROLLBACK INTO t VALUES (NULL)")})
	if _, refusal, err := w.exec(operation{x: rollback}); refusal == nil || err != nil {
		t.Fatal(refusal, err)
	}
	if row, err := w.c.queryRow("SELECT sum(x) FROM t"); err != nil || row[0] != int64(1800002) {
		t.Errorf("the table has %v, %v", row, err)
	}
}

// TestGrowthWithFreePages checks that growth is measured exactly, and does not depend on the
// number or position of free pages.
func TestGrowthWithFreePages(t *testing.T) {
	t.Parallel()
	grown := func(before ...string) (pages []int64) {
		w, exec := testWriter(t)
		for _, sql := range before {
			exec(sql)
			commit(t, w)
		}
		for _, sql := range []string{
			"CREATE TABLE t(id INTEGER PRIMARY KEY, x)",
			"INSERT INTO t(x) SELECT hex(zeroblob(value * 10)) FROM generate_series(1, 500)",
			"CREATE INDEX by_x ON t(x)",
			"DELETE FROM t WHERE id % 3 = 1",
			"INSERT INTO t(x) SELECT x || x FROM t",
		} {
			exec(sql)
			pages = append(pages, w.growth.pages())
			all, err := w.c.queryRow("PRAGMA page_count")
			if err != nil {
				t.Fatal(err)
			}
			count := all[0].(int64)
			free, err := w.c.queryRow("PRAGMA freelist_count")
			if used := w.c.host.UsedPages(); err != nil || used != count-free[0].(int64) {
				t.Errorf("%d pages are used, not %d; %v", count-free[0].(int64), used, err)
			}
			commit(t, w)
		}
		return pages
	}
	few := grown()
	many := grown("CREATE TABLE old AS SELECT hex(zeroblob(3000)) FROM generate_series(1, 2000)", "DROP TABLE old")
	for i, pages := range few {
		if pages != many[i] {
			t.Fatalf("grown by %v pages without free ones, by %v with", few, many)
		}
	}
}

// TestGrowthRefused checks that excessive growth is refused, during a statement or at its end,
// and that earlier records of the entry are kept.
func TestGrowthRefused(t *testing.T) {
	t.Parallel()
	w, exec := testWriter(t)
	exec("CREATE TABLE t(x)")
	commit(t, w)
	for _, sql := range []string{
		"INSERT INTO t SELECT hex(zeroblob(10000)) FROM generate_series(1, 40)",
		"INSERT INTO t SELECT hex(zeroblob(1000)) FROM generate_series(1, 10000)",
	} {
		exec("INSERT INTO t VALUES ('first')")
		w.growth.usedAtStart -= maxGrowth/pageSize - 100 // Pretend that the entry has almost reached its growth limit.
		x := record.NewSQLExec(record.SQLStatement{SQL: []byte(sql)})
		if _, f, err := w.exec(operation{x: x, now: 1}); f == nil || f.Message != errGrowth.Message || err != nil {
			t.Errorf("%s: %v, %v", sql, f, err)
		}
		commit(t, w)
	}
	if row, err := w.c.queryRow("SELECT count(*) FROM t"); err != nil || row[0] != int64(2) {
		t.Errorf("the table has %v, %v", row, err)
	}
}
