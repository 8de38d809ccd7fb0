package api

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
)

// putDocuments writes n copies of doc to the collection "c", with ids that begin with prefix.
func (f *fixture) putDocuments(prefix string, n int, doc string) {
	f.t.Helper()
	for first := 0; first < n; first += 250 {
		var operations []string
		for i := first; i < min(first+250, n); i++ {
			operations = append(operations, fmt.Sprintf(`{"key":"doc:c:%s%d","value":%s}`, prefix, i, doc))
		}
		f.must("POST", "/v1/state/batch_put", `{"operations":[`+strings.Join(operations, ",")+`]}`)
	}
}

// must sends a request with the API key, and fails the test unless the status is 200.
func (f *fixture) must(method, path, body string) {
	f.t.Helper()
	if a := f.do(method, path, body, headers{"X-API-Key": signingKey}); a.status != 200 {
		f.t.Fatalf("%s %s: %d %s", method, path, a.status, a.body)
	}
}

// TestStreamsBesideLargeWrites checks that connected streams receive exactly their own events when a
// transaction overflows the in-memory ring of events.
func TestStreamsBesideLargeWrites(t *testing.T) {
	t.Parallel()
	n := openNodeWith(t, node.Config{Dir: t.TempDir(), Events: event.Config{Ring: 64, SegmentBytes: 8 << 20, Retention: 8}})
	f := newFixtureOn(t, n, func(c *Config) { c.APIKey, c.Keepalive = signingKey, time.Hour })
	text := strings.Repeat("x", 1000)
	f.putDocuments("bob", 3000, `{"owner":"bob","text":"`+text+`"}`)
	f.putDocuments("ann", 2, `{"owner":"ann"}`)
	ann := ruled(t, nil, `doc/c read {"owner":"ann"}`)
	streams := []*eventReader{
		f.listenNow("/v1/stream?since=now", ann),
		f.listenNow("/v1/stream?since=now&collection=c", ann),
		f.listenNow("/v1/stream?since=now&collection=c", ruled(t, nil, `doc/c read {"owner":{"$ne":"bob"}}`)),
		f.listenNow("/v1/stream?since=now&collection=c&filter="+url.QueryEscape(`{"owner":"ann"}`), headers{"X-API-Key": signingKey}),
	}
	view, window := f.listen("/v1/stream?snapshot=1&collection=c", ann), f.listen("/v1/stream?snapshot=1&collection=c&limit=5", ann)
	view.want("snapshot", "state_updated", "state_updated", "caught_up")
	window.want("snapshot", "state_updated", "state_updated", "caught_up")

	f.must("POST", "/v1/doc/c/update", `{"filter":{"owner":"bob"},"set":{"n":1},"limit":100}`)
	f.must("POST", "/v1/doc/c/delete", `{"filter":{"$id":{"$ne":"ann1"}}}`)
	window.want("state_deleted", "progress:6103")
	f.must("DELETE", "/v1/doc/c/ann1", "")
	for _, l := range streams {
		l.want("state_deleted:3103", "state_deleted:6104")
	}
	view.want("state_deleted:3103", "progress:6103", "state_deleted:6104")
	window.want("state_deleted", "progress:6104")
}

// TestLargeTransactionsArriveWhole checks that a client sees a large transaction as a whole, although the
// stream reads it from a file in parts.
func TestLargeTransactionsArriveWhole(t *testing.T) {
	t.Parallel()
	n := openNodeWith(t, node.Config{Dir: t.TempDir(), Events: event.Config{Ring: 8, SegmentBytes: 8 << 20, Retention: 8}})
	f := newFixtureOn(t, n, func(c *Config) { c.Keepalive = time.Hour })
	f.putDocuments("", 40, `{}`)
	plain, window := f.listen("/v1/stream?progress=1&since=40", nil), f.listen("/v1/stream?snapshot=1&collection=c&limit=40", nil)
	plain.want("hello", "caught_up")
	for !strings.Contains(window.frame(), "caught_up") {
	}
	f.must("POST", "/v1/doc/c/update", `{"filter":{"n":{"$exists":false}},"set":{"n":"`+strings.Repeat("x", 50000)+`"},"limit":40}`)
	for i := range 40 {
		plain.want(fmt.Sprint("state_updated:", 41+i))
		window.want("state_updated")
	}
	window.want("progress:80")
	f.listen("/v1/stream?progress=1&since=41&key_prefix=doc:c:0", nil).want("hello", "progress:80", "caught_up")
}

// TestStoredBytesAreCharged checks that when a small request stores a lot of data, the stored bytes count
// against the token's rate limit. The limit is so low that the allowance does not recover during the test.
func TestStoredBytesAreCharged(t *testing.T) {
	t.Parallel()
	f := newKeyedFixture(t)
	large := `{"text":"` + strings.Repeat("x", 60000) + `"}`
	f.putDocuments("", 4, large)
	f.must("POST", "/v1/vector/shown/upsert", `{"id":"large","vector":[1],"meta":`+large+`}`)
	const (
		insert = `INSERT INTO hidden VALUES (zeroblob(200000))`
		slow   = `INSERT INTO hidden WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < 50000) SELECT i FROM n`
	)
	rate := access.Rate{Bytes: 100}
	isCharged := func(name string, bearer headers, seconds int) {
		t.Helper()
		a := f.do("GET", "/v1/state/none", "", bearer)
		if wait, _ := strconv.Atoi(a.header.Get("Retry-After")); wait < seconds {
			t.Errorf("after %s: %d, Retry-After %d", name, a.status, wait)
		}
	}
	for i, c := range []struct{ path, body string }{
		{"/v1/doc/c/update", `{"filter":{"$id":"0"},"set":{"n":1}}`},
		{"/v1/vector/shown/update", `{"id":"large","vector":[2]}`},
		{"/v1/sql/exec", `{"sql":"` + insert + `"}`},
		{"/v1/sql/exec", `{"sql":"` + slow + `"}`},
		{"/v1/tx", `{"operations":[{"op":"sql.exec","sql":"` + insert + `"}]}`},
		{"/v1/tx", `{"operations":[{"op":"vector.update","collection":"shown","id":"large","vector":[3]}]}`},
		{"/v2/pipeline", `{"requests":[{"type":"execute","stmt":{"sql":"` + insert + `"}}]}`},
	} {
		bearer := tokenOf(t, fmt.Sprint(i), rate)
		a := f.do("POST", c.path, c.body, bearer)
		isCharged(c.body, bearer, (len(a.body)+50000)/100)
	}

	bearer := tokenOf(t, "transaction", access.Rate{Bytes: 1000})
	_, id, _ := strings.Cut(f.do("POST", "/v1/sql/begin", `{}`, bearer).body, `"transaction":`)
	id = id[:strings.IndexAny(id, ",}")]
	f.do("POST", "/v1/sql/exec", `{"sql":"`+insert+`","transaction":`+id+`}`, bearer)
	f.do("POST", "/v1/sql/commit", `{"transaction":`+id+`}`, bearer)
	isCharged("a commit", bearer, 100)

	// Bytes that a request both sends and stores are charged only once.
	bearer = tokenOf(t, "put", access.Rate{Bytes: 100})
	f.do("PUT", "/v1/state/a", `{"value":`+large+`}`, bearer)
	if wait := f.do("GET", "/v1/state/a", "", bearer).header.Get("Retry-After"); len(wait) != 3 {
		t.Errorf("after a put, Retry-After is %q", wait)
	}
	f.do("POST", "/v1/state/a/touch", `{"ttl_ms":60000}`, bearer).contains(t, `"revision":1`)
	f.do("POST", "/v1/state/a/touch", strings.Repeat(" ", 2000)+`{"ttl_ms":60000}`, bearer).want(t, 429, "rate_limited")
}

// TestScansAreCharged checks that slow finds and SQL queries use up the time budget of a rate-limited
// token. Once the budget is overdrawn, further scans must be rejected, while plain writes still succeed.
func TestScansAreCharged(t *testing.T) {
	t.Parallel()
	f := newKeyedFixture(t)
	large := `{"a":[` + strings.Repeat("[1],", 15000) + `[1]]}`
	f.putDocuments("", 15, large)
	const (
		filter = `{"a":{"$elemMatch":{"$elemMatch":{"$gt":5}}}}`
		query  = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < 100000) SELECT max(i) FROM n`
	)
	for i, c := range []struct {
		rate               access.Rate
		path, body, accept string
	}{
		{access.Rate{Requests: 1e6}, "/v1/doc/c/find", `{"filter":` + filter + `}`, ""},
		{access.Rate{Bytes: 1e9}, "/v1/sql/query", `{"sql":"` + query + `"}`, ""},
		{access.Rate{Bytes: 1e9}, "/v1/sql/query", `{"sql":"` + query + `"}`, "application/x-ndjson"},
		{access.Rate{Streams: 1}, "/v2/pipeline", `{"requests":[{"type":"execute","stmt":{"sql":"` + query + `"}}]}`, ""},
	} {
		bearer := tokenOf(t, fmt.Sprint(i), c.rate)
		bearer["Accept"] = c.accept
		f.repeatUntilOwed(access.Requests, c.path, c.body, bearer)
	}

	bearer := tokenOf(t, "indebted", access.Rate{Requests: 1e6})
	f.server.router.limiter.ChargeTime(f.verify(bearer), access.Requests, time.Hour)
	f.do("POST", "/v1/doc/c/find", `{}`, bearer).want(t, 429, "rate_limited")
	f.do("PUT", "/v1/state/a", `{"value":1}`, bearer).contains(t, `"revision":1`)

	// A stream is throttled instead of rejected, and stays connected.
	f = newFixtureOn(t, f.node, func(c *Config) { c.APIKey, c.Keepalive = signingKey, 5*time.Millisecond })
	bearer = tokenOf(t, "stream", access.Rate{Requests: 1e6})
	limiter, token := f.server.router.limiter, f.verify(bearer)
	l := f.listenNow("/v1/stream?since=now&collection=c&filter="+url.QueryEscape(`{"$not":`+filter+`}`), bearer)
	limiter.ChargeTime(token, access.Streams, time.Hour)
	f.putDocuments("", 1, large)
	for range 10 {
		if frame := l.frame(); frame != ": keepalive\n\n" {
			t.Fatalf("beyond its time, the stream sends %.100s", frame)
		}
	}
}

// TestUndoneWorkIsCharged checks that a token is charged for the time of expensive writes even if they fail
// and are rolled back.
func TestUndoneWorkIsCharged(t *testing.T) {
	t.Parallel()
	f := newKeyedFixture(t)
	f.putDocuments("", 10000, `{"n":1}`)
	f.must("PUT", "/v1/doc/c/0", `{"n":"text"}`)
	var points []string
	for i := range 10000 {
		if points = append(points, fmt.Sprintf(`{"id":"%d","vector":[1],"meta":{"n":1}}`, i)); len(points) == 250 {
			f.must("POST", "/v1/vector/shown/upsert_batch", `{"items":[`+strings.Join(points, ",")+`]}`)
			points = nil
		}
	}
	failing := func(operation string) string {
		return `{"operations":[` + operation + `,{"op":"state.check","key":"z","if_revision":0}]}`
	}
	large := `"set":{"text":"` + strings.Repeat("x", 30000) + `"}`
	for i, c := range []struct{ path, body string }{
		{"/v1/tx", failing(`{"op":"doc.delete_matching","collection":"c","filter":{"n":1}}`)},
		{"/v1/tx", failing(`{"op":"vector.delete_matching","collection":"shown","filter":{"n":1}}`)},
		{"/v1/tx", failing(`{"op":"doc.update","collection":"c","filter":{"n":1},"limit":1000,` + large + `}`)},
		{"/v1/doc/c/update", `{"filter":{"$id":{"$lt":"1898"}},"sort":"-$id","limit":1000,"add":{"n":1},` + large + `}`},
	} {
		bearer := tokenOf(t, fmt.Sprint(i), access.Rate{Requests: 1e6})
		if a := f.do("POST", c.path, c.body, bearer); a.status != 409 {
			t.Fatalf("%.100s: %d %.200s", c.body, a.status, a.body)
		}
		// A second token avoids waiting until the first token's budget has recovered.
		bearer = tokenOf(t, fmt.Sprint("second-", i), access.Rate{Requests: 1e6})
		f.repeatUntilOwed(access.Writes, c.path, c.body, bearer)
	}

	bearer := tokenOf(t, "indebted", access.Rate{Requests: 1e6})
	f.server.router.limiter.ChargeTime(f.verify(bearer), access.Writes, time.Hour)
	f.do("PUT", "/v1/state/a", `{"value":1}`, bearer).want(t, 429, "rate_limited")
	f.do("POST", "/v2/pipeline", `{"requests":[]}`, bearer).contains(t, "rate_limited")
	f.do("POST", "/v1/sql/rollback", `{"transaction":"8000000000000001"}`, bearer).contains(t, "transaction_ended")
	f.do("POST", "/v1/state/z/touch", `{"ttl_ms":60000}`, bearer).contains(t, `"revision":1`)
	f.do("POST", "/v1/doc/c/find", `{"limit":1}`, bearer).contains(t, `"text"`)
}

// repeatUntilOwed repeats a request until it overdraws the token's time budget for the given category of
// work. Each attempt starts with a nearly empty budget.
func (f *fixture) repeatUntilOwed(use access.Use, path, body string, bearer headers) {
	f.t.Helper()
	limiter, token := f.server.router.limiter, f.verify(bearer)
	owes := func() bool { return limiter.TimeOwed(token, use) > 0 }
	testenv.Until(f.t, func() (overdrawn bool) {
		for !owes() {
			limiter.ChargeTime(token, use, 100*time.Microsecond)
		}
		testenv.Until(f.t, func() bool { return !owes() })
		var answered atomic.Bool
		go func() {
			defer answered.Store(true)
			f.do("POST", path, body, bearer)
		}()
		// Check the budget while the request is still running. A streamed response waits for the budget to
		// recover before it ends, so a check afterwards would miss the overdraft.
		testenv.Until(f.t, func() bool {
			ended := answered.Load()
			overdrawn = overdrawn || owes()
			return ended
		})
		return overdrawn
	})
}

// verify returns the token in the headers of a request.
func (f *fixture) verify(with headers) *access.Token {
	f.t.Helper()
	token, err := f.server.router.auth.tokens.Verify(strings.TrimPrefix(with["Authorization"], "Bearer "))
	if err != nil {
		f.t.Fatal(err)
	}
	return token
}

func TestRateOfStreams(t *testing.T) {
	t.Parallel()
	f := newKeyedFixture(t)
	bearer := tokenOf(t, "ann", access.Rate{Streams: 2})
	first := f.listenNow("/v1/stream?since=now", bearer)
	f.listen("/v1/events?since=now", bearer)
	if a := f.do("HEAD", "/v1/stream", "", bearer); a.status != http.StatusTooManyRequests {
		t.Fatalf("a third stream: %d", a.status)
	}
	refused := f.do("GET", "/v1/stream", "", bearer)
	refused.want(t, 429, "rate_limited")
	refused.contains(t, "rate.streams")
	f.do("GET", "/v1/state/none", "", bearer).want(t, 404, "not_found")
	f.listenNow("/v1/stream?since=now", tokenOf(t, "bob", access.Rate{Streams: 1}))
	first.close()
	testenv.Until(t, func() bool { return f.do("HEAD", "/v1/stream", "", bearer).status == 200 })
}

// TestConnsAreShared checks that other clients still get connections after a token without rate limits has
// opened as many streams as it can.
func TestConnsAreShared(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(c *Config) { c.APIKey, c.MaxConns, c.SpareConns = signingKey, 8, 4 })
	// open opens streams with the given credential until one is rejected, and returns how many were
	// accepted.
	open := func(authorization string) int {
		for n := 0; ; n++ {
			c := f.dial()
			fmt.Fprintf(c.conn, "GET /v1/stream HTTP/1.1\r\nHost: x\r\nAuthorization: %s\r\n\r\n", authorization)
			res, err := http.ReadResponse(c.r, nil)
			if err != nil {
				t.Fatal(err)
			}
			if res.StatusCode != 200 {
				// The rejected connection counts against the limit until the node has closed it.
				_ = c.conn.(*net.TCPConn).CloseWrite() // This fails if the node has been faster.
				_, _ = io.Copy(io.Discard, c.r)
				return n
			}
		}
	}
	bob, ann := tokenOf(t, "bob", access.Rate{})["Authorization"], tokenOf(t, "ann", access.Rate{})["Authorization"]
	for _, step := range []struct {
		name, authorization string
		want                int
	}{
		{"Bob leaves one to the API key", bob, 7},
		{"Ann takes from Bob", ann, 3},
		{"Bob takes nothing back", bob, 0},
	} {
		if got := open(step.authorization); got != step.want {
			t.Errorf("%s: %d streams, want %d", step.name, got, step.want)
		}
	}
	// The API key gets the connection that is left, and at least one of Bob's.
	if got := open("Bearer " + signingKey); got < 2 {
		t.Errorf("the API key has opened %d streams", got)
	}
}
