package sqlite

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// plantSerial adds the SQL function serial, which has another value in each call.
func plantSerial(t *testing.T, c *conn) {
	calls := 0
	err := c.db.CreateFunction("serial", 0, sqlite3.INNOCUOUS, func(ctx sqlite3.Context, _ ...sqlite3.Value) {
		calls++
		ctx.ResultInt(calls)
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestRepeatDetectsAnotherResult makes SQLite roll back a record that has called serial.
func TestRepeatDetectsAnotherResult(t *testing.T) {
	t.Parallel()
	rollsBack := execStep("INSERT OR ROLLBACK INTO t VALUES(NULL)").Exec
	for _, sql := range []string{"INSERT INTO t VALUES(serial())", "INSERT INTO t VALUES(1) RETURNING serial()"} {
		w := openTwin(t, "", false)
		w.cfg.RehearsalTime = time.Hour
		w.begin(1)
		w.script(1, "CREATE TABLE t(x NOT NULL)")
		w.end(1)

		plantSerial(t, w.w.c)
		h, err := w.Rehearse(2)
		w.must(err)
		first := h.Run(&Request{Records: [][]byte{execStep(sql).Exec}, Format: record.Format})
		second := h.Run(&Request{Records: [][]byte{rollsBack}, Format: record.Format})
		if first != record.VerdictKept || second != record.VerdictSlow {
			t.Errorf("%s: the verdicts are %v and %v, want the rollback to run in the background", sql, first, second)
		}
		w.must(h.End())

		plantSerial(t, w.w.c)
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

// TestUnrepeatableTransactionEnds plants a difference in a transaction whose next statement breaks the connection.
// That must end the transaction, but not stop the node.
func TestUnrepeatableTransactionEnds(t *testing.T) {
	t.Parallel()
	s, l := testLane(t, nil, "CREATE TABLE t(x)")
	session := <-l.session
	session.w.done[0].fingerprint++
	err := session.w.c.db.CreateFunction("crash", 0, 0, func(sqlite3.Context, ...sqlite3.Value) { panic("planted") })
	l.session <- session
	if err != nil {
		t.Fatal(err)
	}
	l.Add(execStep("INSERT INTO t VALUES(crash())"))
	if o, err := l.Outcome(t.Context(), 2); err != nil || !o.Ended || o.Excess == nil {
		t.Errorf("the outcome is %+v, %v", o, err)
	}
	if err := s.RollbackLane(); err != nil {
		t.Error(err)
	}
}

// TestRollbackToAfterRefusal undoes a schema change that a refused statement and a query have followed.
func TestRollbackToAfterRefusal(t *testing.T) {
	t.Parallel()
	s, l := testLane(t, nil, "CREATE TABLE t(x)")
	l.Add(Step{Op: record.StepSavepoint, Format: record.Format})
	l.Add(execStep("ALTER TABLE t ADD y"))
	l.Add(execStep("INSERT INTO absent VALUES(1)"))
	if _, err := l.Query(t.Context(), &Query{SQLStatement: record.SQLStatement{SQL: []byte("SELECT * FROM t")}}); err != nil {
		t.Fatal(err)
	}
	l.Add(Step{Op: record.StepRollbackTo, Format: record.Format})
	l.Add(execStep("INSERT INTO t VALUES(1)"))
	wantCommitted(t, s, 1)
}

// TestTwinTransactions runs random transactions on two stores. Only the first store runs queries between the steps,
// and sometimes has to repeat the transaction on a new connection.
func TestTwinTransactions(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Sample[uint64](3, 10) + *twinSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			compareTwins(t, 0, func(w *twin) {
				w.entry(1, strings.Join(twinSchema, ";"))
				w.begin(2)
				w.transact(rand.New(rand.NewPCG(seed, 0)))
				refusal, err := w.CommitLane(&w.change, 2)
				w.must(err)
				fmt.Fprintln(&w.answered, "commit", refusal)
				w.end(2)
			})
		})
	}
}

// transact opens a Lane, and runs random steps in it.
func (w *twin) transact(rng *rand.Rand) {
	l := w.OpenLane([]Step{{Op: record.StepSavepoint, Format: record.Format}}, false)
	w.must(w.StartLane())
	for n := uint64(2); n < 40; n++ {
		step := Step{Op: record.StepRollbackTo, Format: record.Format, Seed: n}
		if rng.IntN(10) > 0 {
			step.Op, step.Exec = record.StepExec, record.Encode(randomRecord(rng))
		}
		l.Add(step)
		o, err := l.Outcome(w.t.Context(), n)
		w.must(err)
		fmt.Fprintf(&w.answered, "%q %.80q %x\n", step.Exec, o.Result, record.Chain(0, o.Result))
		table, reconnects := twinTables[rng.IntN(len(twinTables))], rng.IntN(10) == 0
		if o.Ended {
			return
		}
		session := <-l.session
		_ = w.query("SELECT * FROM " + table + " LIMIT 2") // The table may not exist.
		if reconnects && !w.forgets {
			err = session.w.reconnect()
		}
		l.session <- session
		w.must(err)
	}
}
