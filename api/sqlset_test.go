package api

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/wire"
)

// newShopFixture is like newOrdersFixture, and stores the statements of customer as the set "shop".
func newShopFixture(t *testing.T) *fixture {
	t.Helper()
	f := newOrdersFixture(t)
	f.runScript(`CREATE TABLE kissvdb_statements(set_name TEXT NOT NULL, name TEXT NOT NULL, sql TEXT NOT NULL,
			PRIMARY KEY(set_name, name));
		INSERT INTO kissvdb_statements VALUES ('staff', 'other', 'SELECT * FROM orders');` +
		shopText("add", "INSERT INTO orders VALUES (:_me, :item)") +
		shopText("mine", "SELECT item FROM orders WHERE owner = :_me"))
	return f
}

// shopText returns the SQL that stores a text in the set "shop".
func shopText(name, sql string) string {
	return "REPLACE INTO kissvdb_statements VALUES ('shop', '" + name + "', '" + strings.ReplaceAll(sql, "'", "''") + "');"
}

func (f *fixture) runScript(script string) {
	f.t.Helper()
	with := headers{"X-API-Key": signingKey, "Content-Type": "application/sql"}
	f.do("POST", "/v1/sql/exec", script, with).contains(f.t, `"rows_affected"`)
}

// useShop replaces the statements of a customer by the set "shop".
func useShop(c *access.Claims) { c.SQL.Set, c.SQL.Statements = "shop", nil }

func TestCallsOfASet(t *testing.T) {
	t.Parallel()
	f := newShopFixture(t)
	user := customer(t, 7, useShop)
	exec := func(body string) answer { return f.do("POST", "/v1/sql/exec", body, user) }
	query := func(body string) answer { return f.do("POST", "/v1/sql/query", body, user) }
	exec(callAddPen).want(t, 200, `{"rows_affected":1,"last_insert_id":2}`)
	exec(`{"statements":[`+callAddPen+`]}`).want(t, 200, `{"results":[{"rows_affected":1,"last_insert_id":3}]}`)
	query(`{"sql":"CALL mine","params":[]}`).want(t, 200, `{"rows":[{"item":"pen"},{"item":"pen"}],"columns":["item"]}`)
	exec(`{"sql":"CALL add"}`).contains(t, "needs for :item")
	exec(`{"sql":"CALL add","params":["pen"]}`).contains(t, "by name")
	exec(`{"sql":"CALL add","params":{"item":"pen","_me":8}}`).contains(t, "only the token sets")
	exec(`{"sql":"CALL mine"}`).contains(t, "only reads")
	query(callAddPen).contains(t, "SQLITE_READONLY")

	f.runScript(shopText("mine", "SELECT :_sub s, :_claim_sub c") + shopText("add", "DROP TABLE orders"))
	exec(callAddPen).want(t, 400, "invalid_argument")
	user["Accept"] = "application/x-ndjson"
	query(`{"sql":"CALL mine"}`).contains(t, "\n"+`{"s":"7","c":null}`+"\n")

	for _, removal := range []string{"DELETE FROM kissvdb_statements", "DROP TABLE kissvdb_statements"} {
		f.runScript(removal)
		query(`{"sql":"CALL mine"}`).want(t, 403, "forbidden")
		exec(callAddPen).want(t, 403, "forbidden")
	}
}

func TestArraysInCalls(t *testing.T) {
	t.Parallel()
	const each = "SELECT quote(value) FROM json_each(:list)"
	const list = `[9007199254740993, -9223372036854775808, 0.1, 5.0, "ñ😀\ud83d\ude00", true, null, [[1]], {"blob": "AQ"}]`
	const want = `[["9007199254740993"],["-9223372036854775808"],["0.1"],["5.0"],["'ñ😀😀'"],["1"],["NULL"],["'[[1]]'"],` +
		`["'{\"blob\":\"AQ\"}'"]]`
	texts := map[string]string{
		"each": each,
		"add":  "INSERT INTO orders SELECT :_me, value FROM json_each(:list) RETURNING hex(item)",
	}
	f := newShopFixture(t)
	f.runScript(shopText("each", texts["each"]) + shopText("add", texts["add"]))
	for _, claim := range []func(*access.Claims){useShop, func(c *access.Claims) { c.SQL.Statements = texts }} {
		user := customer(t, 7, claim)
		const call = `{"sql":"CALL each","rows":"arrays","params":{"list":` + list + `}}`
		f.do("POST", "/v1/sql/query", call, user).contains(t, want)
		events := f.openEvents("POST", "/v1/sql/live", call, user)
		if frame := events.frame(); !strings.Contains(frame, want) {
			t.Errorf("got %q, want %s", frame, want)
		}
		events.close()
		f.do("POST", "/v1/sql/exec", `{"sql":"CALL add","rows":"arrays","params":{"list":["é","a\u0000b"]}}`, user).
			contains(t, `[["C3A9"],["610062"]]`)
	}
}

func TestTextOfSeveralStatements(t *testing.T) {
	t.Parallel()
	f := newShopFixture(t)
	const newest = "SELECT item FROM orders WHERE rowid = last_insert_rowid()"
	f.runScript(shopText("swap", "DELETE FROM orders WHERE owner = :_me; INSERT INTO orders VALUES (:_me, :item);"+newest))
	swap := func(path, item string) answer {
		return f.do("POST", path, `{"sql":"CALL swap","rows":"arrays","params":{"item":`+item+`}}`, customer(t, 7, useShop))
	}
	swap("/v1/sql/exec", `"pen"`).contains(t, `[["pen"]]`)
	swap("/v1/sql/exec", `"ink"`).
		want(t, 200, `{"rows_affected":0,"last_insert_id":2,"columns":["item"],"types":[null],"rows":[["ink"]]}`)
	refused := swap("/v1/sql/exec", `null`)
	refused.contains(t, "SQLITE_CONSTRAINT_NOTNULL")
	if strings.Contains(refused.body, "operation") || strings.Contains(refused.body, "INSERT") {
		t.Errorf("the error shows the parts of the text: %s", refused.body)
	}
	swap("/v1/sql/query", `"cap"`).contains(t, "SQLITE_READONLY")
	f.wantOrders(7, `[{"item":"ink"}]`)

	// The query is valid as a part of the text, but that does not make it a write.
	f.do("POST", "/v1/sql/exec", `{"sql":"`+newest+`"}`, headers{"X-API-Key": signingKey}).contains(t, "only reads")
}

func TestCallOfASetStandsAlone(t *testing.T) {
	t.Parallel()
	f := newShopFixture(t)
	writer := customer(t, 7, func(c *access.Claims) {
		useShop(c)
		c.Write = []string{"sql"}
	})
	begun := f.do("POST", "/v1/sql/begin", `{"timeout_ms":60000,"mode":"deferred"}`, writer)
	tx := `"transaction":` + string(wire.Lookup([]byte(begun.body), "transaction"))
	const add, other = `"sql":"CALL add","params":{"item":"pen"}`, `{"sql":"DELETE FROM orders"}`
	for _, user := range []headers{writer, customer(t, 7, useShop)} {
		for _, request := range [][2]string{
			{"exec", `{"statements":[{` + add + `},{` + add + `}]}`},
			{"exec", `{"statements":[{` + add + `},` + other + `]}`},
			{"exec", `{"statements":[` + other + `,{` + add + `}]}`},
			{"exec", `{"statements":[{` + add + `,"expect_rows":1}]}`},
			{"exec", `{"statements":[{` + add + `}],` + tx + `}`},
			{"exec", `{` + add + `,"expect_rows":1}`},
			{"exec", `{` + add + `,` + tx + `}`},
			{"redo", `{` + add + `,` + tx + `}`},
			{"query", `{"sql":"CALL mine",` + tx + `}`},
		} {
			if a := f.do("POST", "/v1/sql/"+request[0], request[1], user); a.status != 403 {
				t.Errorf("%s: %d %s", request, a.status, a.body)
			}
		}
	}
	f.do("POST", "/v1/sql/exec", callAddPen, writer).want(t, 200, `{"rows_affected":1,"last_insert_id":2}`)
}

// Each statement of a text has its own copy of a parameter in the log.
func TestCalledTextCountsAsBody(t *testing.T) {
	t.Parallel()
	f := newShopFixture(t)
	f.runScript(shopText("long", strings.Repeat("DELETE FROM orders WHERE item = :item;", 40)))
	user := customer(t, 7, func(c *access.Claims) {
		useShop(c)
		c.Rate.Bytes = 50000
	})
	call := func(size int) answer {
		return f.do("POST", "/v1/sql/exec", `{"sql":"CALL long","params":{"item":"`+strings.Repeat("x", size)+`"}}`, user)
	}
	call(30000).want(t, 413, "payload_too_large")
	call(25000).contains(t, `"rows_affected":0`)
	call(1).want(t, 429, "rate_limited")
}

func TestLiveCallFollowsItsText(t *testing.T) {
	t.Parallel()
	f := newShopFixture(t)
	f.runScript(shopText("one", "SELECT 1 n"))
	user := customer(t, 8, useShop)
	f.do("POST", "/v1/sql/live", callAddPen, user).contains(t, "SQLITE_READONLY")
	calls := strings.Repeat(`{"sql":"CALL one"},`, 15) + `{"sql":"CALL mine","params":{"later":"!"}}`
	events := f.subscribe(`{"statements":[`+calls+`]}`, user)
	events.wantEvent("result", `[{"item":"hidden"}]`)
	f.runScript("ALTER TABLE orders RENAME item TO product; CREATE TABLE wishes (item);" +
		shopText("mine", "SELECT product || :later p FROM orders WHERE owner = :_me"))
	events.wantEvent("result", `null,{"rows":[{"p":"hidden!"}]`)
	f.runScript(shopText("mine", "SELECT item FROM wishes"))
	events.wantEvent("result", `null,{"rows":[]`)
	f.runScript("INSERT INTO wishes VALUES ('kite')")
	events.wantEvent("result", `[{"item":"kite"}]`)
	f.runScript("DELETE FROM kissvdb_statements WHERE name = 'mine'")
	events.wantEvent("error", `"error":"forbidden"`, `"operation":15`)
}

func TestLiveCallPaysForUnusedParams(t *testing.T) {
	t.Parallel()
	shop := newShopFixture(t)
	f := newFixtureOn(t, shop.node, func(c *Config) { c.APIKey, c.BodyMemory = signingKey, 1<<20 })
	user, params := customer(t, 7, useShop), `"params":{"later":"`+strings.Repeat("x", 400000)+`"}`
	f.subscribe(`{"sql":"CALL mine",`+params+`}`, user).wantEvent("result")
	f.do("POST", livePath, `{"sql":"CALL add",`+params+`}`, user).want(t, 503, "overloaded")
}

func TestLiveCallsOfDifferentUsersShareRuns(t *testing.T) {
	t.Parallel()
	f := newShopFixture(t)
	f.runScript(shopText("sold", "SELECT count(*) n FROM orders"))
	viewers := make([]*eventReader, 20)
	for user := range viewers {
		viewers[user] = f.subscribe(fmt.Sprintf(`{"sql":"CALL sold","params":{"unused":%d}}`, user), customer(t, user, useShop))
		viewers[user].wantEvent("result", `"n":1`)
	}
	f.runScript("INSERT INTO orders VALUES (7, 'pen')")
	for _, viewer := range viewers {
		viewer.wantEvent("result", `"n":2`)
	}
	metrics := f.do("GET", "/v1/metrics", "", headers{"X-API-Key": signingKey})
	_, value, _ := strings.Cut(metrics.body, "\nkissvdb_sql_live_runs_total ")
	var runs int
	if _, err := fmt.Sscan(value, &runs); err != nil || runs >= len(viewers) {
		t.Errorf("two results for each of %d viewers took %d runs: %v", len(viewers), runs, err)
	}
}

func TestTimeoutOfACallKeepsTheLimitOnSteps(t *testing.T) {
	if testing.Short() {
		t.Skip("too slow for -short: the call runs until it reaches the limit on steps")
	}
	t.Parallel()
	f := newShopFixture(t)
	f.runScript(shopText("slow",
		"INSERT INTO orders SELECT :_me, sum(length(zeroblob(2000000) || value)) FROM generate_series(1, 1e9)"))
	user := customer(t, 7, useShop)
	user[timeoutHeader] = "60000"
	f.do("POST", "/v1/sql/exec", `{"sql":"CALL slow"}`, user).has(t, 400, "100 million steps")
}
