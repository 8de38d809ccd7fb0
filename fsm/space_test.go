package fsm_test

import (
	"testing"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

func sqlFileShrinks(t *testing.T, f *fsm.FSM) bool {
	t.Helper()
	r, err := f.SQLQueries().Reader(t.Context())
	if err != nil || r.Begin(0) != nil {
		t.Fatal("no reader", err)
	}
	defer r.Close()
	res, err := r.Query(t.Context(), &sqlite.Query{SQLStatement: sqlExec("PRAGMA auto_vacuum").Statement(0)})
	if err != nil {
		t.Fatal(err)
	}
	return res.Rows[0][0].Int != 0
}

// TestKindOfSQLFileAcrossUpgrade raises the record format of the log while the first SQL transaction is
// open. A node that starts from a snapshot of that moment and a node that has applied every entry must
// agree on whether the database file uses auto-vacuum.
func TestKindOfSQLFileAcrossUpgrade(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		format  uint64
		end     record.SQLStepOp
		shrinks bool
	}{
		"old commit":   {record.FormatDrafts, record.StepCommit, false},
		"old rollback": {record.FormatDrafts, record.StepRollback, true},
		"new commit":   {record.FormatVersioned, record.StepCommit, true},
	} {
		t.Run(name, func(t *testing.T) {
			l := &sqlLog{t: t, now: storeTime, format: c.format, f: opened(t, diskConfig(t))}
			id := l.do(&record.SQLBegin{TimeoutMS: 1000}).done().Transaction
			l.do(sqlStep(id, record.StepExec, "CREATE TABLE first(a)"))
			l.format = record.FormatVersioned
			l.apply(&record.Versioned{Format: l.format, Record: record.Encode(put("a", "1"))})
			restored, index := opened(t, diskConfig(t)), len(l.entries)
			restore(t, restored, snapshot(t, l.f))
			l.do(sqlStep(id, c.end, ""))
			l.complete(l.format, sqlExec("CREATE TABLE t(a)"))
			l.replay(restored, index)
			if a, b := sqlFileShrinks(t, l.f), sqlFileShrinks(t, restored); a != c.shrinks || b != c.shrinks {
				t.Errorf("the file shrinks: %v, and after the snapshot: %v; want %v", a, b, c.shrinks)
			}
		})
	}
}
