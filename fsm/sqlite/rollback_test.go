package sqlite

import (
	"errors"
	"testing"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestRepeatDetectsAnotherResult plants a function that has another value in each call, and makes SQLite roll back
// a record that has called it.
func TestRepeatDetectsAnotherResult(t *testing.T) {
	t.Parallel()
	rollsBack := execStep("INSERT OR ROLLBACK INTO t VALUES(NULL)").Exec
	for _, sql := range []string{"INSERT INTO t VALUES(serial())", "INSERT INTO t VALUES(1) RETURNING serial()"} {
		w := openTwin(t, "", false)
		w.cfg.RehearsalTime = time.Hour
		plant := func() {
			calls := 0
			w.must(w.w.c.db.CreateFunction("serial", 0, sqlite3.INNOCUOUS, func(ctx sqlite3.Context, _ ...sqlite3.Value) {
				calls++
				ctx.ResultInt(calls)
			}))
		}
		w.begin(1)
		w.script(1, "CREATE TABLE t(x NOT NULL)")
		w.end(1)

		plant()
		h, err := w.Rehearse(2)
		w.must(err)
		first := h.Run(&Request{Records: [][]byte{execStep(sql).Exec}, Format: record.Format})
		second := h.Run(&Request{Records: [][]byte{rollsBack}, Format: record.Format})
		if first != record.VerdictKept || second != record.VerdictSlow {
			t.Errorf("%s: the verdicts are %v and %v, want the rollback to run in the background", sql, first, second)
		}
		w.must(h.End())

		plant()
		w.begin(2)
		w.script(2, sql)
		if _, err := w.runner.Exec(&w.change, 2, rollsBack); !errors.Is(err, errRepeatDiffers) {
			t.Errorf("%s: apply returns %v", sql, err)
		}
	}
}

// TestRepeatOfTransaction replaces the connection in transactions whose statements depend on more than the
// successful records before them.
func TestRepeatOfTransaction(t *testing.T) {
	t.Parallel()
	for name, statements := range map[string][]string{
		"statistics that a refusal has loaded": {
			"CREATE INDEX a ON t(x)", "CREATE INDEX b ON t(y)", "ANALYZE", "DELETE FROM sqlite_stat4",
			"UPDATE sqlite_stat1 SET stat = iif(idx = 'a', '1000 1', '1000 1000')",
			"INSERT INTO absent VALUES(1)", "EXPLAIN QUERY PLAN SELECT * FROM t WHERE x = 1 AND y = 1",
		},
		"truncation before a temporary table": {"DELETE FROM t", "CREATE TEMP TABLE u(x)", "INSERT INTO t VALUES(1, 1)"},
	} {
		t.Run(name, func(t *testing.T) {
			s, l := testLane(t, nil, append([]string{"CREATE TABLE t AS SELECT 1 x, 1 y"}, statements...)...)
			session := <-l.session
			err := session.w.reconnect()
			l.session <- session
			if err != nil {
				t.Fatal(err)
			}
			wantCommitted(t, s, 1)
		})
	}
}
