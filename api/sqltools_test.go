package api

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// TestRowFormats checks the row format options that database tools rely on.
func TestRowFormats(t *testing.T) {
	t.Parallel()
	f := newSQLFixture(t)
	for _, tc := range []struct{ path, body, want string }{
		{queryPath, `{"sql":"SELECT 1 AS a, x'0102' AS a, 'AQI=' AS b, 9007199254740993 AS c, 9007199254740992 AS d, id FROM (SELECT 1), t LEFT JOIN (SELECT 2)","rows":"arrays"}`,
			`{"columns":["a","a","b","c","d","id"],"types":[null,null,null,null,null,"INTEGER"],"rows":[]}`},
		{queryPath, `{"sql":"SELECT 1 AS a, x'0102' AS a, 'AQI=' AS b, 9007199254740993 AS c","rows":"arrays"}`,
			`{"columns":["a","a","b","c"],"types":[null,null,null,null],"rows":[[1,{"blob":"AQI="},"AQI=",9007199254740993]]}`},
		{queryPath, `{"sql":"SELECT -9007199254740993 AS c, 9007199254740992 AS d","rows":null,"big_integers":"strings"}`,
			`{"rows":[{"c":"-9007199254740993","d":9007199254740992}],"columns":["c","d"]}`},
		{execPath, `{"sql":"INSERT INTO t VALUES (9007199254740993, x'') RETURNING id, v, id","rows":"arrays","big_integers":"strings"}`,
			`{"rows_affected":1,"last_insert_id":"9007199254740993","columns":["id","v","id"],"types":["INTEGER",null,"INTEGER"],"rows":[["9007199254740993",{"blob":""},"9007199254740993"]]}`},
		{queryPath, `{"sql":"SELECT :a AS a, @b AS b, $a AS c, ?7 AS d, :a AS e","params":{"a":1,":a":5,"b":{"blob":"AQI"},"7":null,"unused":2}}`,
			`{"rows":[{"a":1,"b":"AQI","c":1,"d":null,"e":1}],"columns":["a","b","c","d","e"]}`},
		{execPath, `{"statements":[{"sql":"UPDATE t SET v = :v WHERE id > :id","params":{"id":5,"v":"ñ"}}]}`,
			`{"results":[{"rows_affected":1,"last_insert_id":0}]}`},
		{"/v1/tx", `{"operations":[{"op":"sql.exec","sql":"DELETE FROM t WHERE v = $v","params":{"v":"ñ"}}]}`,
			`{"results":[{"rows_affected":1,"last_insert_id":0}]}`},
	} {
		f.post(tc.path, tc.body).want(t, 200, tc.want)
	}
	for body, want := range map[string]string{
		`{"sql":"SELECT :a","params":{"A":1}}`:           `params has no \"a\", which the statement needs for :a`,
		`{"sql":"SELECT ?","params":{"a":1}}`:            `a ? has no name`,
		`{"sql":"SELECT 1","rows":"array"}`:              `rows must be \"objects\" or \"arrays\"`,
		`{"sql":"SELECT 1","big_integers":true}`:         `big_integers must be a string`,
		`{"sql":"SELECT :a","params":{"a":{"x":"AQI"}}}`: `unsupported parameter type`,
		`{"sql":"SELECT :a","params":{"a":[1]}}`:         `an array works only in the request of a CALL`,
		`{"sql":"SELECT ?","params":[[1]]}`:              `json_each`,
	} {
		if a := f.post(queryPath, body); a.status/100 != 4 || !strings.Contains(a.body, want) {
			t.Errorf("%s: %d %s", body, a.status, a.body)
		}
	}
}

// TestScript checks that an SQL script gives the same results whether it is sent as JSON or as
// application/sql, and that a script which fails has no effect.
func TestScript(t *testing.T) {
	t.Parallel()
	f := newSQLFixture(t)
	const text = "-- a script\nBEGIN;\nINSERT INTO t VALUES (1, 'a;b');\nSELECT v FROM t;\nCOMMIT;\n"
	want := `{"statements":4,"rows_affected":1,"last_insert_id":1,"results":[{"rows_affected":0,"last_insert_id":0},{"rows_affected":1,"last_insert_id":1},` +
		`{"rows_affected":0,"last_insert_id":1,"rows":[{"v":"a;b"}]},{"rows_affected":0,"last_insert_id":1}]}`
	f.do("POST", execPath, text, headers{"Content-Type": "application/sql; charset=utf-8"}).want(t, 200, want)
	f.post(execPath, `{"sql":"DELETE FROM t"}`)
	f.post(execPath, `{"script":true,"sql":`+string(appendString(nil, text))+`}`).want(t, 200, want)
	f.post(execPath, `{"script":true,"sql":"INSERT INTO t VALUES (:a, :b); UPDATE t SET v = :b","params":{"a":2,"b":"c"}}`)
	f.post(queryPath, `{"sql":"SELECT count(*) AS n FROM t WHERE v = 'c'"}`).want(t, 200, `{"rows":[{"n":2}],"columns":["n"]}`)
	for text, want := range map[string]string{
		"INSERT INTO t VALUES (9, 9);\nINSERT INTO t VALUES (1, 1);": `"message":"statement 2, INSERT INTO t VALUES (1, 1): UNIQUE constraint failed: t.id"`,
		"SELECT 1; INSERT INTO t VALUES (9, 9) oops":                 `"message":"statement 2, INSERT INTO t VALUES (9, 9) oops: near \"oops\": syntax error"`,
		"-- nothing": "the script has no statement",
		"SELECT '\xe9t\xe9 sans accents, ou presque'":      "contains invalid bytes",
		"DELETE FROM t; PRAGMA foreign_keys=OFF; SELECT ?": "the statement takes 1 parameters, 0 are given",
	} {
		if a := f.do("POST", execPath, text, headers{"Content-Type": "application/sql"}); a.status != 400 || !strings.Contains(a.body, want) {
			t.Errorf("%s: %d %s", text, a.status, a.body)
		}
	}
	f.post(queryPath, `{"sql":"SELECT count(*) AS n FROM t"}`).want(t, 200, `{"rows":[{"n":2}],"columns":["n"]}`)
}

// lines sends a query and requests its rows as NDJSON.
func (f *fixture) lines(t *testing.T, body string) *http.Response {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), "POST", "http://"+f.addr+queryPath, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Accept", "application/x-ndjson")
	res, err := f.client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { res.Body.Close() })
	return res
}

// TestRowsAsLines checks that a result streamed as NDJSON can exceed the row limit of a JSON response. An
// error before the first row must get an error status, and a later error must be sent as the last line.
func TestRowsAsLines(t *testing.T) {
	t.Parallel()
	f := newSQLFixture(t)
	all := func(body string) (*http.Response, string) {
		res := f.lines(t, body)
		text, err := io.ReadAll(res.Body)
		if err != nil {
			t.Fatal(err)
		}
		return res, string(text)
	}
	res, text := all(`{"sql":"SELECT value, 'x' AS x FROM generate_series(1, 200000)","rows":"arrays"}`)
	if want := `{"columns":["value","x"],"types":[null,null]}`; strings.Count(text, "\n") != 200_001 ||
		!strings.HasPrefix(text, want) || !strings.HasSuffix(text, "\n[200000,\"x\"]\n") {
		t.Errorf("%d lines, from %.90s to %s, want %s", strings.Count(text, "\n"), text, text[len(text)-30:], want)
	}
	if res.Header.Get("Kiss-Offset") != "1" || res.Header.Get("Content-Type") != "application/x-ndjson" {
		t.Errorf("header %v", res.Header)
	}
	if _, text := all(`{"sql":"SELECT abs(iif(value < 3, value, -9223372036854775808)) AS a FROM generate_series(1, 9)"}`); !strings.Contains(text,
		"\n{\"a\":1}\n{\"a\":2}\n{\"error\":\"sqlite_error\",\"message\":\"integer overflow\"") || !strings.HasSuffix(text, "}\n") {
		t.Error(text)
	}
	for _, body := range []string{`{"sql":"SELECT * FROM missing"}`, `{"sql":"DELETE FROM t"}`, `{"sql":"SELECT abs(-9223372036854775808)"}`} {
		if res, text := all(body); res.StatusCode != 400 || !strings.HasPrefix(text, `{"error":`) {
			t.Errorf("%s: %d %s", body, res.StatusCode, text)
		}
	}
}

// TestSlowReaderOfRows checks that a query ends when its client disconnects, and that a slow reader sees a
// consistent snapshot during concurrent writes.
func TestSlowReaderOfRows(t *testing.T) {
	t.Parallel()
	f := newSQLFixture(t)
	f.post(execPath, `{"sql":"INSERT INTO t SELECT value, hex(zeroblob(500)) FROM generate_series(1, 20000)"}`).want(t, 200, `{"rows_affected":20000,"last_insert_id":20000}`)
	res := f.lines(t, `{"sql":"SELECT * FROM t ORDER BY id"}`)
	if _, err := res.Body.Read(make([]byte, 100)); err != nil {
		t.Fatal(err)
	}
	f.post(execPath, `{"sql":"DELETE FROM t"}`).want(t, 200, `{"rows_affected":20000,"last_insert_id":0}`)
	rest, err := io.ReadAll(res.Body)
	if err != nil || !strings.Contains(string(rest[len(rest)-1100:]), `"id":20000`) {
		t.Errorf("%v, ends with %s", err, rest[max(0, len(rest)-100):])
	}
	res = f.lines(t, `{"sql":"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n) SELECT i FROM n"}`)
	if _, err := res.Body.Read(make([]byte, 100)); err != nil {
		t.Fatal(err)
	}
	res.Body.Close()
	testenv.Until(t, func() bool { return f.node.SQL.Running() == 0 })
}
