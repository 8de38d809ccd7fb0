package api

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// sqlTx is a test's handle for an open SQL transaction.
type sqlTx struct {
	f  *fixture
	id string
}

func (f *fixture) begin(body string) sqlTx {
	f.t.Helper()
	a := f.post("/v1/sql/begin", body)
	var begun struct{ Transaction string }
	if err := json.Unmarshal([]byte(a.body), &begun); err != nil || begun.Transaction == "" {
		f.t.Fatalf("begin: %d %s", a.status, a.body)
	}
	return sqlTx{f, begun.Transaction}
}

func (tx sqlTx) body(sql string) string {
	return fmt.Sprintf(`{"transaction":%q,"sql":%q}`, tx.id, sql)
}
func (tx sqlTx) exec(sql string) answer  { return tx.f.post("/v1/sql/exec", tx.body(sql)) }
func (tx sqlTx) query(sql string) answer { return tx.f.post("/v1/sql/query", tx.body(sql)) }
func (tx sqlTx) end(how string) answer {
	return tx.f.post("/v1/sql/"+how, fmt.Sprintf(`{"transaction":%q}`, tx.id))
}

func (tx sqlTx) must(statements ...string) {
	tx.f.t.Helper()
	for _, sql := range statements {
		tx.exec(sql).has(tx.f.t, 200, "")
	}
}

// has checks that the response has the given status and that its body contains text.
func (a answer) has(t testing.TB, status int, text string) {
	t.Helper()
	if a.status != status || !strings.Contains(a.body, text) {
		t.Fatalf("got %d %s, want %d with %s", a.status, a.body, status, text)
	}
}

const listT = "SELECT group_concat(a) AS l FROM t"

func newSQLTxFixture(t *testing.T, change func(*Config)) *fixture {
	t.Parallel()
	f := newFixtureOn(t, openSQLNode(t), change)
	f.execSQL("CREATE TABLE t(a UNIQUE)").has(t, 200, "")
	return f
}

func (f *fixture) execSQL(sql string) answer {
	return f.post("/v1/sql/exec", fmt.Sprintf(`{"sql":%q}`, sql))
}
func (f *fixture) querySQL(sql string) answer {
	return f.post("/v1/sql/query", fmt.Sprintf(`{"sql":%q}`, sql))
}

func TestSQLTransaction(t *testing.T) {
	f := newSQLTxFixture(t, nil)
	before := f.node.Offset()
	tx := f.begin(`{"timeout_ms":60000}`)
	tx.exec("INSERT INTO t VALUES (1) RETURNING a").has(t, 200, `"last_insert_id":1,"rows":[{"a":1}]`)
	tx.exec("INSERT INTO t VALUES (1)").has(t, 400, `"sqlite_code":"SQLITE_CONSTRAINT_UNIQUE"`)
	tx.must("SAVEPOINT Outer", "INSERT INTO t VALUES (2)", `SAVEPOINT "record"`, "CREATE TABLE gone(x)", "INSERT INTO gone VALUES (1)",
		"ROLLBACK TO SAVEPOINT record;", "INSERT INTO t VALUES (last_insert_rowid() + 2)", "RELEASE outer")
	tx.must("CREATE TABLE dated(d DATETIME)")
	f.post("/v1/sql/exec", `{"transaction":"`+tx.id+`","sql":"INSERT INTO dated VALUES (1) RETURNING d","rows":"arrays"}`).has(t, 200, `"types":["DATETIME"]`)
	tx.exec("ROLLBACK TO outer").has(t, 400, "no such savepoint: outer")
	tx.exec("COMMIT").has(t, 400, "/v1/sql/")
	tx.query("INSERT INTO t VALUES (9)").has(t, 400, "SQLITE_READONLY")
	tx.query(listT).has(t, 200, `"1,2,3"`)
	f.do("POST", "/v1/sql/query", tx.body(listT), headers{"Accept": "application/x-ndjson"}).has(t, 200, "\n"+`{"l":"1,2,3"}`)
	f.querySQL(listT).has(t, 200, `"l":null`)
	f.put("/v1/state/k", `{"value":1}`).has(t, 200, "")
	f.post("/v1/tx", `{"operations":[{"op":"state.put","key":"k","value":2,"if_revision":7}]}`).has(t, 409, "revision_mismatch")
	if got := f.node.Offset(); got != before+1 {
		t.Errorf("%d events before the commit", got-before)
	}
	tx.end("commit").has(t, 200, `"ok":true`)
	f.querySQL(listT).has(t, 200, `"1,2,3"`)
	if got := f.node.Offset(); got != before+2 {
		t.Errorf("%d events after the commit", got-before)
	}
	for _, a := range []answer{tx.exec("DELETE FROM t"), tx.query(listT), tx.end("commit"), tx.end("rollback"), sqlTx{f, "nonsense"}.exec("DELETE FROM t"), sqlTx{f, ""}.exec("DELETE FROM t")} {
		a.has(t, 409, "transaction_ended")
	}
}

func TestSQLTransactionEnds(t *testing.T) {
	f := newSQLTxFixture(t, nil)
	for name, end := range map[string]func(tx sqlTx){
		"rollback": func(tx sqlTx) { tx.end("rollback").has(t, 200, "") },
		"OR ROLLBACK": func(tx sqlTx) {
			tx.exec("INSERT OR ROLLBACK INTO t VALUES (1)").has(t, 400, "SQLITE_CONSTRAINT_UNIQUE")
		},
		"limit": func(tx sqlTx) {
			tx.exec("INSERT INTO t SELECT value FROM generate_series(2, 6) RETURNING zeroblob(2000000)").has(t, 400, "SQLITE_TOOBIG")
		},
		"limit of a query": func(tx sqlTx) { tx.query("SELECT * FROM generate_series(1, 20000)").has(t, 400, "SQLITE_TOOBIG") },
		"deferred key": func(tx sqlTx) {
			tx.must("CREATE TABLE child(a REFERENCES t(a) DEFERRABLE INITIALLY DEFERRED)", "INSERT INTO child VALUES (5)")
			tx.end("commit").has(t, 400, "SQLITE_CONSTRAINT_FOREIGNKEY")
		},
		"keys off": func(tx sqlTx) {
			tx.must("PRAGMA foreign_keys=OFF", "CREATE TABLE child(a REFERENCES t(a))", "INSERT INTO child VALUES (5)")
			tx.end("commit").has(t, 400, "row 1 of child has no row in t")
		},
	} {
		before := f.node.Offset()
		tx := f.begin(`{"timeout_ms":60000}`)
		tx.must("INSERT INTO t VALUES (1)")
		end(tx)
		tx.end("commit").has(t, 409, "transaction_ended")
		f.querySQL(listT).has(t, 200, `"l":null`)
		f.querySQL("SELECT * FROM child").has(t, 400, "no such table")
		if f.node.Offset() != before {
			t.Errorf("%s: there is an event", name)
		}
	}
	f.execSQL("CREATE TABLE child(a REFERENCES t(a))").has(t, 200, "")
	f.execSQL("INSERT INTO child VALUES (5)").has(t, 400, "SQLITE_CONSTRAINT_FOREIGNKEY")
}

func TestSQLTransactionTimesOut(t *testing.T) {
	f := newSQLTxFixture(t, nil)
	tx := f.begin(`{"timeout_ms":1}`)
	f.execSQL("INSERT INTO t VALUES (1)").has(t, 200, "") // This waits for the lock until tx times out.
	tx.exec("DELETE FROM t").has(t, 409, "transaction_ended")
}

func TestSQLWriterWaitsTooLong(t *testing.T) {
	f := newSQLTxFixture(t, func(c *Config) { c.RequestTimeout = 3 * time.Second })
	tx := f.begin(`{"timeout_ms":60000}`)
	var a answer
	// Retry after a 504, which can occur if the machine stalls.
	testenv.Until(t, func() bool { a = f.execSQL("INSERT INTO t VALUES (1)"); return a.status != 504 })
	a.has(t, 503, "overloaded")
	tx.end("commit").has(t, 200, "")
	f.querySQL(listT).has(t, 200, `"l":null`)
}

func TestSQLReadersKeepTheirVersion(t *testing.T) {
	f := newSQLTxFixture(t, nil)
	f.execSQL("INSERT INTO t VALUES (1)").has(t, 200, "")
	begin := func(mode string) sqlTx { return f.begin(fmt.Sprintf(`{"mode":%q,"timeout_ms":60000}`, mode)) }
	reader, stale, fresh := begin("read"), begin("deferred"), begin("deferred")
	stale.query(listT).has(t, 200, `"1"`)
	fresh.must("SAVEPOINT a")
	f.execSQL("INSERT INTO t VALUES (2)").has(t, 200, "")
	reader.exec("DELETE FROM t").has(t, 400, "SQLITE_READONLY")
	stale.exec("DELETE FROM t").has(t, 400, "SQLITE_BUSY_SNAPSHOT")
	fresh.query(listT).has(t, 200, `"1,2"`)
	fresh.must("DELETE FROM t", "ROLLBACK TO a", "INSERT INTO t VALUES (3)")
	fresh.end("commit").has(t, 200, "")
	for _, tx := range []sqlTx{reader, stale} {
		tx.query(listT).has(t, 200, `"1"`)
		tx.end("commit").has(t, 200, "")
	}
	f.querySQL(listT).has(t, 200, `"1,2,3"`)
}

func TestSQLTransactionRepeats(t *testing.T) {
	f := newSQLTxFixture(t, nil)
	twice := func(path, body string) answer {
		t.Helper()
		key := headers{"Idempotency-Key": path}
		first, again := f.do("POST", path, body, key), f.do("POST", path, body, key)
		if first.status != 200 || again.body != first.body || again.header.Get("Idempotency-Replayed") != "true" {
			t.Fatalf("%s: %d %s, then %d %s", path, first.status, first.body, again.status, again.body)
		}
		return first
	}
	tx := sqlTx{f, strings.Split(twice("/v1/sql/begin", `{"timeout_ms":60000}`).body, `"`)[3]}
	twice("/v1/sql/exec", tx.body("INSERT INTO t VALUES (random()) RETURNING a"))
	twice("/v1/sql/commit", fmt.Sprintf(`{"transaction":%q}`, tx.id))
	f.querySQL("SELECT count(*) AS n FROM t").has(t, 200, `"n":1`)
}

func TestSQLBeginRefusals(t *testing.T) {
	f := newSQLTxFixture(t, nil)
	f.post("/v1/sql/begin", `{"mode":"exclusive"}`).has(t, 400, "immediate, deferred or read")
	f.post("/v1/sql/begin", `{"timeout_ms":60001}`).has(t, 400, "from 1 to 60000")
	f.post("/v1/sql/commit", `{}`).has(t, 422, "transaction")
	f.do("POST", "/v1/sql/begin", "", nil).has(t, 200, "transaction")
}

func TestExpectRows(t *testing.T) {
	f := newSQLTxFixture(t, nil)
	const insert = `{"sql":"INSERT INTO t VALUES (1)","expect_rows":1}`
	const update = `"sql":"UPDATE t SET a = 3 WHERE a = 2","expect_rows":1`
	f.post("/v1/sql/exec", `{"statements":[`+insert+`,{`+update+`}]}`).has(t, 409, `"error":"rows_mismatch"`)
	f.post("/v1/tx", `{"operations":[{"op":"state.put","key":"k","value":1},{"op":"sql.exec",`+update+`}]}`).has(t, 409, `"operation":1`)
	f.post("/v1/sql/exec", `{"statements":[`+insert+`],"expect_rows":1}`).has(t, 422, "single statement")
	f.get("/v1/state/k").has(t, 404, "")
	f.post("/v1/sql/exec", insert).has(t, 200, `"rows_affected":1`)
}

// TestSlowSQLInTransaction checks that in a /v1/tx request with a slow SQL statement, the other operations
// are evaluated only after the statement has run.
func TestSlowSQLInTransaction(t *testing.T) {
	f := newSQLTxFixture(t, nil)
	const body = `{"operations":[{"op":"sql.exec","sql":"INSERT OR IGNORE INTO t SELECT random() FROM generate_series(1, 30000)"},` +
		`{"op":"sql.exec","sql":"INSERT INTO t VALUES (changes())"},{"op":"state.put","key":"k","value":1,"if_revision":0}]}`
	f.post("/v1/tx", body).has(t, 200, `"rows_affected":30000`)
	f.execSQL("DELETE FROM t WHERE a = 30000").has(t, 200, `"rows_affected":1`)
	f.post("/v1/tx", body).has(t, 409, `"operation":2`)
	f.querySQL("SELECT count(*) AS n FROM t").has(t, 200, `"n":30000`)
}

func TestSQLTransactionBelongsToItsBearer(t *testing.T) {
	t.Parallel()
	f := newKeyedFixture(t)
	sql := []string{"sql"}
	as := func(bearer, path, body string) answer {
		return f.do("POST", "/v1/sql/"+path, body, headers{"Authorization": bearer})
	}
	reader, writer := token(t, sql, nil, time.Hour), token(t, sql, sql, time.Hour)
	as(reader, "begin", `{"mode":"deferred"}`).has(t, 403, "forbidden")
	tx := sqlTx{f, strings.Split(as(reader, "begin", `{"mode":"read","timeout_ms":60000}`).body, `"`)[3]}
	as(writer, "query", tx.body("SELECT 1")).has(t, 409, "transaction_ended")
	as(writer, "rollback", fmt.Sprintf(`{"transaction":%q}`, tx.id)).has(t, 409, "transaction_ended")
	as(reader, "query", tx.body("SELECT 1")).has(t, 200, "rows")
}

func TestMisplacedSQLTransactionIsRefused(t *testing.T) {
	f := newSQLTxFixture(t, nil)
	tx := f.begin(`{"mode":"deferred"}`)
	const insert = `"sql":"INSERT INTO t VALUES (random())"`
	for _, tt := range []struct{ path, body string }{
		{"/v1/sql/exec", `{"transaction_id":"ID",` + insert + `}`},
		{"/v1/sql/exec", `{` + insert + `,"txId":"ID"}`},
		{"/v1/sql/exec", `{"trasnaction":"ID",` + insert + `}`},
		{"/v1/sql/exec", `{"statements":[{"transaction":"ID",` + insert + `}]}`},
		{"/v1/sql/exec?transaction=ID", `{` + insert + `}`},
		{"/v1/sql/query", `{"tx":"ID","sql":"SELECT 1"}`},
		{"/v1/tx", `{"transaction":"ID","operations":[{"op":"sql.exec",` + insert + `}]}`},
		{"/v1/tx", `{"operations":[{"op":"sql.exec","transaction":"ID",` + insert + `}]}`},
		{"/v1/state/batch_put", `{"transaction":"ID","operations":[{"key":"k","value":1}]}`},
	} {
		post := func(id string) answer {
			return f.post(strings.ReplaceAll(tt.path, "ID", id), strings.ReplaceAll(tt.body, "ID", id))
		}
		head := f.node.Offset()
		post(tx.id).has(t, 400, "the id of an SQL transaction belongs")
		if f.node.Offset() != head {
			t.Errorf("%s %s has written", tt.path, tt.body)
		}
		for _, own := range []string{"order-17", "7" + tx.id[1:], tx.id + "0"} {
			post(own).has(t, 200, "")
		}
	}
	f.post("/v1/sql/exec", `{"span_id":"`+tx.id+`",`+insert+`}`).has(t, 200, "")
}

// TestRefusedWriteSetsNoPragma sends a pragma behind a statement that can be compiled only at apply. SQLite would set the
// pragma while it compiles it, whereas a node that later rebuilds the transaction skips the refused record.
func TestRefusedWriteSetsNoPragma(t *testing.T) {
	f := newSQLTxFixture(t, nil)
	tx := f.begin("{}")
	tx.exec("PRAGMA defer_foreign_keys=ON").has(t, 200, "")
	const statements = `{"sql":"CREATE TABLE n(x)"},{"sql":"INSERT INTO n VALUES (1); PRAGMA defer_foreign_keys=''"},` +
		`{"sql":"PRAGMA user_version=7"}`
	f.post(execPath, fmt.Sprintf(`{"transaction":%q,"statements":[%s]}`, tx.id, statements)).has(t, 400, "statement 2")
	tx.query("PRAGMA defer_foreign_keys").has(t, 200, `"defer_foreign_keys":1`)
}
