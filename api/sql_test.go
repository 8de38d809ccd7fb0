package api

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
)

const (
	queryPath = "/v1/sql/query"
	execPath  = "/v1/sql/exec"
)

// openSQLNode is openNode for a node with SQL enabled.
func openSQLNode(t testing.TB) *node.Node {
	t.Helper()
	return openNodeWith(t, node.Config{SQL: sqlite.Config{Open: true}, Events: event.Config{BufferSize: 10000}})
}

// newSQLFixture returns a fixture with SQL enabled, with an empty table t.
func newSQLFixture(t testing.TB) *fixture {
	f := newFixtureOn(t, openSQLNode(t), nil)
	f.post(execPath, `{"sql":"CREATE TABLE t(id INTEGER PRIMARY KEY, v)"}`).want(t, 200, `{"rows_affected":0,"last_insert_id":0}`)
	return f
}

// TestSQLWalk sends a series of statements to /v1/sql/exec and /v1/sql/query. It checks each response and
// its offset, and then the events that the writes have produced.
func TestSQLWalk(t *testing.T) {
	t.Parallel()
	f := newSQLFixture(t)
	for i, step := range []struct{ path, body, want, offset string }{
		{execPath, `{"sql":"INSERT INTO t(v) VALUES ('a'), ('b'), ('c')"}`, `{"rows_affected":3,"last_insert_id":3}`, "2"},
		{execPath, `{"sql":"CREATE INDEX tv ON t(v)"}`, `{"rows_affected":0,"last_insert_id":0}`, "3"},
		{execPath, `{"sql":"UPDATE t SET v = 'x' WHERE id > 100"}`, `{"rows_affected":0,"last_insert_id":0}`, "4"},
		{execPath, `{"sql":"UPDATE t SET v = upper(v) WHERE id < 3 RETURNING v AS z, id AS a"}`,
			`{"rows_affected":2,"last_insert_id":0,"rows":[{"z":"A","a":1},{"z":"B","a":2}]}`, "5"},
		{execPath, `{"sql":"DELETE FROM t WHERE id = 100 RETURNING *"}`, `{"rows_affected":0,"last_insert_id":0,"rows":[]}`, "6"},
		{execPath, `{"statements":[{"sql":"INSERT INTO t VALUES (10, ?)","params":["ten"]},{"sql":"DELETE FROM t WHERE id < 3"}]}`,
			`{"results":[{"rows_affected":1,"last_insert_id":10},{"rows_affected":2,"last_insert_id":10}]}`, "7"},
		{execPath, `{"statements":[{"sql":"DELETE FROM t WHERE 0"}],"sql":null}`, `{"results":[{"rows_affected":0,"last_insert_id":0}]}`, "8"},
		{queryPath, `{"sql":"SELECT v, id FROM t ORDER BY id"}`, `{"rows":[{"v":"c","id":3},{"v":"ten","id":10}],"columns":["v","id"]}`, "8"},
		{queryPath, `{"sql":" -- why\n/* not */ select id from t where v = ?1","params":["ten"]}`, `{"rows":[{"id":10}],"columns":["id"]}`, "8"},
		{queryPath, `{"sql":"WITH n AS (SELECT 1 AS x) SELECT x FROM n;  -- done"}`, `{"rows":[{"x":1}],"columns":["x"]}`, "8"},
		{queryPath, `{"sql":"VALUES (1), (2)","params":null}`, `{"rows":[{"column1":1},{"column1":2}],"columns":["column1"]}`, "8"},
		{queryPath, `{"sql":"SELECT 1 AS a, 2 AS b, 3 AS a"}`, `{"rows":[{"b":2,"a":3}],"columns":["a","b","a"]}`, "8"},
		{queryPath, `{"sql":"SELECT id FROM t WHERE 0","params":[]}`, `{"rows":[],"columns":["id"]}`, "8"},
		{queryPath, `{"sql":"PRAGMA table_info(t)"}`, `{"rows":[{"cid":0,"name":"id","type":"INTEGER","notnull":0,"dflt_value":null,"pk":1},` +
			`{"cid":1,"name":"v","type":"","notnull":0,"dflt_value":null,"pk":0}],"columns":["cid","name","type","notnull","dflt_value","pk"]}`, "8"},
		{queryPath, `{"sql":"SELECT name FROM pragma_table_info('t')"}`, `{"rows":[{"name":"id"},{"name":"v"}],"columns":["name"]}`, "8"},
		{queryPath + "?min_offset=8&consistency=linearizable", `{"sql":"SELECT count(*) AS n FROM t"}`, `{"rows":[{"n":2}],"columns":["n"]}`, "8"},
	} {
		a := f.post(step.path, step.body)
		a.want(t, 200, step.want)
		a.wantOffset(t, step.offset)
		if t.Failed() {
			t.Fatalf("step %d: %s", i, step.body)
		}
	}
	if a := f.post(queryPath, `{"sql":"EXPLAIN INSERT INTO t(v) VALUES (1)"}`); a.status != 200 || !strings.Contains(a.body, `"opcode"`) {
		t.Errorf("explained: %d %s", a.status, a.body)
	}
	stream := f.listen("/v1/stream?types=sql_executed", nil)
	defer stream.close()
	for i, want := range []string{
		`"rows_affected":0,"statements":1`, `"rows_affected":3,"statements":1`, `"rows_affected":0,"statements":1`,
		`"rows_affected":0,"statements":1`, `"rows_affected":2,"statements":1`, `"rows_affected":0,"statements":1`,
		`"rows_affected":3,"statements":2`, `"rows_affected":0,"statements":1`,
	} {
		if frame := stream.frame(); !strings.HasPrefix(frame, "event: sql_executed\n") || !strings.Contains(frame, want) {
			t.Errorf("event %d is %q, want %s", i+1, frame, want)
		}
	}
}

// TestSQLValues sends every kind of parameter and reads it back.
func TestSQLValues(t *testing.T) {
	t.Parallel()
	f := newSQLFixture(t)
	for _, c := range []struct{ param, kind, value string }{
		{`null`, "null", `null`},
		{`true`, "integer", `1`},
		{`false`, "integer", `0`},
		{`9223372036854775807`, "integer", `9223372036854775807`},
		{`-9223372036854775808`, "integer", `-9223372036854775808`},
		{`9223372036854775808`, "real", `9.223372036854776e+18`},
		{`1.0`, "real", `1.0`},
		{`-1e3`, "real", `-1000.0`},
		{`0.1`, "real", `0.1`},
		{`123456789012345.6`, "real", `123456789012345.6`},
		{`1e-7`, "real", `1e-07`},
		{`5e-324`, "real", `5e-324`},
		{`"ñ\"\u0000\n"`, "text", `"ñ\"\u0000\n"`},
		{`""`, "text", `""`},
		{`{"blob":"AQL/"}`, "blob", `"AQL/"`},
		{`{"blob":"AQI="}`, "blob", `"AQI"`},
		{`{"blob":""}`, "blob", `""`},
	} {
		f.post(queryPath, `{"sql":"SELECT typeof(?1) AS t, ?1 AS v","params":[`+c.param+`]}`).want(t, 200,
			`{"rows":[{"t":"`+c.kind+`","v":`+c.value+`}],"columns":["t","v"]}`)
		f.post(execPath, `{"sql":"INSERT INTO t(v) VALUES (?1) RETURNING typeof(v) AS t, v","params":[`+c.param+`]}`)
		f.post(queryPath, `{"sql":"SELECT typeof(v) AS t, v FROM t ORDER BY id DESC LIMIT 1"}`).want(t, 200,
			`{"rows":[{"t":"`+c.kind+`","v":`+c.value+`}],"columns":["t","v"]}`)
	}
	f.post(queryPath, `{"sql":"SELECT 9e999 AS a, -9e999 AS b, 9e999 - 9e999 AS c"}`).want(t, 200, `{"rows":[{"a":null,"b":null,"c":null}],"columns":["a","b","c"]}`)
	f.post(queryPath, `{"sql":"SELECT ? = 9e999 AS a, ? = -9e999 AS b","params":[1e999,-1e999],"infinity":"numbers"}`).want(t, 200, `{"rows":[{"a":1,"b":1}],"columns":["a","b"]}`)
	infinite := []record.SQLValue{{Type: record.SQLReal, Real: math.Inf(1)}, {Type: record.SQLReal, Real: math.Inf(-1)}}
	// Call appendRow directly, because the fixture cannot parse a response that contains 9e999.
	if got := (rowFormat{Arrays: true, Infinity: true}).appendRow(nil, nil, infinite); string(got) != "[9e999,-9e999]" {
		t.Errorf("infinity is %s", got)
	}
	f.post(queryPath, `{"sql":"SELECT CAST(x'61ff62' AS TEXT) AS v"}`).want(t, 200, `{"rows":[{"v":"a`+"\uFFFD"+`b"}],"columns":["v"]}`)
}

// TestPlaceholdersOfGeneratedClients checks what generated clients send for a member or a body that is not set.
func TestPlaceholdersOfGeneratedClients(t *testing.T) {
	t.Parallel()
	f := newSQLFixture(t)
	f.post(execPath, `{"sql":"CREATE TABLE generated (a)","statements":[ ]}`).want(t, 200, `{"rows_affected":0,"last_insert_id":0}`)
	f.post(execPath, `{"statements":[]}`).want(t, 400, "invalid_argument")
	f.post("/v1/sql/live", `{"sql":"SELECT * FROM absent","statements":[]}`).want(t, 400, "sqlite_error")
	f.post("/v1/state/n/add", "null").contains(t, `"value":1`)
	f.post("/v1/sql/begin", "null").contains(t, `"transaction"`)
}

// TestSQLRefused checks that refused statements have no effect.
func TestSQLRefused(t *testing.T) {
	t.Parallel()
	f := newSQLFixture(t)
	for _, c := range []struct {
		path, body string
		status     int
		code       string
	}{
		{queryPath, `{}`, 422, "unprocessable"},
		{queryPath, `[]`, 422, "unprocessable"},
		{queryPath, `{"sql":1}`, 422, "unprocessable"},
		{queryPath, `{"sql":"SELECT 1","params":1}`, 422, "unprocessable"},
		{queryPath, `{"sql":"SELECT ?","params":[[]]}`, 400, "invalid_argument"},
		{queryPath, `{"sql":"SELECT ?","params":[{}]}`, 400, "invalid_argument"},
		{queryPath, `{"sql":"SELECT ?","params":[{"blob":1}]}`, 400, "invalid_argument"},
		{queryPath, `{"sql":"SELECT ?","params":[{"blob":"*"}]}`, 400, "invalid_argument"},
		{queryPath, `{"sql":"SELECT ?","params":[{"blob":"","x":1}]}`, 400, "invalid_argument"},
		{queryPath, `{"sql":"SELECT 1"} x`, 400, "invalid_argument"},
		{queryPath, `{"sql":"SELECT 1 FROM none"}`, 400, "sqlite_error"},
		{queryPath, `{"sql":""}`, 400, "sqlite_error"},
		{queryPath, `{"sql":"-- nothing"}`, 400, "sqlite_error"},
		{queryPath, `{"sql":"SELECT 1; SELECT 2"}`, 400, "sqlite_error"},
		{queryPath, `{"sql":"SELECT ?, ?","params":[1]}`, 400, "sqlite_error"},
		{queryPath, `{"sql":"SELECT 1","params":[1]}`, 400, "sqlite_error"},
		{queryPath, `{"sql":"INSERT INTO t(v) VALUES (1)"}`, 400, "invalid_argument"},
		{queryPath, `{"sql":"INSERT INTO t(v) VALUES (1) RETURNING v"}`, 400, "invalid_argument"},
		{queryPath, `{"sql":"WITH x AS (SELECT 1) DELETE FROM t"}`, 400, "invalid_argument"},
		{queryPath, `{"sql":"CREATE TABLE IF NOT EXISTS t(x)"}`, 400, "invalid_argument"},
		{queryPath, `{"sql":"PRAGMA user_version = 7"}`, 400, "sqlite_error"},
		{queryPath, `{"sql":"PRAGMA query_only(0)"}`, 400, "sqlite_error"},
		{queryPath, `{"sql":"BEGIN"}`, 400, "sqlite_error"},
		{queryPath, `{"sql":"ATTACH ':memory:' AS a"}`, 400, "sqlite_error"},
		{queryPath, `{"sql":"SELECT * FROM _kissvdb"}`, 400, "sqlite_error"},
		{queryPath, `{"sql":"WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) SELECT x FROM c"}`, 400, "sqlite_error"},
		{queryPath, `{"sql":"SELECT length(zeroblob(1000000000))"}`, 400, "sqlite_error"},
		{queryPath + "?consistency=some", `{"sql":"SELECT 1"}`, 400, "invalid_argument"},
		{queryPath + "?min_offset=99&wait_ms=1", `{"sql":"SELECT 1"}`, 503, "stale_read"},

		{execPath, `{}`, 422, "unprocessable"},
		{execPath, `{"sql":"DELETE FROM t","statements":[{"sql":"DELETE FROM t"}]}`, 422, "unprocessable"},
		{execPath, `{"statements":{}}`, 422, "unprocessable"},
		{execPath, `{"statements":[1]}`, 422, "unprocessable"},
		{execPath, `{"statements":[{}]}`, 422, "unprocessable"},
		{execPath, `{"statements":[]}`, 400, "invalid_argument"},
		{execPath, `{"statements":[` + strings.Repeat(`{"sql":"x"},`, node.MaxStatements) + `{"sql":"x"}]}`, 400, "invalid_argument"},
		{execPath, `{"sql":"SELECT 1"}`, 400, "sqlite_error"},
		{execPath, `{"sql":"PRAGMA table_info(t)"}`, 400, "sqlite_error"},
		{execPath, `{"sql":"INSERT INTO t(v) VALUES (1); DROP TABLE t"}`, 400, "sqlite_error"},
		{execPath, `{"sql":"INSERT INTO t(v) VALUES (?)","params":[1,2]}`, 400, "sqlite_error"},
		{execPath, `{"sql":"INSERT INTO none VALUES (1)"}`, 400, "sqlite_error"},
		{execPath, `{"statements":[{"sql":"INSERT INTO t(v) VALUES (1)"},{"sql":"INSERT INTO none VALUES (1)"}]}`, 400, "sqlite_error"},
		{execPath, `{"statements":[{"sql":"INSERT INTO t(v) VALUES (1)"},{"sql":"INSERT"}]}`, 400, "sqlite_error"},
	} {
		a := f.post(c.path, c.body)
		a.want(t, c.status, c.code)
		if strings.Contains(c.body, `},{"sql":"INSERT`) && !strings.Contains(a.body, `"operation":1`) {
			t.Errorf("the statement is not named: %s", a.body)
		}
		if t.Failed() {
			t.Fatalf("%s %.200s", c.path, c.body)
		}
	}
	a := f.post(queryPath, `{"sql":"SELECT count(*) AS n, (SELECT count(*) FROM sqlite_schema WHERE name = 't') AS t FROM t"}`)
	a.want(t, 200, `{"rows":[{"n":0,"t":1}],"columns":["n","t"]}`)
	a.wantOffset(t, "1")
}

// TestSQLClientsAreIsolated checks that one client's transaction, setting or endless query does not affect
// other clients.
func TestSQLClientsAreIsolated(t *testing.T) {
	t.Parallel()
	f := newSQLFixture(t)
	ctx, leave := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	const endless = `{"sql":"WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) SELECT count(*) FROM c"}`
	for range 4 {
		wg.Go(func() {
			req, err := http.NewRequestWithContext(ctx, "POST", "http://"+f.addr+queryPath, strings.NewReader(endless))
			if err != nil {
				t.Error(err)
				return
			}
			req.Header.Set("Content-Type", "application/json")
			if res, err := f.client.Do(req); err == nil {
				res.Body.Close()
			}
		})
	}
	for _, sql := range []string{"BEGIN", "BEGIN EXCLUSIVE", "PRAGMA foreign_keys = 0", "PRAGMA query_only = 1", "ATTACH ':memory:' AS x"} {
		f.post(execPath, `{"sql":"`+sql+`"}`).want(t, 400, "sqlite_error")
		f.post(queryPath, `{"sql":"`+sql+`"}`).want(t, 400, "sqlite_error")
	}
	for i := range 20 {
		f.post(execPath, `{"sql":"INSERT INTO t(v) VALUES ('x')"}`).want(t, 200, fmt.Sprintf(`{"rows_affected":1,"last_insert_id":%d}`, i+1))
		f.post(queryPath, `{"sql":"SELECT count(*) AS n FROM t"}`).want(t, 200, fmt.Sprintf(`{"rows":[{"n":%d}],"columns":["n"]}`, i+1))
	}
	leave()
	wg.Wait()
	// A query whose client has disconnected ends, and releases its slot.
	testenv.Until(t, func() bool { return strings.Contains(f.get("/v1/metrics").body, "\nkissvdb_sql_queries_running 0\n") })
}

// TestLeadingVerticalTab checks that a vertical tab does not hide the kind of a write. If it hid an EXPLAIN, the
// result would have operands that differ between nodes, and the followers would halt.
func TestLeadingVerticalTab(t *testing.T) {
	t.Parallel()
	f := newSQLFixture(t)
	const explain = `"sql":" \u000bEXPLAIN DELETE FROM t"`
	const noOperands = `"opcode":"Init","p1":null`
	f.post(execPath, "{"+explain+"}").has(t, 200, noOperands)
	f.post(execPath, `{"statements":[{"sql":"DELETE FROM t"},{`+explain+`}]}`).has(t, 200, noOperands)
	f.tx(`{"op":"sql.exec",`+explain+`}`).has(t, 200, noOperands)
	f.post(execPath, fmt.Sprintf(`{"transaction":%q,%s}`, f.begin("{}").id, explain)).has(t, 200, noOperands)

	f = newSQLFixture(t)
	const insert = `{"sql":" \u000bINSERT INTO t VALUES (?, ' \u000b') RETURNING hex(v)","params":[7],"expect_rows":%d}`
	f.post(execPath, fmt.Sprintf(insert, 2)).has(t, 409, "rows_mismatch")
	f.post(execPath, fmt.Sprintf(insert, 1)).want(t, 200, `{"rows_affected":1,"last_insert_id":7,"rows":[{"hex(v)":"200B"}]}`)

	// Clients do not notice this pragma, so it must not take effect.
	const pragma = `{"statements":[{"sql":"PRAGMA foreign_keys=OFF"},{"sql":" \u000bPRAGMA foreign_keys=ON"}]}`
	f.post(execPath, pragma).has(t, 400, "PRAGMA foreign_keys")
}
