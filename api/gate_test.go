package api

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/openid"
	"github.com/kissvdb/kissvdb/api/openid/openidtest"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node/embedding/embeddingtest"
)

const (
	teamGate = `SELECT json_object('team', json_object('$in', json_group_array(team))) AS filter
		FROM members WHERE user = :_sub AND :resource = 'doc/help' HAVING count(*)`
	batchGetPath = "/v1/state/batch_get"
	helpAskPath  = "/v1/doc/help/ask"
	pumpQuestion = `{"text":"pump"}`
)

// gatedRead is a request that a gate opens.
type gatedRead struct{ method, path, body string }

var gatedReads = []gatedRead{
	{"GET", "/v1/doc/help/red", ""},
	{"GET", "/v1/doc/help/blue", ""},
	{"POST", batchGetPath, `{"keys":["doc:help:red","doc:help:blue","doc:help:none"]}`},
	{"POST", "/v1/doc/help/find", `{"filter":{},"sort":["-team"],"count":true}`},
	{"POST", "/v1/doc/help/search", `{"text":"pump secrit","facets":["team"]}`},
	{"POST", helpAskPath, pumpQuestion},
}

// gateFixture is a server with the gated collections "help" and "notes". The user 1 is in the team "red".
type gateFixture struct {
	embedFixture
	// beforeProvider takes a function, which runs before the provider gets its next request.
	beforeProvider chan<- func()
}

func newGateFixture(t *testing.T, change func(*Config)) *gateFixture {
	t.Helper()
	f := &gateFixture{embedFixture: embedFixture{provider: embeddingtest.New(64)}}
	hook := make(chan func(), 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case run := <-hook:
			run()
		default:
		}
		f.provider.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	f.beforeProvider = hook
	f.fixture = newPublicFixture(t, func(c *Config) {
		c.EmbedURL, c.GatedCollections, c.PublicQuestions = server.URL, []string{"help", "notes"}, manyPerSec
		if change != nil {
			change(c)
		}
	})
	f.runScript("CREATE TABLE members (user, team); INSERT INTO members VALUES ('1', 'red')")
	f.setGate(teamGate)
	f.admin("PUT", "/v1/doc/help/red", `{"team":"red","body":"Rinse the pump."}`)
	f.admin("PUT", "/v1/doc/help/blue", `{"team":"blue","body":"The secret pump."}`)
	f.admin("PUT", "/v1/doc/help/unowned", `{"team":null,"body":"A pump."}`)
	f.admin("PUT", "/v1/doc/c/i", `{"team":"red"}`)
	f.admin("PUT", "/v1/embed/help", `{"model":"m","fields":["body"],"filter_fields":["team"]}`)
	testenv.Until(t, func() bool { return strings.Contains(f.admin("GET", "/v1/embed/help", "").body, `"ready":true`) })
	return f
}

// setGate stores the gate of the sets "app" and "site".
func (f *gateFixture) setGate(sql string) {
	f.t.Helper()
	f.runScript(fmt.Sprintf("REPLACE INTO kissvdb_statements VALUES ('app', 'may_read', '%s'), ('site', 'may_read', '%[1]s')",
		strings.ReplaceAll(sql, "'", "''")))
}

func (f *gateFixture) send(r gatedRead, with headers) answer {
	f.t.Helper()
	return f.do(r.method, r.path, r.body, with)
}

// appUser returns the header of a bearer of the set "app" who has the given rules.
func appUser(t *testing.T, user int, rules ...string) headers {
	t.Helper()
	return customer(t, user, func(c *access.Claims) {
		c.SQL = access.SQLClaim{Set: "app"}
		for _, text := range rules {
			rule, err := access.ParseRule(text)
			if err != nil {
				t.Fatal(err)
			}
			c.Rules = append(c.Rules, rule)
		}
	})
}

// wantSameReads checks that two senders get the same responses.
func (f *gateFixture) wantSameReads(sender, twin headers) {
	f.t.Helper()
	for _, r := range gatedReads {
		got, want := f.send(r, sender), f.send(r, twin)
		if got.status != want.status || got.status == 200 && got.body != want.body || want.status != 200 && want.status != 404 {
			f.t.Errorf("%v: got %d %s, want %d %s", r, got.status, got.body, want.status, want.body)
		}
	}
}

func TestGateActsAsARule(t *testing.T) {
	t.Parallel()
	f := newGateFixture(t, nil)
	f.wantSameReads(appUser(t, 1), appUser(t, 9, `doc/help read {"team":"red"}`))
	f.do("GET", "/v1/doc/help/blue", "", appUser(t, 1)).want(t, 404, "not_found")
	f.runScript("INSERT INTO members VALUES ('1', 'blue')")
	f.wantSameReads(appUser(t, 1), appUser(t, 9, `doc/help read {"team":{"$in":["red","blue"]}}`))

	f.setGate(`SELECT ' { "team": "blue" }' AS Filter`)
	f.wantSameReads(nil, appUser(t, 9, `doc/help read {"team":"blue"}`))
	f.setGate("SELECT TRUE AS filter")
	f.wantSameReads(nil, headers{"X-API-Key": signingKey})
	// A token's own rule for reading comes first, but its other rules do not matter.
	f.do("GET", "/v1/doc/help/blue", "", appUser(t, 1, `doc/help read {"team":"red"}`)).want(t, 404, "not_found")
	f.wantSameReads(appUser(t, 1, `doc/help create`), nil)
}

func TestGateCloses(t *testing.T) {
	t.Parallel()
	f := newGateFixture(t, nil)
	asked := f.provider.Requests()
	check := func(status int, message string) {
		t.Helper()
		for _, r := range gatedReads {
			f.send(r, appUser(t, 2)).has(t, status, message)
			switch {
			case status == 400:
				f.send(r, nil).has(t, 400, message)
			case r.path == batchGetPath:
				f.send(r, nil).has(t, 403, `"operation":0`)
			default:
				f.send(r, nil).has(t, 401, "GATED_COLLECTIONS")
			}
		}
	}
	for _, sql := range []string{teamGate, "SELECT NULL AS filter", "SELECT FALSE AS filter", "SELECT TRUE AS filter WHERE 0"} {
		f.setGate(sql)
		check(403, "does not allow you to read doc/help")
	}
	for sql, message := range map[string]string{
		"SELECT TRUE AS filter FROM generate_series(1, 2)": "2 rows",
		"SELECT TRUE WHERE 0":                              "one column named filter",
		"SELECT TRUE AS filter, FALSE AS filter":           "one column named filter",
		"SELECT 2 AS filter":                               "must be TRUE",
		"SELECT 'true' AS filter":                          "must be TRUE",
		"SELECT '' AS filter":                              "must be TRUE",
		`SELECT '{"a":1,"a":2}' AS filter`:                 "must be TRUE",
		`SELECT jsonb('{"a":1}') AS filter`:                "must be TRUE",
		"SELECT '{ }' AS filter":                           "null or {}",
		`SELECT '{"team":null}' AS filter`:                 "null or {}",
		`SELECT '{"team":{"$in":["a",null]}}' AS filter`:   "null or {}",
		`SELECT '{"$or":[{"a":1},{}]}' AS filter`:          "null or {}",
		`SELECT '{"$and":[]}' AS filter`:                   "must not be empty",
		`SELECT '{"a":{"$like":1}}' AS filter`:             "$like",
		"SELECT filter FROM missing":                       "no such table",
		"SELECT :other AS filter":                          ":other",
	} {
		f.setGate(sql)
		check(400, message)
	}
	f.setGate("DELETE FROM members RETURNING TRUE AS filter")
	f.send(gatedReads[0], appUser(t, 1)).has(t, 400, "may_read")
	f.runScript("DELETE FROM kissvdb_statements")
	check(403, "has no statement")
	f.runScript("DROP TABLE kissvdb_statements")
	check(403, "there is no set")
	if got := f.provider.Requests(); got != asked {
		t.Errorf("the provider has got %d refused questions", got-asked)
	}
}

// TestGatesOpenOnlyTheirRoutes walks the routing table with a gate that allows everything.
func TestGatesOpenOnlyTheirRoutes(t *testing.T) {
	t.Parallel()
	f, closed := newGateFixture(t, nil), newGateFixture(t, func(c *Config) { c.GatedCollections = nil })
	f.setGate("SELECT TRUE AS filter")
	bodies := []string{
		"", "{}", pumpQuestion, `{"keys":["doc:help:red"]}`, `{"keys":["docidx:help:team:red"]}`, `{"keys":["doc:c:i"]}`,
		`{"operations":[{"op":"state.check","key":"doc:help:red","if_revision":1}]}`,
	}
	opened := map[string]bool{}
	err := chi.Walk(f.server.router.mux, func(method, pattern string, _ http.Handler, _ ...func(http.Handler) http.Handler) error {
		for _, collection := range []string{"help", "c"} {
			path := strings.NewReplacer("{key}", "doc:"+collection+":red", "{id}", "red", "{collection}", collection, "*", "x").Replace(pattern)
			if pattern == "/v1/stream" || pattern == "/v1/events" {
				path += "?snapshot=1&collection=" + collection
			}
			for _, body := range bodies {
				for _, with := range []headers{nil, appUser(t, 1)} {
					got, want := f.do(method, path, body, with), closed.do(method, path, body, with)
					switch {
					case got.status == want.status && (got.status != 200 || !strings.Contains(got.body, "help")):
					case pattern == batchGetPath:
						opened[method+" "+path+" "+body] = true
					case !isPublic(pattern):
						opened[method+" "+path] = true
					}
				}
			}
		}
		return nil
	})
	want := []string{
		"GET /v1/doc/help/red", "HEAD /v1/doc/help/red", "POST /v1/doc/help/ask", "POST /v1/doc/help/find", "POST /v1/doc/help/search",
		`POST /v1/state/batch_get {"keys":["doc:help:red"]}`,
	}
	if got := slices.Sorted(maps.Keys(opened)); err != nil || !slices.Equal(got, want) {
		t.Errorf("the gate opens %q: %v", got, err)
	}
	// A token without a set has no gate.
	f.send(gatedReads[0], customer(t, 1, nil)).want(t, 403, "forbidden")
}

func TestBatchWithSeveralGatesAndGrants(t *testing.T) {
	t.Parallel()
	f := newGateFixture(t, nil)
	user := appUser(t, 1, `doc/c read {"team":"blue"}`)
	f.do("POST", batchGetPath, `{"keys":["doc:c:i","doc:help:blue","doc:help:red"]}`, user).contains(t, `[null,null,{"key":"doc:help:red"`)
	f.do("POST", batchGetPath, `{"keys":["doc:help:red","doc:notes:a","doc:notes:b"]}`, user).has(t, 403, `"operation":1`)
	f.setGate("SELECT TRUE AS filter")
	f.post(batchGetPath, `{"keys":["k","doc:help:red","doc:c:i"]}`).has(t, 403, `"operation":0`)
	f.post(batchGetPath, `{"keys":["k"]}`).want(t, 401, "unauthorized")
}

func TestGateIsCheckedAgainAfterTheProvider(t *testing.T) {
	t.Parallel()
	f := newGateFixture(t, nil)
	f.beforeProvider <- func() { f.runScript("UPDATE members SET team = 'blue'") }
	if a := f.do("POST", helpAskPath, pumpQuestion, appUser(t, 1)); !strings.Contains(a.body, "secret") || strings.Contains(a.body, "Rinse") {
		t.Errorf("after a change of the team: %s", a.body)
	}
	f.beforeProvider <- func() { f.runScript("DELETE FROM members") }
	f.do("POST", helpAskPath, pumpQuestion, appUser(t, 1)).want(t, 403, "forbidden")

	f.setGate(`SELECT '{"owner":"ann"}' AS filter`)
	f.post(helpAskPath, pumpQuestion).has(t, 400, `the filter of the gate uses \"owner\"`)
}

func TestPublicQuestions(t *testing.T) {
	t.Parallel()
	key := openidtest.NewKey(t, "ES256", "e")
	provider := openidtest.Start(t, key)
	f := newGateFixture(t, func(c *Config) {
		c.PublicQuestions = 0.0001
		c.SignIn = &SignIn{
			Source: openid.Source{Issuer: provider.URL}, Audience: openidtest.Audience, Set: "app", Rate: access.Rate{Streams: 1},
		}
	})
	f.setGate("SELECT TRUE AS filter")
	countSemantic := func(sender func(i int) headers) (n int) {
		for i := range 8 {
			a := f.do("POST", helpAskPath, pumpQuestion, sender(i))
			a.has(t, 200, "Rinse the pump.")
			n += strings.Count(a.body, `"semantic":true`)
		}
		return n
	}
	signedIn := func(subject string) func(int) headers {
		return func(int) headers { return presenting(provider.Sign(key, subject, nil)) }
	}
	got := []int{
		countSemantic(func(i int) headers { return from(fmt.Sprint("192.0.2.", i)) }),
		countSemantic(signedIn("ann")),
		countSemantic(signedIn("bob")),
		countSemantic(func(int) headers { return appUser(t, 1) }),
	}
	if want := []int{1, 5, 5, 8}; !slices.Equal(got, want) {
		t.Errorf("visitors, two users and a token got %v vectors, want %v", got, want)
	}
}

func TestQuestionOverTheLimitIgnoresWeightAndDefaultLanguage(t *testing.T) {
	t.Parallel()
	f := newGateFixture(t, func(c *Config) { c.PublicQuestions = 0.0001 })
	f.setGate("SELECT TRUE AS filter")
	f.post(helpAskPath, pumpQuestion).has(t, 200, `"semantic":true`)

	const text = `{"text":"rinsing the secrets"`
	plain := f.post(helpAskPath, text+"}")
	plain.has(t, 200, "Rinse the pump.")
	for options, isSame := range map[string]bool{
		`"language":"none"`: true, `"text_weight":0`: true, `"text_weight":1`: true, `"language":"english"`: false,
	} {
		got := f.post(helpAskPath, text+","+options+"}")
		got.has(t, 200, `"semantic":false`)
		if (got.body == plain.body) != isSame {
			t.Errorf("with %s, the answer is %s, and without it %s", options, got.body, plain.body)
		}
	}
}

func TestGatesAreChargedToTheirCallers(t *testing.T) {
	t.Parallel()
	f := newGateFixture(t, nil)
	f.setGate("SELECT (" + busyQuery + ") > 0 AS filter")
	f.wantTimeOfVisitorsToAddUp(func(visitor headers) { f.send(gatedReads[0], visitor).contains(t, "Rinse") })
}

func TestGateOfAVisitorEnds(t *testing.T) {
	t.Parallel()
	f := newGateFixture(t, func(c *Config) { c.RequestTimeout = time.Minute })
	// Each step is slow, so the time ends long before the limit on steps.
	f.setGate("SELECT max(strftime('%f %j %J %W', value, 'unixepoch', '+1 month')) AS filter FROM generate_series(1, 1e9)")
	if a := f.send(gatedReads[0], nil); a.status == 200 || !strings.Contains(a.body, " 1s") {
		t.Errorf("got %d %s", a.status, a.body)
	}
}
