package hrana

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestBatchesLikeSQLite runs random batches through Hrana and, statement by statement, on plain SQLite, and
// compares the results.
func TestBatchesLikeSQLite(t *testing.T) {
	c := connect(t)
	db, err := sqlite3.Open(":memory:")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	runOn(db, "CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT UNIQUE)")
	random := rand.New(rand.NewPCG(1, 2))
	for range 400 {
		statements := make([]string, 1+random.IntN(6))
		for i := range statements {
			statements[i] = randomStatement(random)
		}
		steps := chain(statements...)
		if random.IntN(2) == 0 {
			steps = atomic(statements...)
		}
		for i := 1; i < len(steps); i++ {
			switch inTx := (object{"type": "not", "cond": object{"type": "is_autocommit"}}); random.IntN(16) {
			case 0:
				delete(steps[i], "condition")
			case 1:
				steps[i]["condition"] = object{"type": "or", "conds": []object{ok(random.IntN(i)), {"type": "error", "step": i - 1}}}
			case 2, 3, 4:
				steps[i]["condition"] = object{"type": "and", "conds": []object{ok(i - 1), inTx}}
			}
		}
		steps = append(steps, object{"stmt": object{"sql": "SELECT id, v FROM t ORDER BY id"}})
		var want []string
		for _, step := range steps {
			outcome := "-"
			if cond, has := step["condition"].(object); !has || holdsOn(db, cond, want) {
				outcome = runOn(db, step["stmt"].(object)["sql"].(string))
			}
			want = append(want, outcome)
		}
		if got := c.batch(steps); !slices.Equal(got, want) {
			t.Fatalf("%v:\n got %q\nwant %q", steps, got, want)
		}
	}
}

func randomStatement(random *rand.Rand) string {
	v, name := random.IntN(12), random.IntN(2)
	if random.IntN(3) > 0 {
		return []string{
			fmt.Sprintf("INSERT INTO t (v) VALUES (%d) RETURNING id", v),
			fmt.Sprintf("WITH a(v) AS (SELECT (%d)) INSERT INTO t (v) SELECT v FROM a", v),
			fmt.Sprintf("DELETE FROM t WHERE v %% 4 = %d", v%4),
		}[random.IntN(3)]
	}
	others := []string{"BEGIN", "COMMIT", "ROLLBACK", "SELECT count(*) FROM t", "DELETE FROM absent", "DELETE FORM t",
		fmt.Sprint("SAVEPOINT s", name), fmt.Sprint("SAVEPOINT S", name), fmt.Sprint("RELEASE s", name), fmt.Sprint("ROLLBACK TO s", name)}
	return others[random.IntN(len(others))]
}

// runOn runs sql directly on db and returns the outcome in the format of the summary function.
func runOn(db *sqlite3.Conn, sql string) string {
	var values []string
	stmt, _, err := db.Prepare(sql)
	if err == nil {
		for stmt.Step() {
			for i := range stmt.ColumnCount() {
				values = append(values, stmt.ColumnText(i))
			}
		}
		err = errors.Join(stmt.Err(), stmt.Close())
	}
	switch {
	case errors.Is(err, sqlite3.CONSTRAINT_UNIQUE):
		return "SQLITE_CONSTRAINT_UNIQUE"
	case err != nil:
		return "SQLITE_ERROR"
	}
	return strings.Join(values, " ")
}

func holdsOn(db *sqlite3.Conn, cond object, outcomes []string) bool {
	step, _ := cond["step"].(int)
	conds, _ := cond["conds"].([]object)
	switch failed := strings.HasPrefix(outcomes[step], "SQLITE"); cond["type"] {
	case "ok":
		return !failed && outcomes[step] != "-"
	case "error":
		return failed
	case "not":
		return !holdsOn(db, cond["cond"].(object), outcomes)
	case "and":
		return holdsOn(db, conds[0], outcomes) && holdsOn(db, conds[1], outcomes)
	case "or":
		return holdsOn(db, conds[0], outcomes) || holdsOn(db, conds[1], outcomes)
	}
	return db.GetAutocommit()
}

func TestWritesShareRecords(t *testing.T) {
	c := connect(t)
	for _, tt := range []struct{ statements, requests int }{{100, 1}, {2500, 3}} {
		c.Executed = func(string, *record.SQLExec, error) { tt.requests-- }
		c.batch(atomic(slices.Repeat([]string{"INSERT INTO t DEFAULT VALUES"}, tt.statements)...))
		if tt.requests != 0 {
			t.Errorf("%d statements took %d requests too many", tt.statements, -tt.requests)
		}
	}
	c.want("SELECT count(*) FROM t", "2600")
}

func TestConflictClauseInBatch(t *testing.T) {
	c := connect(t)
	c.wantBatch(atomic("INSERT INTO t VALUES (1, 'a')", "INSERT OR ROLLBACK INTO t VALUES (2, 'a')", "DELETE FROM t"), "||SQLITE_CONSTRAINT_UNIQUE|-|-|")
	c.must("BEGIN")
	c.wantBatch(chain("INSERT INTO t VALUES (1, 'a')", "INSERT OR ROLLBACK INTO t VALUES (2, 'a')"), "SQLITE_CONSTRAINT_UNIQUE|-")
	c.wantAutocommit(true)
	c.want("SELECT count(*) FROM t", "0")
}

func TestSequence(t *testing.T) {
	c := connect(t)
	c.want(object{"type": "sequence", "sql": `INSERT INTO t VALUES (1, ';'); SELECT 1;
		CREATE TRIGGER twice AFTER INSERT ON t BEGIN UPDATE t SET v = v || v WHERE id = new.id; END;
		INSERT INTO t VALUES (2, 'a'); INSERT INTO t VALUES (2, 'b'); INSERT INTO t VALUES (3, 'c')`}, "SQLITE_CONSTRAINT_PRIMARYKEY")
	c.want(object{"type": "sequence", "sql": "-- nothing"}, "")
	c.want(object{"type": "sequence", "sql": "BEGIN; DELETE FROM t; SELECT 'open"}, "SQLITE_ERROR")
	c.want("SELECT v FROM t ORDER BY id", "; aa")
}

// TestForeignKeysOff rebuilds a parent table with foreign keys turned off, as migration tools do, and
// checks that the rows of its child table survive.
func TestForeignKeysOff(t *testing.T) {
	c := connect(t)
	c.must("CREATE TABLE child (id REFERENCES t ON DELETE CASCADE)", "INSERT INTO t VALUES (1, 'a')", "INSERT INTO child VALUES (1)")
	replace := []string{"CREATE TABLE new (id INTEGER PRIMARY KEY, v)", "INSERT INTO new SELECT * FROM t", "DROP TABLE t", "ALTER TABLE new RENAME TO t"}
	withPragmas := slices.Concat([]string{"PRAGMA foreign_keys=OFF"}, replace, []string{"PRAGMA foreign_keys=ON"})
	c.want(object{"type": "sequence", "sql": strings.Join(withPragmas, ";")}, "")
	c.want("PRAGMA foreign_keys", "1")

	c.must("PRAGMA foreign_keys=off")
	c.want("PRAGMA foreign_keys", "0")
	c.wantBatch(atomic(replace...), "||||||-")
	c.wantBatch(atomic(withPragmas...), "||||||||-")
	c.must(slices.Concat([]string{"BEGIN", "PRAGMA foreign_keys=ON"}, replace, []string{"COMMIT"})...)
	c.wantBatch(atomic("DELETE FROM t"), "||SQLITE_CONSTRAINT_FOREIGNKEY|")
	c.wantBatch(chain(append(replace[:3:3], "DELETE FROM absent")...), "SQLITE_ERROR|-|-|-")
	c.want("SELECT count(*) FROM child JOIN t USING (id)", "1")

	c.must("PRAGMA foreign_keys=on", "DELETE FROM t")
	c.want("SELECT count(*) FROM child", "0")
}

// TestForeignKeysOffAfterBegin checks that PRAGMA foreign_keys=OFF takes effect inside a transaction, where
// Drizzle's migrations send it, and lasts only until that transaction ends.
func TestForeignKeysOffAfterBegin(t *testing.T) {
	c := connect(t)
	c.must("CREATE TABLE child (id REFERENCES t ON DELETE CASCADE)", "INSERT INTO t VALUES (1, 'a')", "INSERT INTO child VALUES (1)")
	c.wantBatch(atomic("PRAGMA foreign_keys=OFF", "CREATE TABLE new (id INTEGER PRIMARY KEY, v)", "INSERT INTO new SELECT * FROM t",
		"DROP TABLE t", "ALTER TABLE new RENAME TO t", "PRAGMA foreign_keys", "PRAGMA foreign_keys=ON", "PRAGMA foreign_keys"), "||||||0||1||-")
	c.want("SELECT count(*) FROM child", "1")
	c.must("BEGIN READONLY", "PRAGMA foreign_keys=OFF", "COMMIT", "BEGIN", "PRAGMA foreign_keys=OFF", "COMMIT", "DELETE FROM t")
	c.want("SELECT count(*) FROM child", "0")
}

func TestBatchesThatReadAndWriteDoNotConflict(t *testing.T) {
	c := connect(t)
	var clients sync.WaitGroup
	for range 8 {
		clients.Go(func() {
			for range 5 {
				c.another().wantBatch(atomic("SELECT 1 FROM t WHERE 0", "INSERT INTO t DEFAULT VALUES"), "||||-")
			}
		})
	}
	clients.Wait()
	c.want("SELECT count(*) FROM t", "40")
}

// TestDraftsEndWithThePipeline checks that all statements of an open transaction are in the log when a
// pipeline ends, because the next request may reach another node.
func TestDraftsEndWithThePipeline(t *testing.T) {
	c := connect(t)
	c.send(execute("BEGIN IMMEDIATE"), execute("INSERT INTO t DEFAULT VALUES"), execute("INSERT INTO t DEFAULT VALUES"))
	var st state
	if err := st.decode(*c.baton); err != nil || st.Tx.After.Step != 2 {
		t.Fatalf("the baton has %+v, %v", st, err)
	}
	if c.node.SQL.Transactions().Drafts != 0 {
		t.Error("drafts are left")
	}
	c.must("COMMIT")
	c.want("SELECT count(*) FROM t", "2")
}

func TestVacuum(t *testing.T) {
	c := connect(t)
	c.must("VACUUM", "vacuum main;")
	c.want("VACUUM INTO 'copy.db'", "SQLITE_ERROR")
}

func TestLoneSurrogate(t *testing.T) {
	c := connect(t)
	argument := json.RawMessage(`{"type":"text","value":"a\ud83d"}`)
	c.want(object{"type": "execute", "stmt": object{"sql": "SELECT ?", "args": []any{argument}}}, "a\uFFFD")
	if _, err := c.Pipeline(t.Context(), []byte(`{"requests":[{"type":"execute","stmt":{"sql":"SELECT '`+"\xff"+`'"}}]}`)); err == nil {
		t.Error("a body that is not UTF-8 is accepted")
	}
}
