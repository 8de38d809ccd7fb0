package clients_test

import (
	"encoding/json"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/kissvdb/kissvdb/api"
	"github.com/kissvdb/kissvdb/api/access"
)

// withVisitors returns the option that makes the set "public" public, at the given number of requests per second.
func withVisitors(requests float64) func(*api.Config) {
	return func(cfg *api.Config) {
		cfg.Public = &api.Public{Set: "public", Rate: access.Rate{Requests: requests, Streams: 20}}
	}
}

// TestVisitors uses each client with a token function that returns nothing.
func TestVisitors(t *testing.T) {
	t.Parallel()
	for _, d := range drivers {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			visit(t, d)
		})
	}
}

func visit(t *testing.T, d driver) {
	const rate = 10
	s := &suite{t: t, nodes: startGateways(t, 3, withVisitors(rate)), saved: object{}}
	s.start(d)
	var seen visitorTraffic
	s.nodes.locked(func() { s.nodes.intercept = seen.count })
	const tally = "('public', 'tally', 'SELECT count(*) n FROM votes WHERE choice IN (SELECT value FROM json_each(:choices))')"
	call := object{"sql": "CALL tally", "params": object{"choices": []any{"a", "b"}}}
	votes := func(n float64) []any { return []any{object{"n": n}} }
	refused := func(name string, args object) step {
		return step{Call: name, Args: args, Error: "unauthorized", Status: http.StatusUnauthorized}
	}
	var burst, answers []any
	for range 4 * rate {
		burst, answers = append(burst, object{"call": "query", "args": call}), append(answers, object{"result": votes(1)})
	}
	// A visitor reads from any node, and its live query may reconnect to any node, so all of them must apply each script.
	prepare := func(script string) {
		must(t, s.request(new(runScript(t, script))))
		s.nodes.fault(t, "apply", "")
	}
	prepare(`CREATE TABLE votes (choice); INSERT INTO votes VALUES ('a'), ('c');
		CREATE TABLE kissvdb_statements (set_name, name, sql);
		INSERT INTO kissvdb_statements VALUES ` + tally + `, ('public', 'vote', 'INSERT INTO votes VALUES (1)')`)
	s.run(t, []step{
		{Call: "open", Args: object{"key": ""}},
		{Call: "query", Args: call, Want: votes(1)},
		{Call: "query_rows", Args: call, Want: votes(1)},
		{Call: "query", Args: object{"sql": "CALL tally"}, Error: "invalid_argument", Message: "choices"},
		refused("query", object{"sql": "SELECT 1"}),
		refused("query_rows", object{"sql": "CALL vote"}),
		refused("exec", object{"sql": "CALL vote"}),
		refused("get", object{"key": "a"}),
		{Call: "live", Args: object{"sql": "CALL unknown"}},
		refused("next", nil),
		{Call: "together", Args: object{"calls": burst}, Want: answers},

		{Call: "live", Args: call},
		{Call: "next", Want: object{"rows": votes(1)}},
		runScript(t, "INSERT INTO votes VALUES ('b')"),
		{Fault: "apply"},
		{Call: "next", Want: object{"rows": votes(2)}},
		{Fault: "kill", Node: "streaming"},
		{Call: "next", Want: object{"rows": votes(2)}},
		{Call: "query", Args: call, Want: votes(2)},
		runScript(t, "DELETE FROM kissvdb_statements"),
		{Fault: "apply"},
		refused("next", nil),
	})

	// A refusal also ends a live query that reconnects, although the client has a token function.
	prepare("INSERT INTO kissvdb_statements VALUES " + tally)
	must(t, s.call(&step{Call: "live", Args: call}))
	must(t, s.call(&step{Call: "next", Want: object{"rows": votes(2)}}))
	s.nodes.locked(func() {
		s.nodes.intercept = func(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
			r.Header.Set("Authorization", "Bearer wrong")
			gateway.ServeHTTP(w, r)
		}
	})
	s.nodes.fault(t, "kill", "streaming")
	must(t, s.call(new(refused("next", nil))))

	if n := seen.memberships.Load(); n != 1 {
		t.Errorf("the client has asked for the members %d times", n)
	}
	if n := seen.credentials.Load(); n != 0 {
		t.Errorf("%d requests had a header for a credential", n)
	}
	if n := seen.queries.Load(); n > 40*rate {
		t.Errorf("the client has sent %d queries, and so has not waited for its rate", n)
	}
}

// runScript returns a step that runs SQL with the API key, without the client.
func runScript(t *testing.T, script string) step {
	body, err := json.Marshal(object{"sql": script, "script": true})
	must(t, err)
	return step{HTTP: "POST /v1/sql/exec", Body: string(body)}
}

// visitorTraffic counts the requests of a client.
type visitorTraffic struct{ memberships, credentials, queries atomic.Int64 }

func (v *visitorTraffic) count(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
	if r.Header["Authorization"] != nil || r.Header["X-Api-Key"] != nil {
		v.credentials.Add(1)
	}
	switch r.URL.Path {
	case "/v1/cluster":
		v.memberships.Add(1)
	case "/v1/sql/query":
		v.queries.Add(1)
	}
	gateway.ServeHTTP(w, r)
}
