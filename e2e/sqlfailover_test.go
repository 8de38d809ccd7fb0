package e2e

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/node"
)

// sqlCall posts body to a route under /v1/sql, and retries with the same idempotency key until the outcome
// is definite. It returns the status and the body of the response.
func (c *Client) sqlCall(t *testing.T, route, body string) (answer string) {
	t.Helper()
	key := rand.Text()
	clienttest.WaitFor(t, route+" "+body, func() error {
		req, _ := http.NewRequestWithContext(requestContext(t), http.MethodPost, c.URL+"/v1/sql/"+route, strings.NewReader(body))
		req.Header = http.Header{"Content-Type": {"application/json"}, "Idempotency-Key": {key}}
		res, err := c.HTTP.Do(req)
		if err != nil {
			return err
		}
		defer res.Body.Close()
		var got json.RawMessage
		if err = json.NewDecoder(res.Body).Decode(&got); err == nil && res.StatusCode >= http.StatusInternalServerError {
			err = fmt.Errorf("%d %s", res.StatusCode, got)
		}
		answer = fmt.Sprintf("%d %s", res.StatusCode, got)
		return err
	})
	return answer
}

// openTx is an SQL transaction that a test continues on any node.
type openTx struct {
	t  *testing.T
	id string
}

func beginSQL(t *testing.T, c *Client, mode string) openTx {
	return openTx{t, strings.Split(c.sqlCall(t, "begin", `{"timeout_ms":60000,"mode":"`+mode+`"}`), `"`)[3]}
}

// want sends sql to route within the transaction, and checks that the response contains want. For a commit
// or a rollback, sql is empty.
func (tx openTx) want(c *Client, route, sql, want string) {
	tx.t.Helper()
	if got := c.sqlCall(tx.t, route, fmt.Sprintf(`{"transaction":%q,"sql":%q}`, tx.id, sql)); !strings.Contains(got, want) {
		tx.t.Fatalf("%s %s: got %s, want %s", route, sql, got, want)
	}
}

const listRows = "SELECT group_concat(a) AS l FROM t"

// TestSQLTransactionOutlivesProcesses checks that an open SQL transaction can continue and commit after the
// leader, or even every node, was killed. A transaction that was rolled back just before all nodes were
// killed must stay rolled back.
func TestSQLTransactionOutlivesProcesses(t *testing.T) {
	t.Parallel()
	c := StartProcesses(t, 3, "--sqlite-enabled")
	restartAll := func() {
		for _, p := range c.Up() {
			p.Kill()
		}
		for _, p := range c.nodes {
			p.Start()
		}
		c.WaitReady()
	}
	leader, followers := c.Roles()
	a, b := followers[0].Client, followers[1].Client
	leader.sqlCall(t, "exec", `{"sql":"CREATE TABLE t AS SELECT 0 AS a"}`)
	reader, tx := beginSQL(t, leader.Client, "read"), beginSQL(t, leader.Client, "immediate")
	tx.want(leader.Client, "exec", "INSERT INTO t VALUES (1)", "200")
	leader.Kill()
	tx.want(a, "exec", "INSERT INTO t VALUES (last_insert_rowid())", "200")
	tx.want(b, "query", listRows, `"0,1,2"`)
	tx.want(b, "commit", "", "200")
	reader.want(a, "query", listRows, `"0"`)

	tx = beginSQL(t, a, "deferred")
	tx.want(a, "exec", "INSERT INTO t VALUES (3)", "200")
	restartAll()
	tx.want(leader.Client, "query", listRows, `"0,1,2,3"`)
	tx.want(b, "commit", "", "200")

	tx = beginSQL(t, a, "immediate")
	tx.want(a, "exec", "DROP TABLE t", "200")
	tx.want(b, "rollback", "", "200")
	restartAll()
	tx.want(a, "commit", "", "transaction_ended")
	for _, p := range c.nodes {
		if got := p.query(t, listRows, 0); got != `[{"l":"0,1,2,3"}]` {
			t.Errorf("%s has %s", p.ID, got)
		}
	}
}

// TestSQLTransactionOnJoinedNode checks that a joining node receives an open transaction as part of a
// snapshot.
func TestSQLTransactionOnJoinedNode(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, smallLogs(func(cfg *node.Config) { cfg.SQL.Open = true }))
	first := c.members[0].Client
	tx := beginSQL(t, first, "immediate")
	tx.want(first, "exec", "CREATE TABLE t(a, r DEFAULT (random()))", "200")
	for range 3 * snapshotEntries {
		tx.want(first, "exec", "INSERT INTO t(a) VALUES (1)", "200")
	}
	joined := c.Join("n4").Client
	tx.want(joined, "query", "SELECT count(*) AS n FROM t", fmt.Sprintf(`"n":%d`, 3*snapshotEntries))
	tx.want(joined, "commit", "", "200")
	if got, want := joined.query(t, "SELECT * FROM t", 0), first.query(t, "SELECT * FROM t", 0); got != want {
		t.Errorf("the joined node has %s, the first one %s", got, want)
	}
}

// TestFormatAfterStart checks that a node uses the cluster's record format even for a write that arrives
// before it has replayed its log, while another member is down.
func TestFormatAfterStart(t *testing.T) {
	t.Parallel()
	c := StartProcesses(t, 3, "--sqlite-enabled")
	first := c.nodes[0]
	first.sqlCall(t, "exec", `{"sql":"CREATE TABLE t(a)"}`)
	for _, p := range c.nodes {
		p.Kill()
	}
	first.Start()
	clienttest.WaitFor(t, "the node to listen", func() error {
		_, err := first.Do(requestContext(t), http.MethodGet, "/v1/health", nil, nil)
		return err
	})
	sent, answered := make(chan struct{}), make(chan error, 1)
	wrote := sync.OnceFunc(func() { close(sent) })
	go func() {
		defer wrote()
		ctx := httptrace.WithClientTrace(requestContext(t), &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) { wrote() }})
		_, err := first.Do(ctx, http.MethodPost, "/v1/sql/exec", map[string]any{"sql": "INSERT INTO t VALUES (1)"}, nil)
		answered <- err
	}()
	<-sent
	c.nodes[1].Start()
	// An election may have made the write fail. Send it again.
	if err := <-answered; err != nil {
		first.sqlCall(t, "exec", `{"sql":"INSERT INTO t VALUES (1)"}`)
	}
	c.nodes[2].Start()
	c.WaitReady()
	stream, err := first.Stream(requestContext(t), 1)
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	if e, err := stream.Next(); err != nil || !strings.Contains(string(e.Data), `"key":{"rowid":1}`) {
		t.Errorf("the event is %s, %v", e.Data, err)
	}
}
