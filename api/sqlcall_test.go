package api

import (
	"fmt"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/node"
)

const callAddPen = `{"sql":"CALL add","params":{"item":"pen"}}`

// newOrdersFixture returns a server whose table of orders has one row, which belongs to user 8.
func newOrdersFixture(t *testing.T) *fixture {
	t.Helper()
	f := newKeyedFixture(t)
	const script = "CREATE TABLE orders (owner, item NOT NULL); INSERT INTO orders VALUES (8, 'hidden')"
	with := headers{"X-API-Key": signingKey, "Content-Type": "application/sql"}
	f.do("POST", "/v1/sql/exec", script, with).contains(t, `"rows_affected":1`)
	return f
}

// customer returns the headers of a user who may add and list their own orders. change may alter the token.
func customer(t testing.TB, user int, change func(*access.Claims)) headers {
	t.Helper()
	claims := access.Claims{SQL: access.SQLClaim{
		Params: fmt.Appendf(nil, `{"_me":%d}`, user),
		Statements: map[string]string{
			"add":  "INSERT INTO orders VALUES (:_me, :item)",
			"mine": "SELECT item FROM orders WHERE owner = :_me",
		},
	}}
	claims.Subject, claims.ExpiresAt = strconv.Itoa(user), jwt.NewNumericDate(time.Now().Add(time.Hour))
	if change != nil {
		change(&claims)
	}
	text, err := access.Sign(signingKey, claims)
	if err != nil {
		t.Fatal(err)
	}
	return headers{"Authorization": "Bearer " + text}
}

func (f *fixture) wantOrders(user int, rows string) {
	f.t.Helper()
	a := f.do("POST", "/v1/sql/query", `{"sql":"CALL mine"}`, customer(f.t, user, nil))
	a.want(f.t, 200, `{"rows":`+rows+`,"columns":["item"]}`)
}

func TestCallsReachOnlyTheRowsOfTheirBearer(t *testing.T) {
	t.Parallel()
	f := newOrdersFixture(t)
	user := customer(t, 7, nil)
	exec := func(body string) answer { return f.do("POST", "/v1/sql/exec", body, user) }
	exec(callAddPen).want(t, 200, `{"rows_affected":1,"last_insert_id":2}`)
	exec(`{"statements":[{"sql":"CALL add","params":{"item":"a"}},{"sql":"CALL add","params":{"item":":_me"}}]}`).
		contains(t, `"last_insert_id":4`)
	for _, failing := range []string{
		`{"sql":"CALL add"}`, `{"sql":"CALL add","params":{"item":null}}`, `{"sql":"CALL mine"}`, `{"sql":"CALL other"}`,
		`{"sql":"CALL add","params":{"item":"b"},"expect_rows":2}`,
	} {
		exec(`{"statements":[`+callAddPen+`,`+failing+`]}`).contains(t, `"operation":1`)
	}
	f.do("POST", "/v1/sql/query", callAddPen, user).contains(t, "SQLITE_READONLY")
	f.wantOrders(7, `[{"item":"pen"},{"item":"a"},{"item":":_me"}]`)
	f.wantOrders(8, `[{"item":"hidden"}]`)

	other := customer(t, 8, nil)
	other["Accept"] = "application/x-ndjson"
	f.do("POST", "/v1/sql/query", `{"sql":"CALL mine"}`, other).
		want(t, 200, `{"columns":["item"],"types":[null]}`+"\n"+`{"item":"hidden"}`+"\n")
	f.do("POST", "/v1/sql/query", `{"sql":"SELECT * FROM orders"}`, other).want(t, 403, "forbidden")
}

func TestLiveCalls(t *testing.T) {
	t.Parallel()
	f := newOrdersFixture(t)
	user := customer(t, 7, func(c *access.Claims) {
		c.SQL.Statements["sold"] = "SELECT count(*) n FROM orders WHERE item = :item"
	})
	f.do("POST", "/v1/sql/live", `{"sql":"CALL mine","params":{"_me":8}}`, user).want(t, 400, "invalid_argument")
	f.do("POST", "/v1/sql/live", callAddPen, user).contains(t, "SQLITE_READONLY")

	const both = `{"statements":[{"sql":"CALL mine"},{"sql":"CALL sold","params":{"item":"pen"}}]}`
	events := f.openEvents("POST", "/v1/sql/live", both, user)
	defer events.close()
	want := func(mine string, sold int) {
		t.Helper()
		results := fmt.Sprintf(`"results":[%s,{"rows":[{"n":%d}],"columns":["n"]}]`, mine, sold)
		if frame := events.frame(); !strings.Contains(frame, results) {
			t.Fatalf("got %q, want %s", frame, results)
		}
	}
	want(`{"rows":[],"columns":["item"]}`, 0)
	f.do("POST", "/v1/sql/query", `{"sql":"CALL sold","params":{"item":"hidden"}}`, user).contains(t, `"n":1`)
	f.do("POST", "/v1/sql/exec", callAddPen, customer(t, 8, nil))
	want(`null`, 1)
	f.do("POST", "/v1/sql/exec", callAddPen, user)
	want(`{"rows":[{"item":"pen"}],"columns":["item"]}`, 2)
}

func TestCallParams(t *testing.T) {
	t.Parallel()
	f := newKeyedFixture(t)
	for _, tt := range []struct {
		columns, params string
		status          int
		want            string
	}{
		{":_me", `null`, 200, `[[7]]`},
		{":_me", `[ ]`, 200, `[[7]]`},
		{":_me", `{}`, 200, `[[7]]`},
		{":_me", `{"me":8,"unused":8}`, 200, `[[7]]`},
		{":a, @_me, $a, $_me, :_me, :a, #_me", `{"a":8}`, 200, `[[8,7,8,7,7,8,7]]`},
		{"'?', /* :a ?1 */ :_me", `{"a":8}`, 200, `[["?",7]]`},
		{":_big, hex(:_blob), :_none, :a", `{"a":null}`, 200, `[[9007199254740993,"0102",null,null]]`},
		{":_me", `{"_me":8}`, 400, "only the token sets"},
		{":_me", `{"\u005fme":8}`, 400, "only the token sets"},
		{":_me", `{":_me":8}`, 400, "ASCII letter"},
		{"@_me", `{"@_me":8}`, 400, "ASCII letter"},
		{"$_me", `{"$_me":8}`, 400, "ASCII letter"},
		{":_me", `{"1":8}`, 400, "ASCII letter"},
		{":_me", `{"":8}`, 400, "ASCII letter"},
		{":_me", `{"é":8}`, 400, "ASCII letter"},
		{":_me", `[8]`, 400, "by name"},
		{":_me", `[null]`, 400, "by name"},
		{":_me", `[[8]]`, 400, "by name"},
		{":a, typeof(:a)", `{"a":[ 1.0, {"b": [null, "<\u00e9"]} ]}`, 200, `[["[1.0,{\"b\":[null,\"<\\u00e9\"]}]","text"]]`},
		{":a", `{"a":[]}`, 200, `[["[]"]]`},
		{":a", `{"a":{"b":[]}}`, 400, "unsupported parameter type"},
		{":a", `{"a":["\ud800"]}`, 400, "surrogate"},
		{":_me", `8`, 422, "params must be"},
		{":a", `null`, 400, "needs for :a"},
		{":a", `{"A":1}`, 400, "needs for :a"},
		{":_ME", `null`, 400, "needs :_ME"},
		{":_other", `{"_other":8}`, 400, "needs :_other"},
		{"?", `[]`, 400, "only have named parameters"},
		{":_me, ?1", `null`, 400, "only have named parameters"},
		{":_me, ?1", `{"1":8}`, 400, "only have named parameters"},
		{":_me, $1", `{"1":8}`, 400, "whose name must begin"},
	} {
		user := customer(t, 7, func(c *access.Claims) {
			c.SQL.Params = []byte(`{"_me":7,"_big":9007199254740993,"_blob":{"blob":"AQI"},"_none":null}`)
			c.SQL.Statements["s"] = "SELECT " + tt.columns
		})
		a := f.do("POST", "/v1/sql/query", `{"sql":"CALL s","rows":"arrays","params":`+tt.params+`}`, user)
		if a.status != tt.status || !strings.Contains(a.body, tt.want) {
			t.Errorf("%+v: %d %s", tt, a.status, a.body)
		}
	}
}

func TestStatementsGrantNothingElse(t *testing.T) {
	t.Parallel()
	t.Run("token", func(t *testing.T) { testGrantsOnlyCalls(t, customer(t, 7, nil)) })
	t.Run("set", func(t *testing.T) { testGrantsOnlyCalls(t, customer(t, 7, useShop)) })
}

func testGrantsOnlyCalls(t *testing.T, user headers) {
	f := newShopFixture(t)
	head := f.node.Offset()
	refused := [][2]string{
		{"/v1/sql/query", `{"sql":"CALL mine","transaction":"1"}`},
		{"/v1/sql/exec", `{"sql":"CALL add","params":{"item":1},"transaction":""}`},
		{"/v1/sql/exec", `{"sql":"CALL add","params":{"item":1},"script":true}`},
		{"/v1/sql/exec", `{"statements":[` + callAddPen + `,{"sql":"DELETE FROM orders"}]}`},
		{"/v1/sql/live", `{"statements":[{"sql":"CALL mine"},{"sql":"SELECT * FROM orders"}]}`},
		{"/v1/sql/redo", callAddPen},
		{"/v1/sql/begin", `{}`},
		{"/v1/sql/begin", `{"mode":"read"}`},
		{"/v1/sql/commit", `{"transaction":"1"}`},
		{"/v1/sql/rollback", `{"transaction":"1"}`},
		{"/v1/sql/abort", ``},
		{"/v1/tx", `{"operations":[{"op":"sql.exec","sql":"CALL add","params":{"item":1}}]}`},
		{"/v2/pipeline", `{"requests":[{"type":"execute","stmt":{"sql":"CALL mine"}}]}`},
		{"/v3/pipeline", `{"requests":[]}`},
		{"/v3/cursor", `{"batch":{"steps":[]}}`},
	}
	for _, text := range []string{
		"SELECT item FROM orders WHERE owner = :_me", "DELETE FROM orders", "CALL other", "CALL Mine", "call mine",
		" CALL mine", "CALL  mine", "CALL mine;", "CALL mine OR 1", "CALL mine()", "CALL ", "EXPLAIN CALL mine", "",
	} {
		for _, path := range []string{"/v1/sql/query", "/v1/sql/exec", "/v1/sql/live"} {
			refused = append(refused, [2]string{path, `{"sql":"` + text + `"}`})
		}
	}
	for _, request := range refused {
		if a := f.do("POST", request[0], request[1], user); a.status != 403 {
			t.Errorf("%s: %d %s", request, a.status, a.body)
		}
	}
	for _, ambiguous := range []string{
		`{"sql":"CALL mine","sql":"SELECT * FROM orders"}`, `{"sql":"SELECT * FROM orders","sql":"CALL mine"}`,
		`{"sql":"CALL mine","SQL":"SELECT * FROM orders"}`, `{"sql":"CALL mine","Params":{"_me":8}}`,
		`{"sql":"CALL mine","params":{"_me":8},"params":{}}`,
	} {
		if a := f.do("POST", "/v1/sql/query", ambiguous, user); a.status >= 500 || strings.Contains(a.body, "hidden") {
			t.Errorf("%s: %d %s", ambiguous, a.status, a.body)
		}
	}
	f.do("GET", "/v1/stream?tables=orders", "", user).want(t, 403, "forbidden")
	if events := f.history("since=0", user); strings.Contains(events, "orders") {
		t.Errorf("the stream has SQL events: %s", events)
	}
	user["Content-Type"] = "application/sql"
	f.do("POST", "/v1/sql/exec", "DELETE FROM orders", user).want(t, 403, "forbidden")
	if f.node.Offset() != head {
		t.Errorf("the offset has moved from %d to %d", head, f.node.Offset())
	}
}

func TestCallsBesideAccessToSQL(t *testing.T) {
	t.Parallel()
	f := newOrdersFixture(t)
	begin := func(mode string, user headers) string {
		a := f.do("POST", "/v1/sql/begin", `{"timeout_ms":60000,"mode":"`+mode+`"}`, user)
		return `"transaction":` + string(wire.Lookup([]byte(a.body), "transaction"))
	}
	reader := customer(t, 7, func(c *access.Claims) { c.Read = []string{"sql"} })
	f.do("POST", "/v1/sql/query", `{"sql":"SELECT * FROM orders"}`, reader).contains(t, "hidden")
	f.do("POST", "/v1/sql/exec", `{"sql":"DELETE FROM orders"}`, reader).want(t, 403, "forbidden")
	f.do("POST", "/v1/sql/exec", callAddPen, reader).contains(t, `"rows_affected":1`)
	tx := begin("read", reader)
	f.do("POST", "/v1/sql/query", `{"sql":"CALL mine",`+tx+`}`, reader).contains(t, `"pen"`)
	f.do("POST", "/v1/sql/exec", `{"statements":[`+callAddPen+`],`+tx+`}`, reader).want(t, 403, "forbidden")

	writer := customer(t, 9, func(c *access.Claims) { c.Write = []string{"sql"} })
	tx = begin("immediate", writer)
	f.do("POST", "/v1/sql/exec", `{"statements":[{"sql":"DELETE FROM orders"},`+callAddPen+`],`+tx+`}`, writer)
	f.do("POST", "/v1/sql/commit", `{`+tx+`}`, writer).want(t, 200, `{"ok":true}`)
	f.wantOrders(7, `[]`)
	f.wantOrders(9, `[{"item":"pen"}]`)

	f.do("POST", "/v1/sql/query", `{"sql":"CALL mine"}`, headers{"X-API-Key": signingKey}).contains(t, "syntax error")
}

func TestCallWithAPIKeyNamesRemedy(t *testing.T) {
	t.Parallel()
	f := newPublicFixture(t, nil)
	for _, request := range [][2]string{
		{queryPath, callTotal}, {livePath, callTotal}, {"/v1/sql/exec", callTotal},
		{"/v1/sql/exec", `{"statements":[{"sql":"DELETE FROM votes"},` + callTotal + `]}`},
	} {
		a := f.do("POST", request[0], request[1], headers{"X-API-Key": signingKey})
		a.want(t, 400, "sqlite_error")
		a.contains(t, "syntax error; CALL needs a token")
	}
}

func TestRetriedCallRunsOnce(t *testing.T) {
	t.Parallel()
	f := newOrdersFixture(t)
	add := func(user int, change func(*access.Claims)) answer {
		with := customer(t, user, change)
		with["Idempotency-Key"] = "k"
		return f.do("POST", "/v1/sql/exec", callAddPen, with)
	}
	first := add(7, nil)
	add(7, func(c *access.Claims) {
		c.SQL.Statements["more"], c.SQL.Params = "SELECT :_team", []byte(`{"_team":1,"_me":7}`)
	}).want(t, 200, first.body)
	add(7, func(c *access.Claims) { c.SQL.Statements["add"] += " RETURNING 1" }).contains(t, "idempotency_mismatch")
	add(7, func(c *access.Claims) { c.SQL.Params = []byte(`{"_me":9}`) }).contains(t, "idempotency_mismatch")
	add(9, nil).want(t, 200, `{"rows_affected":1,"last_insert_id":3}`)
	f.wantOrders(7, `[{"item":"pen"}]`)
}

// TestCalledStatementsCountAsBody uses a statement that changes nothing, so that no stored bytes are charged.
func TestCalledStatementsCountAsBody(t *testing.T) {
	t.Parallel()
	f := newOrdersFixture(t)
	call := func(times int, rate access.Rate) answer {
		user := customer(t, 7, func(c *access.Claims) {
			c.SQL.Statements["long"] = "DELETE FROM orders WHERE item = '" + strings.Repeat("x", 30000) + "'"
			c.Rate = rate
		})
		calls := strings.Repeat(`,{"sql":"CALL long"}`, times)
		return f.do("POST", "/v1/sql/exec", `{"statements":[`+calls[1:]+`]}`, user)
	}
	call(40, access.Rate{}).want(t, 413, "payload_too_large")
	call(20, access.Rate{Bytes: 2000}).contains(t, `"rows_affected":0`)
	call(1, access.Rate{Bytes: 2000}).want(t, 429, "rate_limited")
}

// The time of a write is charged when it ends, so a bearer must not be able to queue many writes before that.
func TestCallsOfOneBearerTakeTurns(t *testing.T) {
	t.Parallel()
	n := openNodeWith(t, node.Config{Events: event.Config{BufferSize: 100}, SQL: sqlite.Config{Open: true}})
	f := newFixtureOn(t, n, func(c *Config) { c.APIKey, c.RequestTimeout = signingKey, 4*time.Second })
	exec := func(body string, with headers) answer { return f.do("POST", "/v1/sql/exec", body, with) }
	exec(`{"sql":"CREATE TABLE orders (owner, item)"}`, headers{"X-API-Key": signingKey}).contains(t, "rows_affected")
	limited := func(c *access.Claims) { c.Rate.Requests = 1000 }
	busy := customer(t, 7, limited)
	request := httptest.NewRequestWithContext(t.Context(), "POST", "/v1/sql/exec", nil)
	request.Header.Set("Authorization", busy["Authorization"])
	sender, err := f.server.router.auth.identify(request)
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		leave, err := f.server.router.limiter.Enter(t.Context(), sender.token, access.Calls)
		if err != nil {
			t.Fatal(err)
		}
		defer leave()
	}
	exec(callAddPen, busy).want(t, 429, "rate_limited")
	f.do("POST", "/v1/sql/query", `{"sql":"CALL mine"}`, busy).contains(t, `"rows":[]`)
	exec(callAddPen, customer(t, 8, limited)).contains(t, `"rows_affected":1`)
	unrestricted := customer(t, 7, func(c *access.Claims) { c.Rate.Requests, c.Write = 1000, []string{"sql"} })
	exec(callAddPen, unrestricted).contains(t, `"rows_affected":1`)
}
