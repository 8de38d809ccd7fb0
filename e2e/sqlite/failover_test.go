package sqlite

import (
	"fmt"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/node"
)

// openTx is an SQL transaction that a test continues on any node.
type openTx struct {
	t  *testing.T
	id string
}

func beginSQL(t *testing.T, c *harness.Client, mode string) openTx {
	return openTx{t, strings.Split(c.CallSQL(t, "begin", `{"timeout_ms":60000,"mode":"`+mode+`"}`), `"`)[3]}
}

// want sends sql to route within the transaction, and checks that the response contains want. For a commit
// or a rollback, sql is empty.
func (tx openTx) want(c *harness.Client, route, sql, want string) {
	tx.t.Helper()
	if got := c.CallSQL(tx.t, route, fmt.Sprintf(`{"transaction":%q,"sql":%q}`, tx.id, sql)); !strings.Contains(got, want) {
		tx.t.Fatalf("%s %s: got %s, want %s", route, sql, got, want)
	}
}

const listRows = "SELECT group_concat(a) AS l FROM t"

// TestSQLTransactionOutlivesProcesses checks that an open SQL transaction can continue and commit after the
// leader, or even every node, was killed. A transaction that was rolled back just before all nodes were
// killed must stay rolled back.
func TestSQLTransactionOutlivesProcesses(t *testing.T) {
	t.Parallel()
	c := harness.StartProcesses(t, 3, "--sqlite-enabled")
	restartAll := func() {
		for _, p := range c.Up() {
			p.Kill()
		}
		for _, p := range c.Nodes() {
			p.Start()
		}
		c.WaitReady()
	}
	leader, followers := c.Roles()
	a, b := followers[0].Client, followers[1].Client
	leader.CallSQL(t, "exec", `{"sql":"CREATE TABLE t AS SELECT 0 AS a"}`)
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
	for _, p := range c.Nodes() {
		if got := p.Query(t, listRows, 0); got != `[{"l":"0,1,2,3"}]` {
			t.Errorf("%s has %s", p.ID, got)
		}
	}
}

// TestSQLTransactionOnJoinedNode checks that a joining node receives an open transaction as part of a
// snapshot.
func TestSQLTransactionOnJoinedNode(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3, harness.SmallLogs(func(cfg *node.Config) { cfg.SQL.Open = true }))
	first := c.Members()[0].Client
	tx := beginSQL(t, first, "immediate")
	tx.want(first, "exec", "CREATE TABLE t(a, r DEFAULT (random()))", "200")
	for range 3 * harness.SnapshotEntries {
		tx.want(first, "exec", "INSERT INTO t(a) VALUES (1)", "200")
	}
	joined := c.Join("n4").Client
	tx.want(joined, "query", "SELECT count(*) AS n FROM t", fmt.Sprintf(`"n":%d`, 3*harness.SnapshotEntries))
	tx.want(joined, "commit", "", "200")
	if got, want := joined.Query(t, "SELECT * FROM t", 0), first.Query(t, "SELECT * FROM t", 0); got != want {
		t.Errorf("the joined node has %s, the first one %s", got, want)
	}
}

// TestFormatAfterStart checks that a node uses the cluster's record format even for a write that arrives
// before it has replayed its log, while another member is down.
func TestFormatAfterStart(t *testing.T) {
	t.Parallel()
	c := harness.StartProcesses(t, 3, "--sqlite-enabled")
	first := c.Nodes()[0]
	first.CallSQL(t, "exec", `{"sql":"CREATE TABLE t(a)"}`)
	for _, p := range c.Nodes() {
		p.Kill()
	}
	first.Start()
	clienttest.WaitFor(t, "the node to listen", func() error {
		_, err := first.Do(harness.RequestContext(t), http.MethodGet, "/v1/health", nil, nil)
		return err
	})
	sent, answered := make(chan struct{}), make(chan error, 1)
	wrote := sync.OnceFunc(func() { close(sent) })
	go func() {
		defer wrote()
		ctx := httptrace.WithClientTrace(harness.RequestContext(t), &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) { wrote() }})
		_, err := first.Do(ctx, http.MethodPost, "/v1/sql/exec", map[string]any{"sql": "INSERT INTO t VALUES (1)"}, nil)
		answered <- err
	}()
	<-sent
	c.Nodes()[1].Start()
	// An election may have made the write fail. Send it again.
	if err := <-answered; err != nil {
		first.CallSQL(t, "exec", `{"sql":"INSERT INTO t VALUES (1)"}`)
	}
	c.Nodes()[2].Start()
	c.WaitReady()
	stream, err := first.Stream(harness.RequestContext(t), 1)
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	if e, err := stream.Next(); err != nil || !strings.Contains(string(e.Data), `"key":{"rowid":1}`) {
		t.Errorf("the event is %s, %v", e.Data, err)
	}
}
