package hrana

import (
	"cmp"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/nodetest"
)

type object = map[string]any

// conn is the client's end of a stream.
type conn struct {
	Client
	t     testing.TB
	node  *node.Node
	baton *string
}

// connect starts a node, creates a table named t, and returns a stream to the node.
func connect(t testing.TB, changes ...func(*nodetest.Settings)) *conn {
	t.Helper()
	n := nodetest.Open(t, func(s *nodetest.Settings) {
		s.Dir, s.PeerAddress, s.SQL.Open = "", "", true
		for _, change := range changes {
			change(s)
		}
	})
	c := &conn{Client: Client{DB: n.SQL, Keys: n.State, Principal: []byte("ann"), Log: slog.New(slog.NewTextHandler(t.Output(), nil))}, t: t, node: n}
	c.must("CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT UNIQUE)")
	return c.another()
}

// another returns a new stream of the same client.
func (c *conn) another() *conn { return &conn{Client: c.Client, t: c.t, node: c.node} }

type reply struct {
	Response struct {
		Result       json.RawMessage
		IsAutocommit bool `json:"is_autocommit"`
	}
	Error *failure
}

// send sends a pipeline.
func (c *conn) send(requests ...any) []reply {
	c.t.Helper()
	body, _ := json.Marshal(object{"baton": c.baton, "requests": requests})
	res, err := c.Pipeline(nodetest.Timeout(c.t), body)
	if err != nil {
		c.t.Fatal(err)
	}
	var decoded struct {
		Baton   *string
		Results []reply
	}
	if err := json.Unmarshal(res.Body, &decoded); err != nil || len(decoded.Results) != len(requests) {
		c.t.Fatalf("%v: %s", err, res.Body)
	}
	c.baton = decoded.Baton
	return decoded.Results
}

func execute(sql string) object { return object{"type": "execute", "stmt": object{"sql": sql}} }

// summary returns the extended code of an error, or the values of a result separated by spaces.
func summary(result json.RawMessage, f *failure) string {
	if f != nil {
		return cmp.Or(f.ExtendedCode, f.Code)
	}
	var res struct{ Rows [][]struct{ Value any } }
	_ = json.Unmarshal(result, &res) // Some requests have no result.
	var values []string
	for _, row := range res.Rows {
		for _, v := range row {
			values = append(values, fmt.Sprint(v.Value))
		}
	}
	return strings.Join(values, " ")
}

// want sends request, which is a request object or an SQL string, and checks that the summary of its result
// equals want.
func (c *conn) want(request any, want string) {
	c.t.Helper()
	if sql, ok := request.(string); ok {
		request = execute(sql)
	}
	r := c.send(request)[0]
	if got := summary(r.Response.Result, r.Error); got != want {
		c.t.Errorf("%.200s: got %.200q, want %q; error %v", fmt.Sprint(request), got, want, r.Error)
	}
}

func (c *conn) must(statements ...string) {
	c.t.Helper()
	for _, sql := range statements {
		c.want(sql, "")
	}
}

func (c *conn) wantAutocommit(want bool) {
	c.t.Helper()
	if got := c.send(object{"type": "get_autocommit"})[0].Response.IsAutocommit; got != want {
		c.t.Errorf("is_autocommit is %v", got)
	}
}

func ok(step int) object { return object{"type": "ok", "step": step} }

// chain returns steps that each depend on the previous one.
func chain(statements ...string) (steps []object) {
	for i, sql := range statements {
		if steps = append(steps, object{"stmt": object{"sql": sql}}); i > 0 {
			steps[i]["condition"] = ok(i - 1)
		}
	}
	return steps
}

// atomic returns the steps that batch() in @libsql/client sends to run statements in one transaction.
func atomic(statements ...string) []object {
	steps := chain(append(append([]string{"BEGIN DEFERRED"}, statements...), "COMMIT")...)
	return append(steps, object{"stmt": object{"sql": "ROLLBACK"}, "condition": object{"type": "not", "cond": ok(len(steps) - 1)}})
}

// batch runs steps and returns the summary of each step, or "-" for a step that was skipped.
func (c *conn) batch(steps []object) (summaries []string) {
	c.t.Helper()
	var res struct {
		Results []json.RawMessage `json:"step_results"`
		Errors  []*failure        `json:"step_errors"`
	}
	if err := json.Unmarshal(c.send(object{"type": "batch", "batch": object{"steps": steps}})[0].Response.Result, &res); err != nil {
		c.t.Fatal(err)
	}
	for i, result := range res.Results {
		if summaries = append(summaries, summary(result, res.Errors[i])); string(result) == "null" && res.Errors[i] == nil {
			summaries[i] = "-"
		}
	}
	return summaries
}

func (c *conn) wantBatch(steps []object, want string) {
	c.t.Helper()
	if got := strings.Join(c.batch(steps), "|"); got != want {
		c.t.Errorf("got %q, want %q", got, want)
	}
}
