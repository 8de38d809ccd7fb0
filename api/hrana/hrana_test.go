package hrana

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
)

func TestWireFormat(t *testing.T) {
	c := connect(t)
	const values = `{"type":"null"},{"type":"integer","value":"-9223372036854775808"},{"type":"float","value":0.5},{"type":"float","value":9e999},` +
		`{"type":"text","value":"ñ\u0000"},{"type":"text","value":""},{"type":"blob","base64":"AQ"},{"type":"blob","base64":""}`
	const none = `"affected_row_count":0,"last_insert_rowid":null`
	const cols = `"cols":[{"name":"id","decltype":"INTEGER"},{"name":"n","decltype":null}]`
	for _, tt := range []struct{ request, want string }{
		{`{"type":"execute","stmt":{"sql":"VALUES (?,?,?,?,?,?,?,?)","args":[` + values + `]}}`, `"rows":[[` + values + `]],` + none},
		{`{"type":"execute","stmt":{"sql":"SELECT hex(?)","args":[{"type":"blob","base64":"AQ=="}]},"unknown":1}`, `"value":"01"`},
		{`{"type":"execute","stmt":{"sql":"SELECT CAST(x'ff' AS TEXT)"}}`, `"value":"` + "\uFFFD"},
		{`{"type":"execute","stmt":{"sql":"INSERT INTO t VALUES (7, 'a') RETURNING id, 1 AS n"}}`, `{"type":"ok","response":{"type":"execute","result":{` + cols +
			`,"rows":[[{"type":"integer","value":"7"},{"type":"integer","value":"1"}]],"affected_row_count":1,"last_insert_rowid":"7"}}}`},
		{`{"type":"execute","stmt":{"sql":"SELECT id, 1 AS n FROM t","want_rows":false}}`, cols + `,"rows":[],` + none},
		{`{"type":"execute","stmt":{"sql":"INSERT INTO t VALUES (8, 'a')"}}`,
			`{"type":"error","error":{"message":"UNIQUE constraint failed: t.v","code":"SQLITE_CONSTRAINT","extended_code":"SQLITE_CONSTRAINT_UNIQUE"}}`},
		{`{"type":"describe","sql":"UPDATE t SET v = ?2 || :a || ? || :a RETURNING id, 1 AS n"}`,
			`{"params":[{"name":null},{"name":"?2"},{"name":":a"},{"name":null}],` + cols + `,"is_explain":false,"is_readonly":false}`},
		{`{"type":"describe","sql":"EXPLAIN DELETE FROM t"}`, `"is_explain":true,"is_readonly":true`},
		{`{"type":"describe","sql":"PRAGMA user_version"}`, `"cols":[{"name":"user_version"`},
		{`{"type":"describe","sql":"BEGIN"}`, `{"params":[],"cols":[],`},
		{`{"type":"describe","sql":"SELECT * FROM absent"}`, `no such table: absent`},
		{`{"type":"batch","batch":{"steps":[]}}`, `{"step_results":[],"step_errors":[]}`},
		{`{"type":"close"},{"type":"get_autocommit"}`, `{"baton":null,"base_url":null,"results":[{"type":"ok","response":{"type":"close"}},{"type":"error",`},
	} {
		res, err := c.Pipeline(t.Context(), []byte(`{"baton":null,"requests":[`+tt.request+`]}`))
		if err != nil {
			t.Errorf("%s: %v", tt.request, err)
		} else if !strings.Contains(string(res.Body), tt.want) {
			t.Errorf("%s:\n got %s\nwant %s", tt.request, res.Body, tt.want)
		}
	}
}

func TestCursor(t *testing.T) {
	c := connect(t)
	body, _ := json.Marshal(object{"batch": object{"steps": chain("BEGIN", "INSERT INTO t VALUES (3, 'a') RETURNING v", "SELECT x", "COMMIT")}})
	res, err := c.Cursor(t.Context(), body)
	if err != nil {
		t.Fatal(err)
	}
	first, entries, _ := strings.Cut(string(res.Body), "\n")
	const want = `{"type":"step_begin","step":0,"cols":[]}
{"type":"step_end","affected_row_count":0,"last_insert_rowid":null}
{"type":"step_begin","step":1,"cols":[{"name":"v","decltype":"TEXT"}]}
{"type":"row","row":[{"type":"text","value":"a"}]}
{"type":"step_end","affected_row_count":1,"last_insert_rowid":"3"}
{"type":"step_error","step":2,"error":{"message":"no such column: x","code":"SQLITE_ERROR","extended_code":"SQLITE_ERROR"}}
`
	var next continuation
	if err := json.Unmarshal([]byte(first), &next); err != nil || entries != want {
		t.Fatalf("%v: %s", err, res.Body)
	}
	c.baton = next.Baton
	c.want("SELECT v FROM t", "a")
}

func TestArguments(t *testing.T) {
	c := connect(t)
	for _, tt := range []struct{ sql, args, named, want string }{
		{"SELECT ?3, ?1", "a b c", "", "c a"},
		{"SELECT :b, @a, $c, :b", "", "a :b $c unused", ":b a $c :b"},
		{"SELECT :b, :a, ?1", "", "a b", "b a b"},
		{"SELECT ?, :a, :b", "x y", "a b", "x a b"},
		{"SELECT ':a', :b -- :c", "", "b", ":a b"},
		{"SELECT :a, :b", "", "a", "SQLITE_ERROR"},
		{"SELECT ?, :a", "", "a", "SQLITE_ERROR"},
		{"SELECT ?", "", "", "SQLITE_ERROR"},
		{"INSERT INTO t (v) VALUES (?)", "a b", "", "SQLITE_ERROR"},
	} {
		var args, named []object
		for arg := range strings.FieldsSeq(tt.args) {
			args = append(args, object{"type": "text", "value": arg})
		}
		for name := range strings.FieldsSeq(tt.named) {
			named = append(named, object{"name": name, "value": object{"type": "text", "value": name}})
		}
		c.want(object{"type": "execute", "stmt": object{"sql": tt.sql, "args": args, "named_args": named}}, tt.want)
	}
}

func TestStoredSQL(t *testing.T) {
	c := connect(t)
	store := func(id int, sql string) object { return object{"type": "store_sql", "sql_id": id, "sql": sql} }
	run := object{"type": "execute", "stmt": object{"sql_id": -1}}
	c.want(store(-1, "SELECT 'a'"), "")
	c.want(store(-1, "SELECT 'b'"), "INVALID_ARGUMENT")
	c.want(run, "a")
	c.another().want(run, "NOT_FOUND")
	c.want(object{"type": "close_sql", "sql_id": -1}, "")
	c.want(run, "NOT_FOUND")

	// Store as much SQL as the limits allow. The resulting stream state (the baton) must still be accepted
	// in the next request.
	var requests []any
	for id := range maxStored {
		requests = append(requests, store(id, strings.Repeat("\x01", maxStoredBytes/maxStored)))
	}
	c.send(requests...)
	c.want(store(-1, ""), "PAYLOAD_TOO_LARGE")
	large := store(1, strings.Repeat(" ", maxStoredBytes+1))
	c.another().want(large, "PAYLOAD_TOO_LARGE")
	if r := c.another().send(large, object{"type": "close"}); r[0].Error != nil {
		t.Error(r[0].Error)
	}
}

func TestLargeResults(t *testing.T) {
	c := connect(t)
	const numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n LIMIT %d) SELECT %s FROM n"
	many := fmt.Sprintf(numbers, 10_001, "1") // This exceeds the row limit of node.SQL.Query.
	c.want(many, strings.Repeat("1 ", 10_000)+"1")
	c.must("BEGIN")
	c.want(many, strings.Repeat("1 ", 10_000)+"1")
	c.must("COMMIT")
	c.want(fmt.Sprintf(numbers, -1, "zeroblob(1000000)"), "SQLITE_TOOBIG")
}

var malformed = map[string]string{
	``:                                  "the body",
	`{}`:                                "requests is missing",
	`{"requests":{}}`:                   "/requests: an array",
	`{"requests":[null]}`:               "/requests/0: ",
	`{"requests":[{"type":"exec"}]}`:    `"exec" is not a valid request type`,
	`{"requests":[{"type":"execute"}]}`: "stmt is missing",
	`{"requests":[{"type":"describe","sql":"","sql_id":1}]}`:                                                           "exactly one",
	`{"requests":[{"type":"execute","stmt":"SELECT 1"}]}`:                                                              "/requests/0/stmt: wrong type",
	`{"requests":[{"type":"execute","stmt":{"sql":"","args":[1]}}]}`:                                                   "/requests/0/stmt/args/0: wrong type",
	`{"requests":[{"type":"execute","stmt":{"sql":"","args":[{"type":"integer","value":"1.5"}]}}]}`:                    "/args/0: invalid value",
	`{"requests":[{"type":"execute","stmt":{"sql":"","named_args":[{"name":"a"}]}}]}`:                                  "invalid value",
	`{"requests":[{"type":"batch","batch":{"steps":[{"stmt":{"sql":""},"condition":{"type":"not"}}]}}]}`:               "cond is missing",
	`{"requests":[{"type":"batch","batch":{"steps":[{"stmt":{"sql":""},"condition":{"type":"error","step":0}}]}}]}`:    "not before it",
	`{"baton":"stale","requests":[]}`:                                                                                  "baton",
	`{"baton":"` + base64.RawURLEncoding.EncodeToString([]byte(`{"n":1,"tx":7}`)) + `","requests":[{"type":"close"}]}`: "baton",
}

func TestMalformed(t *testing.T) {
	check := func(body, want string) {
		if _, err := (Client{}).Pipeline(t.Context(), []byte(body)); !fault.Is(err, fault.InvalidArgument) || !strings.Contains(err.Error(), want) {
			t.Errorf("%.200s: %v, want %q", body, err, want)
		}
	}
	for body, want := range malformed {
		check(body, want)
	}
	check(`{"requests":[`+strings.Repeat(`{"type":"close"},`, maxElements)+`{"type":"close"}]}`, "65536 elements")
}

// FuzzParse checks that an accepted request or baton causes no panic in the code that runs before the
// database is called.
func FuzzParse(f *testing.F) {
	for body := range malformed {
		f.Add([]byte(body), []byte(`{"n":1}`))
	}
	valid, _ := json.Marshal(object{"requests": []any{object{"type": "batch", "batch": object{"steps": atomic("WITH a AS (SELECT ?2, :b) DELETE FROM t", "PRAGMA a.b(1);")}}}})
	f.Add(valid, []byte(`{"n":2,"sql":{"1":"U0VMRUNUIDE="},"tx":{"id":"8f","savepoints":["a"]}}`))
	f.Add([]byte(`{"requests":[{"type":"batch","batch":{"steps":[{"stmt":{"sql":"RELEASE :a","args":[{"type":"float","value":1e3}],`+
		`"named_args":[{"name":"a","value":{"type":"blob","base64":"AQ"}}]},"condition":{"type":"and","conds":[{"type":"is_autocommit"}]}}]}}]}`), []byte(`{"n":1}`))
	f.Fuzz(func(t *testing.T, body, baton []byte) {
		if s, err := (Client{}).resume(base64.RawURLEncoding.EncodeToString(baton), nil); err == nil {
			if _, err := (Client{}).resume(*s.suspend(t.Context()).Baton, nil); err != nil && s.Requests != 0 {
				t.Fatal(err)
			}
		}
		var p pipelineRequest
		if parse(body, &p) != nil {
			return
		}
		for _, r := range p.Requests {
			if r.Type != "batch" {
				continue
			}
			n := len(r.Batch.Steps)
			b := batchRun{s: new(stream), steps: r.Batch.Steps, results: make([]*result, n), errs: make([]error, n)}
			for i, step := range b.steps {
				b.holds(t.Context(), step.Condition)
				step.Condition.follows(i, true)
				if st, err := b.s.prepare(t.Context(), step.Stmt); err == nil {
					syntax.ParamNames(string(st.SQL))
					res := result{wantRows: true}
					if res.Row(slices.Collect(st.Params.All)); !json.Valid(res.Rows[0]) {
						t.Fatalf("invalid JSON: %s", res.Rows[0])
					}
				}
			}
		}
	})
}
