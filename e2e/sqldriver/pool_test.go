package sqldriver_test

import (
	"context"
	"database/sql"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/sqldriver"
)

// TestPoolAfterFailure checks that an insert is committed when it follows a failure on the pool's only
// connection.
func TestPoolAfterFailure(t *testing.T) {
	url := serve(t)
	db := openDB(t, url)
	db.SetMaxOpenConns(1)
	pool, other := handle{t, db}, handle{t, openDB(t, url)}
	pool.exec("CREATE TABLE t (a UNIQUE); INSERT INTO t VALUES (0)")
	const lateError = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3)
		SELECT iif(i < 3, i, json('malformed')) FROM n`
	const conflict = "INSERT OR ROLLBACK INTO t VALUES (0)"
	for _, calls := range [][]string{
		{"BEGIN; INSERT INTO t VALUES (1); INSERT INTO t VALUES (0); COMMIT"},
		{"BEGIN IMMEDIATE; SELECT * FROM missing; COMMIT"},
		{"SAVEPOINT s; INSERT INTO t VALUES (1); RELEASE other"},
		{"BEGIN; INSERT INTO t VALUES (1); " + lateError},
		{"BEGIN", "COMMIT; BEGIN; INSERT INTO t VALUES (0)"},
		{"BEGIN", "INSERT INTO t VALUES (1)", conflict},
		{"BEGIN IMMEDIATE", conflict},
	} {
		last := len(calls) - 1
		for _, text := range calls[:last] {
			pool.exec(text)
		}
		_ = pool.fails("", calls[last])
		pool.exec("INSERT INTO t VALUES (2)")
		other.want("[0 2]", "SELECT a FROM t ORDER BY a")
		other.exec("DELETE FROM t WHERE a = 2")
	}

	// If one call begins a transaction and a later call is refused, the transaction stays open.
	pool.exec("BEGIN; INSERT INTO t VALUES (1)")
	_ = pool.fails("UNIQUE", "INSERT INTO t VALUES (0)")
	other.want("[0]", "SELECT a FROM t")
	pool.exec("COMMIT")
	other.want("[0 1]", "SELECT a FROM t ORDER BY a")
}

// roundTripFunc implements http.RoundTripper.
type roundTripFunc func(*http.Request) (*http.Response, error)

func (f roundTripFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// TestAbandonedBegin cancels the context of BeginTx after the node has granted the write lock, but before
// the response arrives. The driver must roll the transaction back, rather than leave the lock held until it
// times out.
func TestAbandonedBegin(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	returned := make(chan struct{})
	var rolledBack atomic.Bool
	transport := roundTripFunc(func(r *http.Request) (*http.Response, error) {
		res, err := http.DefaultTransport.RoundTrip(r)
		switch r.URL.Path {
		case "/v1/sql/begin":
			cancel()
			select {
			case <-returned:
			case <-r.Context().Done():
				return nil, errors.Join(r.Context().Err(), res.Body.Close())
			}
		case "/v1/sql/rollback":
			rolledBack.Store(err == nil && res.StatusCode == http.StatusOK)
		}
		return res, err
	})
	c, err := client.Open(client.Config{Endpoints: []string{serve(t)}, HTTP: &http.Client{Transport: transport}})
	must(t, err)
	db := sql.OpenDB(sqldriver.NewConnector(c))
	if _, err := db.BeginTx(ctx, nil); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	close(returned)
	handle{t, db}.exec("CREATE TABLE t (a)")
	must(t, db.Close())
	c.Close()
	if !rolledBack.Load() {
		t.Error("the lock was left to its timeout")
	}
}

func TestStatementTimeout(t *testing.T) {
	db := openDB(t, serve(t)+"?statement_timeout=20")
	const endless = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT max(i) FROM n"
	_, errExec := db.ExecContext(t.Context(), "CREATE TABLE t AS "+endless)
	for _, err := range []error{errExec, db.QueryRowContext(t.Context(), endless).Scan(new(int))} {
		late, ok := errors.AsType[*sqldriver.Error](err)
		if !ok || late.ExtendedCode != 9 || !strings.Contains(err.Error(), "not finished within") {
			t.Errorf("got %v, want SQLITE_INTERRUPT", err)
		}
	}
}

func TestBusyTimeout(t *testing.T) {
	url := serve(t)
	holder, db := connect(t, openDB(t, url)), openDB(t, url+"?busy_timeout=20")
	holder.exec("CREATE TABLE t (a); BEGIN IMMEDIATE")
	wantBusy := func(err error) {
		t.Helper()
		busy, ok := errors.AsType[*sqldriver.Error](err)
		if !ok || busy.ExtendedCode != 5 || !strings.HasPrefix(err.Error(), "database is locked") || !errors.Is(err, client.ErrOverloaded) {
			t.Fatalf("got %#v", err)
		}
	}
	_, err := db.Begin()
	wantBusy(err)
	c := connect(t, db)
	c.want("[20]", "PRAGMA busy_timeout")
	wantBusy(c.fails("", "INSERT INTO t VALUES (1)"))
	c.want("[0]", "PRAGMA busy_timeout = 0")
	wantBusy(c.fails("", "BEGIN; INSERT INTO t VALUES (1)"))
	holder.exec("COMMIT")
	c.exec("INSERT INTO t VALUES (2)")
	c.want("[2]", "SELECT a FROM t")
}

// TestManyOpenResults checks that a program can have 20 large, unread results open at once. That is more than
// the 16 queries that a node keeps open while it waits for clients to read their rows.
func TestManyOpenResults(t *testing.T) {
	db := openDB(t, serve(t))
	var open []*sql.Rows
	for range 20 {
		rows, err := db.QueryContext(t.Context(), "SELECT zeroblob(100000) FROM generate_series(1, 120)")
		must(t, err)
		defer rows.Close()
		open = append(open, rows)
	}
	handle{t, db}.want("[1]", "SELECT 1")
	for _, rows := range open {
		n := 0
		for ; rows.Next(); n++ {
		}
		if must(t, rows.Err()); n != 120 {
			t.Errorf("%d rows", n)
		}
	}
}
