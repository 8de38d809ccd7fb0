package clients_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/node"
)

// patient holds transaction options with a long timeout, so that transactions do not expire on a busy
// machine.
var patient = client.SQLTxOptions{Timeout: time.Minute}

// roundTripFunc implements http.RoundTripper.
type roundTripFunc func(*http.Request) (*http.Response, error)

func (f roundTripFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// openSQL starts a node with a table named "t", and returns a client for it. If the callback after is not
// nil, it runs at the end of each request, and an error that it returns replaces the response.
func openSQL(t *testing.T, after func(*http.Request) error) (*client.Client, context.Context) {
	t.Parallel()
	node, stop, err := clienttest.Serve()
	must(t, err)
	t.Cleanup(stop)
	c := open(t, client.Config{HTTP: &http.Client{Transport: roundTripFunc(func(r *http.Request) (*http.Response, error) {
		res, err := http.DefaultTransport.RoundTrip(r)
		if err == nil && after != nil {
			if err := after(r); err != nil {
				res.Body.Close()
				return nil, err
			}
		}
		return res, err
	})}}, node)
	ctx := testContext(t)
	_, err = c.Exec(ctx, "CREATE TABLE t (a UNIQUE)")
	must(t, err)
	return c, ctx
}

type querier interface {
	Query(ctx context.Context, sql string, params ...any) (*client.Rows, error)
}

// wantRows checks the values of table t.
func wantRows(t *testing.T, q querier, want string) {
	t.Helper()
	rows, err := q.Query(t.Context(), "SELECT json_group_array(a) AS list FROM t")
	must(t, err)
	var got []struct{ List string }
	if must(t, rows.Decode(&got)); got[0].List != want {
		t.Fatalf("t has %s, want %s", got[0].List, want)
	}
}

func mustExec(t *testing.T, tx *client.SQLTx, statements ...string) {
	t.Helper()
	for _, sql := range statements {
		_, err := tx.Exec(t.Context(), sql)
		must(t, err)
	}
}

func wantError(t *testing.T, err error, code client.Code, sqliteCode string) {
	t.Helper()
	if e, ok := errors.AsType[*client.Error](err); !ok || e.Code != code || e.SQLiteCode != sqliteCode {
		t.Fatalf("got %#v, want %s %s", err, code, sqliteCode)
	}
}

func TestSQLTx(t *testing.T) {
	c, ctx := openSQL(t, nil)
	tx, err := c.Begin(ctx, patient)
	must(t, err)
	mustExec(t, tx, "INSERT INTO t VALUES (1)", "SAVEPOINT s", "INSERT INTO t VALUES (2)", "ROLLBACK TO s")
	_, err = tx.Exec(ctx, "INSERT INTO t VALUES (?)", 1)
	wantError(t, err, client.ErrSQLite, "SQLITE_CONSTRAINT_UNIQUE")
	wantRows(t, tx, "[1]")
	wantRows(t, c, "[]")

	reader, err := c.Begin(ctx, client.SQLTxOptions{Mode: client.ReadOnly, Timeout: time.Minute})
	must(t, err)
	must(t, tx.Commit(ctx))
	must(t, tx.Rollback(ctx))
	wantError(t, tx.Commit(ctx), client.ErrTransactionEnded, "")
	wantRows(t, c, "[1]")
	wantRows(t, reader, "[]")
	_, err = reader.Exec(ctx, "DELETE FROM t")
	wantError(t, err, client.ErrSQLite, "SQLITE_READONLY")
	must(t, reader.Rollback(ctx))

	_, err = c.WithKey("k").Begin(ctx, patient)
	wantError(t, err, client.ErrInvalidArgument, "")
}

// TestTransactRollsBack checks that Transact rolls back when its callback fails. Otherwise the next
// transaction could not begin until the one-minute timeout.
func TestTransactRollsBack(t *testing.T) {
	c, ctx := openSQL(t, nil)
	failure := errors.New("failure")
	for _, end := range []func(cancel func()) error{
		func(func()) error { return failure },
		func(func()) error { panic(failure) },
		func(cancel func()) error { cancel(); return nil },
	} {
		func() {
			ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
			defer cancel()
			defer func() {
				if r := recover(); r != nil && r != failure {
					panic(r)
				}
			}()
			err := c.Transact(ctx, patient, func(tx *client.SQLTx) error {
				mustExec(t, tx, "INSERT INTO t VALUES (1)")
				return end(cancel)
			})
			if err != failure && !errors.Is(err, context.Canceled) {
				t.Fatal(err)
			}
		}()
	}
	must(t, c.Transact(ctx, patient, func(tx *client.SQLTx) error {
		_, err := tx.Exec(ctx, "INSERT INTO t VALUES (2)")
		return err
	}))
	wantRows(t, c, "[2]")
}

// TestSQLTxRunsOnce drops the first response to each request of a transaction, and checks that each retried
// statement takes effect only once.
func TestSQLTxRunsOnce(t *testing.T) {
	var requests atomic.Int64
	c, ctx := openSQL(t, func(r *http.Request) error {
		if strings.HasPrefix(r.URL.Path, "/v1/sql/") && requests.Add(1)%2 == 1 {
			return errors.New("lost")
		}
		return nil
	})
	must(t, c.Transact(ctx, patient, func(tx *client.SQLTx) error {
		mustExec(t, tx, "INSERT INTO t VALUES (1)", "UPDATE t SET a = a + 1")
		for _, err := range tx.QueryRows(ctx, "SELECT a FROM t") {
			must(t, err)
		}
		return nil
	}))
	wantRows(t, c, "[2]")
}

func TestSQLTxAfterUnknownOutcome(t *testing.T) {
	type cancelKey struct{}
	c, ctx := openSQL(t, func(r *http.Request) error {
		if cancel, ok := r.Context().Value(cancelKey{}).(context.CancelFunc); ok && r.Context().Err() == nil && !strings.HasSuffix(r.URL.Path, "rollback") {
			cancel()
			return context.Canceled
		}
		return nil
	})
	canceledAtResponse := func() context.Context {
		ctx, cancel := context.WithCancel(ctx)
		return context.WithValue(ctx, cancelKey{}, cancel)
	}
	tx, err := c.Begin(ctx, patient)
	must(t, err)
	if _, err = tx.Exec(canceledAtResponse(), "INSERT INTO t VALUES (1)"); !errors.Is(err, client.ErrTransactionEnded) || !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	wantError(t, tx.Commit(ctx), client.ErrTransactionEnded, "")

	tx, err = c.Begin(ctx, patient)
	must(t, err)
	mustExec(t, tx, "INSERT INTO t VALUES (2)")
	if err := tx.Commit(canceledAtResponse()); !errors.Is(err, client.ErrUnknownOutcome) {
		t.Fatal(err)
	}
	must(t, tx.Commit(ctx))
	wantRows(t, c, "[2]")
}

// TestKeepAlive checks that transactions with KeepAlive outlast an idle transaction with the same timeout.
// The keep-alive requests must not count as the first read of a deferred transaction, which would pin the
// snapshot that it sees.
func TestKeepAlive(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for a timeout")
	}
	c, ctx := openSQL(t, nil)
	const timeout = 3 * time.Second
	reader, err := c.Begin(ctx, client.SQLTxOptions{Mode: client.ReadOnly, Timeout: timeout, KeepAlive: true})
	must(t, err)
	deferred, err := c.Begin(ctx, client.SQLTxOptions{Mode: client.Deferred, Timeout: timeout, KeepAlive: true})
	must(t, err)
	idle, err := c.Begin(ctx, client.SQLTxOptions{Timeout: timeout})
	must(t, err)
	// This write waits for the lock until the idle transaction has timed out.
	_, err = c.Exec(ctx, "INSERT INTO t VALUES (1)")
	must(t, err)
	wantError(t, idle.Commit(ctx), client.ErrTransactionEnded, "")
	mustExec(t, deferred, "INSERT INTO t VALUES (2)")
	must(t, deferred.Commit(ctx))
	wantRows(t, reader, "[]")
	must(t, reader.Commit(ctx))
	wantRows(t, c, "[1,2]")
}

func TestExpectRows(t *testing.T) {
	c, ctx := openSQL(t, nil)
	_, err := c.Exec(ctx, "INSERT INTO t VALUES (:a)", client.Named{"a": 1}, client.ExpectRows(1))
	must(t, err)
	_, err = c.Exec(ctx, "DELETE FROM t", client.ExpectRows(0))
	wantError(t, err, client.ErrRowsMismatch, "")
	_, err = c.ExecAll(ctx, client.Statement{SQL: "DELETE FROM t WHERE a = ?", Params: []any{1, client.ExpectRows(2)}})
	wantError(t, err, client.ErrRowsMismatch, "")
	var tx client.Tx
	tx.Exec("DELETE FROM t", client.ExpectRows(2))
	wantError(t, c.Commit(ctx, &tx), client.ErrRowsMismatch, "")
	if _, err = c.Exec(ctx, "DELETE FROM t WHERE a = ? OR a = ?", client.ExpectRows(1), 1); err == nil {
		t.Error("ExpectRows passes for a parameter")
	}
	wantRows(t, c, "[1]")
}

// TestExpectRowsIsNeverIgnored checks that the client sends ExpectRows in a form that an old node refuses
// rather than silently ignores. The fake node imitates commit 1e10f4e, which refuses unknown JSON fields
// only at the top level of a body.
func TestExpectRowsIsNeverIgnored(t *testing.T) {
	t.Parallel()
	known := map[string][]string{"/v1/tx": {"operations"}, "/v1/sql/exec": {"sql", "params", "statements", "script", "rows", "big_integers"}}
	old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Kiss-Node", "n1")
		var body map[string]any
		_ = json.NewDecoder(r.Body).Decode(&body)
		for name := range body {
			if r.Header.Get("Kiss-Strict") == "1" && !slices.Contains(known[r.URL.Path], name) {
				refuse(w, http.StatusUnprocessableEntity, "unprocessable")
				return
			}
		}
		fmt.Fprint(w, `{"results":[{}]}`)
	}))
	t.Cleanup(old.Close)
	c, ctx := open(t, client.Config{}, old.URL), testContext(t)
	for _, params := range [][]any{nil, {client.ExpectRows(1)}} {
		var tx client.Tx
		tx.Exec("DELETE FROM t", params...)
		_, one := c.Exec(ctx, "DELETE FROM t", params...)
		_, several := c.ExecAll(ctx, client.Statement{SQL: "DELETE FROM t", Params: params})
		for i, err := range []error{one, several, c.Commit(ctx, &tx)} {
			if (err != nil) != (params != nil) {
				t.Errorf("call %d with %v: %v", i, params, err)
			}
		}
	}
}

func TestRowKeys(t *testing.T) {
	c, ctx := openSQL(t, nil)
	_, err := c.Script(ctx, "CREATE TABLE k (a TEXT, b INT, PRIMARY KEY (a, b)) WITHOUT ROWID; INSERT INTO k VALUES ('x', 1)", nil)
	must(t, err)
	after := c.Offset()
	_, err = c.Script(ctx, "UPDATE k SET b = 9007199254740993; DELETE FROM k", nil)
	must(t, err)
	for event, err := range c.Stream(ctx, client.Events{After: after}) {
		must(t, err)
		const key = `{"a":"x","b":9007199254740993}`
		want := [2]client.RowChange{{Table: "k", Op: "update", Key: key, OldKey: `{"a":"x","b":1}`}, {Table: "k", Op: "delete", Key: key}}
		if len(event.Rows) != 2 || [2]client.RowChange(event.Rows) != want {
			t.Fatalf("%+v in %s", event.Rows, event.Raw)
		}
		var decoded struct{ B int64 }
		if must(t, event.Rows[1].Key.Decode(&decoded)); decoded.B != 9007199254740993 {
			t.Errorf("b is %d", decoded.B)
		}
		text, err := json.Marshal(want)
		must(t, err)
		var again [2]client.RowChange
		if must(t, json.Unmarshal(text, &again)); again != want {
			t.Errorf("%s reads as %+v", text, again)
		}
		return
	}
}

// TestDraftsOutliveTheirNode checks that an SQL transaction survives if its node is killed after it has
// answered statements, but before it has written them to the log. Such statements are called drafts.
func TestDraftsOutliveTheirNode(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 3, clienttest.Options{Node: func(cfg *node.Config) { cfg.SQL.Open = true }})
	// drafter holds the id of the node that last answered a statement before writing it to the log.
	var drafter atomic.Value
	c := open(t, client.Config{HTTP: &http.Client{Transport: roundTripFunc(func(r *http.Request) (*http.Response, error) {
		res, err := http.DefaultTransport.RoundTrip(r)
		if err == nil && r.URL.Path == "/v1/sql/exec" && res.Header.Get("Kiss-Drafts") != "" {
			drafter.Store(res.Header.Get("Kiss-Node"))
		}
		return res, err
	})}}, cluster.URLs()...)
	ctx := testContext(t)
	_, err := c.Exec(ctx, "CREATE TABLE t (a)")
	must(t, err)
	tx, err := c.Begin(ctx, patient)
	must(t, err)
	var answers []string
	for _, next := range []func() error{
		func() error { _, err := tx.Query(ctx, "SELECT 1"); return err },
		func() error { _, err := tx.Exec(ctx, "SAVEPOINT s"); return err },
		func() error { return tx.Commit(ctx) },
	} {
		for drafter.Store(""); drafter.Load() == ""; {
			res, err := tx.Exec(ctx, "INSERT INTO t VALUES (unixepoch('subsec') || random()) RETURNING a")
			must(t, err)
			var rows []struct{ A string }
			must(t, res.Decode(&rows))
			answers = append(answers, rows[0].A)
		}
		victim := cluster.Members()[slices.IndexFunc(cluster.Members(), func(m *clienttest.Member) bool { return m.ID == drafter.Load() })]
		victim.Kill()
		must(t, next())
		victim.Restart()
		cluster.WaitReady()
	}
	want, _ := json.Marshal(answers)
	wantRows(t, c, string(want))
}

// TestCommitByTheIDIsWholeOrRefused runs an SQL transaction on one node, and sends a commit to another node.
// The commit request has only the transaction's id, as a request from a proxy might. The node must either
// commit all statements or refuse the request.
func TestCommitByTheIDIsWholeOrRefused(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 3, clienttest.Options{Node: func(cfg *node.Config) { cfg.SQL.Open = true }})
	for name, test := range map[string]struct{ noDrafts, olderNode bool }{
		"drafts": {}, "no drafts": {noDrafts: true}, "older node": {olderNode: true},
	} {
		t.Run(name, func(t *testing.T) {
			var commit struct {
				Transaction string `json:"transaction"`
			}
			transport := roundTripFunc(func(r *http.Request) (*http.Response, error) {
				if r.URL.Path == "/v1/sql/begin" && test.olderNode {
					r.Header.Del("Kiss-Drafts")
				}
				if r.URL.Path == "/v1/sql/exec" {
					body, _ := r.GetBody()
					_ = json.NewDecoder(body).Decode(&commit)
				}
				return http.DefaultTransport.RoundTrip(r)
			})
			ctx, urls := testContext(t), cluster.URLs()
			c := open(t, client.Config{NoDrafts: test.noDrafts, HTTP: &http.Client{Transport: transport}}, urls...)
			_, err := c.Script(ctx, "DROP TABLE IF EXISTS t; CREATE TABLE t (a)", nil)
			must(t, err)
			tx, err := c.At(urls[0]).Begin(ctx, patient)
			must(t, err)
			mustExec(t, tx, "INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (2)")
			err = c.At(urls[1]).Call(ctx, http.MethodPost, "/v1/sql/commit", commit, nil)
			if !test.noDrafts && !test.olderNode {
				wantError(t, err, client.ErrDraftsMissing, "")
				err = tx.Commit(ctx)
			}
			must(t, err)
			wantRows(t, c, "[1,2]")
		})
	}
}
