package api

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

func repeatJoined(part string, n int) string { return strings.Repeat(part+",", n-1) + part }

// deepFilter has 13 KB, and takes more than 200 KB once it is parsed.
var deepFilter = `{"$or":[` + repeatJoined(`{"$not":{"$not":{"$not":{"$not":{"$not":{"a":2}}}}}}`, 250) + `]}`

// TestExpansionWaitsForMemory checks that a body which the budget would ignore is charged for what it stands for.
func TestExpansionWaitsForMemory(t *testing.T) {
	const sparse = `"sql":"INSERT INTO t VALUES(?32766)","params":{"32766":1}`
	stored := `{"type":"store_sql","sql_id":1,"sql":"DELETE FROM t --` + strings.Repeat("x", 8000) + `"}`
	steps := []string{`{"stmt":{"sql_id":1}}`}
	for i := range 20 {
		steps = append(steps, fmt.Sprintf(`{"condition":{"type":"ok","step":%d},"stmt":{"sql_id":1}}`, i))
	}
	for name, c := range map[string]struct{ path, body string }{
		"statement":                  {"/v1/sql/exec", `{` + sparse + `}`},
		"script":                     {"/v1/sql/exec", `{"script":true,` + sparse + `}`},
		"lookalike of a transaction": {"/v1/sql/exec", `{"sql":"INSERT INTO t VALUES(?32766)","params":{"transaction":1,"32766":1}}`},
		"query":                      {queryPath, `{"sql":"SELECT ?32766","params":{"32766":1}}`},
		"transaction":                {"/v1/tx", `{"operations":[{"op":"sql.exec",` + sparse + `}]}`},
		"stored text": {
			"/v2/pipeline", `{"requests":[` + stored + `,{"type":"batch","batch":{"steps":[` + strings.Join(steps, ",") + `]}}]}`,
		},
		"sequence": {"/v2/pipeline", `{"requests":[{"type":"sequence","sql":"` + strings.Repeat("SELECT 1;", 500) + `"}]}`},
		"find":     {"/v1/doc/c/find", `{"filter":` + deepFilter + `}`},
		"update":   {"/v1/doc/c/update", `{"filter":` + deepFilter + `,"set":{"b":1}}`},
		"delete":   {"/v1/doc/c/delete", `{"filter":` + deepFilter + `}`},
	} {
		t.Run(name, func(t *testing.T) {
			if len(c.body) > smallTransfer {
				t.Fatalf("the body has %d bytes", len(c.body))
			}
			f := newSQLTxFixture(t, smallBudget)
			release := f.occupyBudget()
			var got answer
			var wg sync.WaitGroup
			wg.Go(func() { got = f.post(c.path, c.body) })
			f.untilWaiting(1)
			release()
			wg.Wait()
			if got.status != 200 || strings.Contains(got.body, `"message"`) {
				t.Errorf("got %d %.200s", got.status, got.body)
			}
		})
	}
}

// TestLockHolderPassesExpansions checks that the holder of the write lock waits neither for the memory nor for the turn of
// its token that a write behind it holds, if one of the two requests has expanded.
func TestLockHolderPassesExpansions(t *testing.T) {
	large := `"sql":"DELETE FROM orders WHERE item = ?","params":["` + strings.Repeat("x", 2*largeBody-100) + `"]}`
	expanding := `"script":true,"params":{"32766":1},"sql":"` + strings.Repeat("SELECT ?32766;", 40) + `"}`
	for _, c := range []struct{ waiting, holding string }{{large, expanding}, {expanding, large}} {
		f := newFixtureOn(t, openSQLNode(t), func(cfg *Config) { cfg.APIKey, cfg.MaxBodyBytes = signingKey, 4<<20 })
		limited := customer(t, 7, func(c *access.Claims) {
			c.SQL, c.Write, c.Rate = access.SQLClaim{}, []string{"sql"}, access.Rate{Requests: 1000}
		})
		post := func(route, body string) answer { return f.do("POST", "/v1/sql/"+route, body, limited) }
		wantOK(t, "creating the table", post("exec", `{"sql":"CREATE TABLE orders(item)"}`))
		var begun struct{ Transaction string }
		if err := json.Unmarshal([]byte(post("begin", `{"timeout_ms":60000}`).body), &begun); err != nil {
			t.Fatal(err)
		}
		var wg sync.WaitGroup
		wg.Go(func() { post("exec", "{"+c.waiting).has(t, 200, "") })
		testenv.Until(t, func() bool { return f.node.SQL.Transactions().Waiting == 1 })
		f.occupyBudget()
		member := `{"transaction":"` + begun.Transaction + `"`
		post("exec", member+","+c.holding).has(t, 200, `"rows_affected":0`)
		post("commit", member+"}").has(t, 200, "")
		wg.Wait()
	}
}

// TestExpansionIsRefused checks that a request which cannot fit is refused with a clear error, and writes nothing.
func TestExpansionIsRefused(t *testing.T) {
	f := newSQLTxFixture(t, func(cfg *Config) { cfg.BodyMemory, cfg.MaxBodyBytes = 8<<20, 4<<20 })
	f.post("/v1/vector/c", `{"dim":4096,"metric":"dot"}`).has(t, 200, "")
	const (
		tooLong = "and its vectors are encoded"
		tooDeep = "once they are parsed"
	)
	texts := `{"$or":[` + repeatJoined(`{"a":{"$text":"`+strings.Join(strings.Split("abcdefghijklmnopqrstuvwxyz", ""), " ")+`"}}`, 200) + `]}`
	point := `{"id":"p","vector":[` + repeatJoined("1", 4096) + `]}`
	dump := "INSERT INTO sqlite_schema VALUES('CREATE VIRTUAL TABLE x USING fts5(" + repeatJoined("a", 10_000) + ")');" +
		strings.Repeat("INSERT INTO x_content VALUES(1);", 1000)
	for name, c := range map[string]struct{ path, body, want string }{
		"sparse parameters": {
			"/v1/sql/exec",
			`{"script":true,"params":{"32766":1},"sql":"` + strings.Repeat("INSERT INTO t VALUES(?32766);", 200) + `"}`, tooLong,
		},
		"dump of a full-text table": {"/v1/sql/exec", `{"script":true,"sql":"` + dump + `"}`, tooLong},
		"vectors": {
			"/v1/tx",
			`{"operations":[` + repeatJoined(`{"op":"vector.upsert_batch","collection":"c","items":[`+repeatJoined(point, 200)+`]}`, 2) + `]}`,
			tooLong,
		},
		"filters of a transaction": {
			"/v1/tx",
			`{"operations":[` + repeatJoined(`{"op":"doc.delete_matching","collection":"c","filter":`+texts+`}`, 100) + `]}`, tooDeep,
		},
		"steps": {
			"/v2/pipeline",
			`{"requests":[` + repeatJoined(`{"type":"batch","batch":{"steps":[`+repeatJoined(`{"stmt":{"sql":""}}`, 60_000)+`]}}`, 3) + `]}`, tooDeep,
		},
		"filters of searches": {
			"/v1/vector/c/search_batch", `{"searches":[` + repeatJoined(`{"vector":[1],"k":1,"filter":`+texts+`}`, 100) + `]}`, tooDeep,
		},
	} {
		before := f.node.Offset()
		if got := f.post(c.path, c.body); got.status != 413 || !strings.Contains(got.body, c.want) || f.node.Offset() != before {
			t.Errorf("%s: got %d %.300s", name, got.status, got.body)
		}
	}
}

// TestStreamsKeepFewLargeFilters checks that the parsed filters of streams have a limit, and return their memory.
func TestStreamsKeepFewLargeFilters(t *testing.T) {
	f := newFixtureOn(t, openSQLNode(t), func(cfg *Config) { cfg.BodyMemory = 64 << 10 })
	request := "GET /v1/stream?collection=c&filter=" + url.QueryEscape(deepFilter) + " HTTP/1.1\r\nHost: h\r\n\r\n"
	open := func() (status int, conn net.Conn) {
		conn = f.stall(request)
		res, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		return res.StatusCode, conn
	}
	first, conn := open()
	if second, _ := open(); first != 200 || second != 503 {
		t.Errorf("two streams got %d and %d", first, second)
	}
	conn.Close()
	testenv.Until(t, func() bool {
		status, _ := open()
		return status == 200
	})
}
