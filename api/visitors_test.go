package api

import (
	"bufio"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
)

const (
	callTotal  = `{"sql":"CALL total"}`
	manyPerSec = 1e6

	// busyQuery takes several times as long as freeTime, so that it is charged. It stays far below the second after which a
	// visitor's read ends, even with the race detector on a busy machine.
	busyQuery = "SELECT sum(length(hex(zeroblob(100000 + value % 2)))) FROM generate_series(1, 40)"
)

// newPublicFixture returns a server with the public set "site". The tests act as its proxy.
func newPublicFixture(t *testing.T, change func(*Config)) *fixture {
	t.Helper()
	f := newFixtureOn(t, openSQLNode(t), func(c *Config) {
		c.APIKey = signingKey
		c.Public = &Public{
			Set: "site", Rate: access.Rate{Requests: manyPerSec}, TrustedProxies: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")},
		}
		if change != nil {
			change(c)
		}
	})
	f.runScript(`CREATE TABLE votes (voter);
		CREATE TABLE kissvdb_statements (set_name, name, sql, PRIMARY KEY (set_name, name));
		INSERT INTO kissvdb_statements VALUES
			('site', 'total', 'SELECT count(*) n FROM votes'),
			('site', 'numbers', 'SELECT value FROM generate_series(1, :n)'),
			('site', 'busy', '` + busyQuery + `'),
			('site', 'vote', 'INSERT INTO votes VALUES (1) RETURNING voter'),
			('site', 'disguised', 'WITH one AS (SELECT 1) INSERT INTO votes SELECT * FROM one'),
			('site', 'both', 'SELECT 1; DELETE FROM votes'),
			('site', 'me', 'SELECT :_sub'),
			('site', 'claim', 'SELECT @_claim_email IS NULL'),
			('site', 'pragma', 'PRAGMA table_list'),
			('app', 'voters', 'SELECT * FROM votes')`)
	return f
}

func from(address string) headers { return headers{"X-Forwarded-For": address} }

// TestVisitorsReachOnlyTheirRoutes walks the routing table without a credential. The name of a download is not in the set.
func TestVisitorsReachOnlyTheirRoutes(t *testing.T) {
	t.Parallel()
	f, closed := newPublicFixture(t, nil), newPublicFixture(t, func(c *Config) { c.Public = nil })
	bodies := []string{
		"", "{", "{}", `{"sql":"SELECT 1"}`, `{"sql":"CALL vote"}`, `{"statements":[{"sql":"CALL vote"}]}`, callTotal,
		`{"operations":[{"op":"sql.exec","sql":"CALL total"}]}`, `{"requests":[{"type":"execute","stmt":{"sql":"CALL total"}}]}`,
	}
	var opened []string
	err := chi.Walk(f.server.router.mux, func(method, pattern string, _ http.Handler, _ ...func(http.Handler) http.Handler) error {
		path := strings.NewReplacer("{key}", "k", "{id}", "i", "{collection}", "c", "*", "x").Replace(pattern)
		for _, body := range bodies {
			if method == "POST" && (pattern == queryPath || pattern == livePath) && body == callTotal {
				opened = append(opened, pattern)
			} else if got, want := f.do(method, path, body, nil), closed.do(method, path, body, nil); got.status != want.status ||
				got.header.Get("WWW-Authenticate") != want.header.Get("WWW-Authenticate") {
				t.Errorf("%s %s with %s: %d %s, want %d", method, path, body, got.status, got.body, want.status)
			}
		}
		return nil
	})
	if err != nil || len(opened) != 2 {
		t.Fatalf("the walk has found %v: %v", opened, err)
	}
	f.post(queryPath, callTotal).want(t, 200, `{"rows":[{"n":0}],"columns":["n"]}`)
	f.subscribe(callTotal, nil).wantEvent("result", `"n":0`)
}

func TestVisitorsCallOnlyPublicQueries(t *testing.T) {
	t.Parallel()
	f := newPublicFixture(t, nil)
	for _, path := range []string{queryPath, livePath} {
		for _, sql := range []string{
			"CALL vote", "CALL disguised", "CALL both", "CALL me", "CALL claim", "CALL pragma", "CALL voters", "CALL absent",
			"CALL total; SELECT 1", "call total", "SELECT count(*) n FROM votes",
		} {
			a := f.post(path, fmt.Sprintf(`{"sql":%q}`, sql))
			a.want(t, 401, "unauthorized")
			a.contains(t, "PUBLIC_SQL_SET")
		}
		for _, with := range []headers{
			{"Authorization": "Bearer wrong"}, {"Authorization": "Basic cHJveHk="}, {"Authorization": " "}, {"X-API-Key": "wrong"},
		} {
			f.do("POST", path, callTotal, with).want(t, 401, "unauthorized")
		}
		f.post(path+"?access_token=x", callTotal).want(t, 401, "unauthorized")
		f.post(path, `{"sql":"CALL me","params":{"_sub":"ann"}}`).want(t, 401, "unauthorized")
		f.post(path, `{"sql":"CALL numbers"}`).has(t, 400, "needs for :n")
		f.post(path, `{"sql":"CALL numbers","params":{"n":"`+strings.Repeat("1", maxVisitorBody)+`"}}`).
			has(t, 401, "the limit without a credential")
		f.do("POST", path, callTotal, headers{"Cookie": strings.Repeat("x", maxVisitorHeader)}).has(t, 401, "header is too large")
	}
	f.post(livePath, `{"statements":[`+callTotal+`,{"sql":"CALL me"}]}`).has(t, 401, `"operation":1`)
	f.post(queryPath, `{"sql":"CALL total","transaction":"1"}`).want(t, 401, "unauthorized")
	f.post(queryPath, callTotal).contains(t, `"n":0`)
}

// TestRefusedCallNamesLikelyCause also checks that the message does not tell which names exist.
func TestRefusedCallNamesLikelyCause(t *testing.T) {
	t.Parallel()
	f := newPublicFixture(t, nil)
	want := `"message":"` + access.ErrNotPublic.Message + `"`
	for _, path := range []string{queryPath, livePath} {
		for _, name := range []string{"totl", "vote", "disguised", "both", "me", "claim", "pragma", "voters"} {
			f.post(path, `{"sql":"CALL `+name+`"}`).has(t, 401, want)
		}
		f.post(path, `{"sql":"SELECT 1"}`).has(t, 401, `"message":"missing authorization header: without a credential, only`)
	}
	f.runScript("DROP TABLE kissvdb_statements")
	f.post(queryPath, callTotal).has(t, 401, want)
}

func TestEveryLiveRunOfAVisitorIsChecked(t *testing.T) {
	t.Parallel()
	for _, change := range []string{
		"UPDATE kissvdb_statements SET sql = 'SELECT voter, :_claim_x FROM votes'",
		"UPDATE kissvdb_statements SET sql = 'DELETE FROM votes RETURNING voter'",
		"DELETE FROM kissvdb_statements",
		"DROP TABLE kissvdb_statements",
	} {
		f := newPublicFixture(t, nil)
		// This bearer follows the same text, and may go on with a text that depends on the user.
		f.subscribe(callTotal, customer(t, 7, func(c *access.Claims) { c.SQL.Set, c.SQL.Statements = "site", nil }))
		visitor := f.subscribe(callTotal, nil)
		visitor.wantEvent("result", `"n":0`)
		f.runScript("INSERT INTO votes VALUES ('secret')")
		visitor.wantEvent("result", `"n":1`)
		f.runScript(change)
		visitor.wantEvent("error", `"error":"unauthorized"`, "PUBLIC_SQL_SET")
		visitor.wantNormalEnd()
	}
}

func TestVisitorsHaveARateForEachAddress(t *testing.T) {
	t.Parallel()
	f := newPublicFixture(t, func(c *Config) { c.Public.Rate = access.Rate{Requests: 0.001} })
	for i, step := range []struct {
		address, sql string
		status       int
	}{
		{"192.0.2.1", "CALL total", 200},
		{"192.0.2.1", "CALL total", 429},
		{"192.0.2.9, ::ffff:192.0.2.1", "CALL total", 429},
		{"192.0.2.2", "SELECT 1", 401},
		{"192.0.2.2", "CALL total", 429},
		{"192.0.2.3", strings.Repeat("x", maxVisitorBody), 401},
		{"192.0.2.3", "CALL total", 429},
		{"2001:db8::1", "CALL total", 200},
		{"2001:db8::ffff:2", "CALL total", 429},
		{"2001:db8:0:1::1", "CALL total", 200},
	} {
		a := f.do("POST", queryPath, fmt.Sprintf(`{"sql":%q}`, step.sql), from(step.address))
		if a.status != step.status || a.status == 429 && !strings.Contains(a.body, "PUBLIC_RATE") {
			t.Errorf("step %d: %d %s, want %d", i, a.status, a.body, step.status)
		}
	}

	f = newPublicFixture(t, func(c *Config) { c.Public.Rate, c.Public.TrustedProxies = access.Rate{Streams: 1}, nil })
	f.subscribe(callTotal, from("192.0.2.1"))
	f.do("POST", livePath, callTotal, from("192.0.2.2")).has(t, 429, "PUBLIC_RATE (rate.streams)")
}

func TestUntrustedProxyIsReported(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ trusted, forwarded, untrusted string }{
		{"127.0.0.0/8", "192.0.2.1", ""},
		{"10.0.0.0/8", "", ""},
		{"10.0.0.0/8", "192.0.2.1", "127.0.0.1"},
		{"127.0.0.0/8", "192.0.2.1, 198.51.100.7", "198.51.100.7"}, // A load balancer has appended its public address.
	} {
		var log logLines
		f := newPublicFixture(t, func(c *Config) {
			c.Logger = slog.New(slog.NewJSONHandler(&log, nil))
			c.Public.Rate = access.Rate{Requests: 0.001}
			c.Public.TrustedProxies = []netip.Prefix{netip.MustParsePrefix(test.trusted)}
		})
		f.do("POST", queryPath, callTotal, from(test.forwarded)).contains(t, "rows")
		a := f.do("POST", queryPath, callTotal, from(test.forwarded))
		if a.status != 429 || strings.Contains(a.body, "TRUSTED_PROXIES") != (test.untrusted != "") {
			t.Errorf("%+v: %d %s", test, a.status, a.body)
		}
		var named string
		for _, line := range log.take(t, ignoredForwarding) {
			named += fmt.Sprint(line["address"])
		}
		if named != test.untrusted {
			t.Errorf("%+v: the log names %q", test, named)
		}
	}
}

func TestVisitorsGetNoUnlimitedQuery(t *testing.T) {
	t.Parallel()
	f := newPublicFixture(t, nil)
	lines := headers{"Accept": "application/x-ndjson", "Kiss-Statement-Timeout": "600000"}
	f.do("POST", queryPath, `{"sql":"CALL numbers","params":{"n":2}}`, lines).contains(t, "\n"+`{"value":2}`+"\n")
	f.do("POST", queryPath, `{"sql":"CALL numbers","params":{"n":100000}}`, lines).has(t, 400, "SQLITE_TOOBIG")
}

// wantTimeOfVisitorsToAddUp calls read, each time for another address, until the common account of visitors is overdrawn.
func (f *fixture) wantTimeOfVisitorsToAddUp(read func(visitor headers)) {
	f.t.Helper()
	const maxReads = 2500
	limiter, crowd := f.server.router.limiter, f.server.router.visitors.tokens.Crowd()
	for i := 0; limiter.TimeOwed(crowd, access.Requests) == 0; i++ {
		if i == maxReads {
			f.t.Fatal("the reads of different addresses do not add up")
		}
		read(from(fmt.Sprintf("2001:db8:%x::1", i)))
	}
}

func TestVisitorsShareOneAllowanceOfTime(t *testing.T) {
	t.Parallel()
	f := newPublicFixture(t, nil)
	f.wantTimeOfVisitorsToAddUp(func(visitor headers) {
		f.do("POST", queryPath, `{"sql":"CALL busy"}`, visitor).contains(t, "rows")
	})
}

func TestVisitorsAreRefusedBehindALongBacklog(t *testing.T) {
	t.Parallel()
	f := newPublicFixture(t, nil)
	crowd := f.server.router.visitors.crowd
	crowd.waiting.Add(100)
	leave, _ := crowd.enter(t.Context())
	leave(maxBacklog / 2)
	a := f.post(queryPath, callTotal)
	if a.has(t, 429, "take too long together"); a.header.Get("Retry-After") == "" {
		t.Error("the refusal has no Retry-After")
	}
	crowd.waiting.Add(-100)
	f.post(queryPath, callTotal).contains(t, "rows")
}

func TestVisitorsHoldHalfOfTheConnections(t *testing.T) {
	t.Parallel()
	const conns = 12
	f := newPublicFixture(t, func(c *Config) { c.MaxConns = conns })
	for i := range conns / 2 {
		f.subscribe(callTotal, from(fmt.Sprint("192.0.2.", i))).wantEvent("result")
	}
	f.do("POST", livePath, callTotal, from("192.0.2.99")).has(t, 503, "without a credential")
	f.subscribe(`{"sql":"SELECT 1"}`, headers{"X-API-Key": signingKey}).wantEvent("result")

	f.runScript("DELETE FROM kissvdb_statements")
	testenv.WaitFor(t, func() error {
		if open := f.server.router.visitors.opened.Load(); open != 0 {
			return fmt.Errorf("%d requests count as open after all have ended", open)
		}
		return nil
	})
}

// TestStrangersMakeWay fills the connections with a visitor, and with requests whose bodies never arrive. Users must get all
// connections that tokens may have, and keep them.
func TestStrangersMakeWay(t *testing.T) {
	t.Parallel()
	const conns = 16
	f := newPublicFixture(t, func(c *Config) { c.MaxConns, c.RequestTimeout = conns, time.Hour })
	f.subscribe(callTotal, nil).wantEvent("result")
	for i := range 2 * conns {
		start := []string{"POST /v1/sql/exec", "GET /livez", "OPTIONS /v1/sql/live", "OPTIONS *"}[i%4]
		f.stall(start + " HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\n{")
	}
	// try sends a request on a new connection, and returns the body of the response if it has succeeded.
	try := func(path, body, header string) *bufio.Reader {
		c := f.dial()
		fmt.Fprintf(c.conn, "POST %s HTTP/1.1\r\nHost: x\r\n%sContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s",
			path, header, len(body), body)
		if res, err := http.ReadResponse(c.r, nil); err == nil && res.StatusCode == 200 {
			return bufio.NewReader(res.Body)
		}
		c.conn.Close()
		return nil
	}

	users := make([]*bufio.Reader, conns-1)
	for i := range users {
		token := customer(t, i, func(c *access.Claims) { c.SQL.Set, c.SQL.Statements = "site", nil })
		testenv.Until(t, func() bool {
			users[i] = try(livePath, callTotal, "Authorization: "+token["Authorization"]+"\r\n")
			return users[i] != nil
		})
	}
	for range conns {
		try(livePath, callTotal, "")
	}
	testenv.Until(t, func() bool {
		return try("/v1/sql/exec", `{"sql":"INSERT INTO votes VALUES (1)"}`, "X-API-Key: "+signingKey+"\r\n") != nil
	})
	for i, events := range users {
		for line := ""; !strings.Contains(line, `"n":1`); {
			var err error
			if line, err = events.ReadString('\n'); err != nil {
				t.Fatalf("user %d has lost the connection: %v", i, err)
			}
		}
	}
}

// TestVisitorsGetNoInternalAddress checks the errors and health checks that describe the state of the node.
func TestVisitorsGetNoInternalAddress(t *testing.T) {
	t.Parallel()
	const internal = "db1.internal"
	key := headers{"X-API-Key": signingKey}
	var failing atomic.Bool
	n := openNodeWith(t, node.Config{Checks: func() []node.Check {
		if !failing.Load() {
			return nil
		}
		return []node.Check{{Name: "backup", Warning: internal}, {Name: "peer", Err: errors.New(internal)}}
	}})
	probed := newFixtureOn(t, n, func(c *Config) { c.APIKey, c.Public = signingKey, &Public{Set: "site"} })
	failing.Store(true)
	probed.do("GET", "/readyz", "", key).has(t, 503, "[+]backup ok, warning: "+internal+"\n[-]peer failed: "+internal)
	answers := []answer{probed.get("/readyz"), probed.do("GET", "/readyz", "", headers{"X-API-Key": "wrong"})}
	answers[0].contains(t, "[-]peer failed: ")

	f := newPublicFixture(t, nil)
	f.server.router.leaderURL = func() string { return "http://" + internal }
	const ahead = "?min_offset=999999&wait_ms=1"
	for _, path := range []string{queryPath, livePath} {
		f.do("POST", path+ahead, `{"sql":"SELECT 1"}`, key).has(t, 503, `"leader":"http://`+internal)
		answers = append(answers, f.post(path+ahead, callTotal))
	}
	for _, a := range answers {
		if a.status != 503 || strings.Contains(a.body, internal) {
			t.Errorf("a visitor gets %d %s", a.status, a.body)
		}
	}

	var visitor request
	visitor.bearer.token = f.server.router.visitors.tokens.Token(netip.IPv6Loopback())
	for _, code := range []fault.Code{fault.NoLeader, fault.Timeout, fault.InsufficientStorage, fault.Unavailable} {
		got := visitor.explainToVisitor(fault.Error{Code: code, Message: "waiting for " + internal})
		if got.Code != code || strings.Contains(got.Message, internal) {
			t.Errorf("a visitor gets %v", &got)
		}
	}
}
