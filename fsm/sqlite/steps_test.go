package sqlite

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
	"github.com/kissvdb/kissvdb/fsm/sqlite/watch"
)

// TestStepsEqual checks that a statement takes as many VM steps on a long-running node as on a node that
// has just started, including the work inside functions and full-text search. Otherwise one node could
// reach the step limit while the other does not.
func TestStepsEqual(t *testing.T) {
	t.Parallel()
	const (
		create = "CREATE VIRTUAL TABLE words USING fts5(text)"
		insert = "INSERT INTO words SELECT 'a' || (value * %d) || ' and b' || value || ' or c' || (value / 3) FROM generate_series(1, 3000)"
		remove = "DELETE FROM words WHERE rowid %% %d = 1"
		merge  = "INSERT INTO words(words) VALUES ('optimize')"
	)
	history := []string{
		create, fmt.Sprintf(insert, 1), fmt.Sprintf(insert, 2), fmt.Sprintf(remove, 7), fmt.Sprintf(insert, 3), merge, fmt.Sprintf(insert, 5), fmt.Sprintf(remove, 3), merge,
		"CREATE TABLE docs(id INTEGER PRIMARY KEY, body, n)",
		"CREATE TABLE seen(body, n)",
		"CREATE INDEX by_body ON docs(body, n)",
		"CREATE TRIGGER sees AFTER INSERT ON docs BEGIN INSERT INTO seen SELECT new.body || value, new.n + value FROM generate_series(1, 3); END",
		"INSERT INTO docs(body, n) SELECT replace(hex(zeroblob(value % 5000)), '0', 'x') || value, value FROM generate_series(1, 300)",
		"INSERT INTO docs(body) SELECT replace(hex(zeroblob(value % 5000)), '0', '7') || value FROM generate_series(1, 100)",
		"UPDATE docs SET n = (SELECT count(*) FROM seen WHERE seen.n = docs.id) WHERE body + 1 > 5",
		"DELETE FROM seen WHERE body IN (SELECT body || 1 FROM docs ORDER BY n || body LIMIT 500)",
		"INSERT INTO seen SELECT group_concat(n) OVER (ORDER BY n ROWS 100 PRECEDING), n FROM docs",
		"ANALYZE",
		"DELETE FROM docs WHERE id % 2",
	}
	run := func(restarts bool) (costs []int) {
		at := dbfile.Location{Path: filepath.Join(t.TempDir(), "test.db")}
		var w *writer
		for i, sql := range history {
			if w == nil || restarts {
				if w != nil {
					if err := w.close(); err != nil {
						t.Fatal(err)
					}
				}
				var err error
				if w, err = openWriter(at, &dbfile.Usage{}, &watch.Journal{}, false, func(int, bool) {}); err != nil {
					t.Fatal(err)
				}
			}
			x := record.NewSQLExec(record.SQLStatement{SQL: []byte(sql)})
			left := newBudget()
			if _, f, err := w.exec(operation{x: x, now: 1, seed: seed{number: uint64(i)}, shared: left}); f != nil || err != nil {
				t.Fatal(f, err)
			}
			costs = append(costs, maxSteps-left.steps, left.checks)
			if err := w.commit(); err != nil {
				t.Fatal(err)
			}
			if err := w.next(); err != nil {
				t.Fatal(err)
			}
		}
		if err := w.close(); err != nil {
			t.Fatal(err)
		}
		return costs
	}
	long, short := run(false), run(true)
	if fmt.Sprint(long) != fmt.Sprint(short) {
		t.Errorf("steps and checks of a long-running writer:\n%v\nof one that starts for each entry:\n%v", long, short)
	}
	t.Log(long)
}
