package sqldriver_test

import (
	"context"
	"database/sql"
	"encoding/pem"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/api/client/sqldriver"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func serve(t *testing.T) string {
	t.Parallel()
	url, stop, err := clienttest.Serve()
	must(t, err)
	t.Cleanup(stop)
	return url
}

func openDB(t *testing.T, name string) *sql.DB {
	db, err := sql.Open("kissvdb", name)
	must(t, err)
	t.Cleanup(func() { must(t, db.Close()) })
	return db
}

// A handle is a pool, a connection or a transaction of a test.
type handle struct {
	t *testing.T
	q interface {
		ExecContext(context.Context, string, ...any) (sql.Result, error)
		QueryContext(context.Context, string, ...any) (*sql.Rows, error)
	}
}

func connect(t *testing.T, db *sql.DB) handle {
	c, err := db.Conn(t.Context())
	must(t, err)
	t.Cleanup(func() { c.Close() })
	return handle{t, c}
}

func (h handle) exec(text string, args ...any) (lastInsertID, affected int64) {
	h.t.Helper()
	r, err := h.q.ExecContext(h.t.Context(), text, args...)
	must(h.t, err)
	lastInsertID, _ = r.LastInsertId()
	affected, _ = r.RowsAffected()
	return lastInsertID, affected
}

func (h handle) fails(want, text string, args ...any) error {
	h.t.Helper()
	_, err := h.q.ExecContext(h.t.Context(), text, args...)
	if err == nil || !strings.Contains(err.Error(), want) {
		h.t.Fatalf("%s: got %v, want %s", text, err, want)
	}
	return err
}

// values returns the values of all rows.
func (h handle) values(text string, args ...any) (all []any) {
	h.t.Helper()
	rows, err := h.q.QueryContext(h.t.Context(), text, args...)
	must(h.t, err)
	defer rows.Close()
	columns, _ := rows.Columns()
	for rows.Next() {
		row, into := make([]any, len(columns)), make([]any, len(columns))
		for i := range row {
			into[i] = &row[i]
		}
		must(h.t, rows.Scan(into...))
		all = append(all, row...)
	}
	must(h.t, rows.Err())
	return all
}

func (h handle) want(want, text string, args ...any) {
	h.t.Helper()
	if got := fmt.Sprint(h.values(text, args...)); got != want {
		h.t.Fatalf("%s: got %s, want %s", text, got, want)
	}
}

func TestValues(t *testing.T) {
	c := connect(t, openDB(t, serve(t)))
	moment := time.Date(2024, 2, 29, 13, 4, 5, 6, time.UTC)
	for i, v := range []struct {
		declared string
		in, out  any
	}{
		{"", int64(math.MinInt64), int64(math.MinInt64)},
		{"", 1<<53 + 1, int64(1<<53 + 1)},
		{"", 2.0, 2.0},
		{"", 1e300, 1e300},
		{"", math.NaN(), nil},
		{"", true, int64(1)},
		{"", "a\x00<ñ", "a\x00<ñ"},
		{"", []byte{0, 255}, []byte{0, 255}},
		{"", []byte{}, []byte{}},
		{"", []byte(nil), nil},
		{"REAL", 3, 3.0},
		{"boolean", true, true},
		{"TEXT", moment, "2024-02-29 13:04:05.000000006+00:00"},
		{"datetime", moment, moment},
		{"TIMESTAMP", "2024-02-29T13:04:05.000000006Z", moment},
		{"DATETIME(6)", "2024-02-29 13:04:05.000000006 +0000 UTC m=+0.1", moment},
		{"DATE", "2024-02-29", moment.Truncate(24 * time.Hour)},
		{"DATETIME", moment.Unix(), moment.Truncate(time.Second)},
		{"DATETIME", moment.UnixMilli(), moment.Truncate(time.Second)},
		{"DATETIME", "soon", "soon"},
	} {
		c.exec(fmt.Sprintf("CREATE TABLE t%d (v %s)", i, v.declared))
		returned := c.values(fmt.Sprintf("INSERT INTO t%d VALUES (?) RETURNING v", i), v.in)
		for _, got := range append(returned, c.values(fmt.Sprintf("SELECT v FROM t%d", i))[0]) {
			if !reflect.DeepEqual(got, v.out) {
				t.Errorf("%#v in a column %q became %#v", v.in, v.declared, got)
			}
		}
	}
	c.want("[2024-02-29 12:04:05]", "SELECT datetime(?)", time.Date(2024, 2, 29, 13, 4, 5, 0, time.FixedZone("", 3600)))
	c.fails("not UTF-8", "SELECT ?", "\xff")
	c.want("[+Inf -Inf]", "SELECT ?, ?", math.Inf(1), math.Inf(-1))
}

func TestParameters(t *testing.T) {
	c := connect(t, openDB(t, serve(t)))
	c.want("[2 1 2 3]", "SELECT :b, @a, :b, $c", sql.Named("a", 1), sql.Named("b", 2), sql.Named("c", 3))
	c.want("[1 2 1]", "SELECT :a, :b, :a", 1, 2)
	c.want("[1 2]", "SELECT ?, :b", 1, sql.Named("b", 2))
	c.want("[3 4 1]", "SELECT ?3, ?, ?1", 1, 2, 3, 4)
	c.want("[2 1]", "SELECT $2, $1", 1, 2)
	c.want("[?;'? 1]", `SELECT '?;''?' AS "?;" /* ?; */, ? AS [?;] -- ?;`, 1)
	c.want("[3]", "SELECT ?, ?; SELECT ?;;", 1, 2, 3)
	c.fails("no argument for parameter 2, ?", "SELECT ?, ?", 1)
	c.fails("no argument for parameter 1, :a", "SELECT :a", sql.Named("b", 1))
}

func TestStatements(t *testing.T) {
	c := connect(t, openDB(t, serve(t)))
	want := func(id, affected int64, text string, args ...any) {
		t.Helper()
		if gotID, got := c.exec(text, args...); gotID != id || got != affected {
			t.Fatalf("%s: id %d, %d rows", text, gotID, got)
		}
	}
	want(0, 0, " -- nothing")
	want(8, 2, `PRAGMA journal_mode=WAL; PRAGMA busy_timeout = 5000; PRAGMA user_version = 3;
		CREATE TABLE t (id INTEGER PRIMARY KEY, a); CREATE TABLE log (id);
		CREATE TRIGGER logged AFTER DELETE ON t BEGIN INSERT INTO log VALUES (CASE WHEN 1 THEN old.id END); END;
		SELECT 1; INSERT INTO t VALUES (?, ?), (NULL, ?)`, 7, "x", "y")
	c.want("[8 2]", "SELECT last_insert_rowid(), changes()")
	want(8, 1, "WITH gone(id) AS (VALUES (7)), b AS (SELECT 1) DELETE FROM t WHERE id IN gone RETURNING id")
	want(9, 1, "INSERT INTO t (a) VALUES (last_insert_rowid())")
	want(9, 1, "BEGIN; INSERT INTO t VALUES (8, 0) ON CONFLICT DO UPDATE SET a = 'z'; COMMIT")
	c.want("[8 z 9 8]", "WITH a AS (SELECT * FROM t) SELECT * FROM a")
	c.want("[7]", "SELECT id FROM log")
	c.want("[3]", "PRAGMA user_version")
	c.want("[wal]", "PRAGMA journal_mode=WAL")
	want(1501, 1, strings.Repeat("INSERT INTO log VALUES (1);", 1500))
	c.fails("integer overflow", "SELECT abs(v) FROM (SELECT 1 v UNION ALL SELECT -9223372036854775808); DELETE FROM t")
	c.want("[2]", "SELECT count(*) FROM t")
}

func TestErrors(t *testing.T) {
	c := connect(t, openDB(t, serve(t)))
	c.exec("CREATE TABLE t (id INTEGER PRIMARY KEY, u UNIQUE, n NOT NULL CHECK (n > 0), p REFERENCES t); INSERT INTO t VALUES (1, 1, 1, 1)")
	for values, code := range map[string]int{"1, 2, 1, 1": 1555, "2, 1, 1, 1": 2067, "2, 2, NULL, 1": 1299, "2, 2, 0, 1": 275, "2, 2, 1, 9": 787} {
		err := c.fails("constraint failed", "INSERT INTO t VALUES ("+values+")")
		if e, ok := errors.AsType[*sqldriver.Error](err); !ok || e.Code != 19 || e.ExtendedCode != code || !errors.Is(err, client.ErrSQLite) {
			t.Errorf("%s: got %#v, want the constraint error %v", values, err, code)
		}
	}
	c.fails(`near "SELEC": syntax error`, "SELEC 1")
}

func TestColumnsAndLargeResults(t *testing.T) {
	db := openDB(t, serve(t))
	handle{t, db}.exec("CREATE TABLE t (a VARCHAR(9), b DATETIME)")
	tx, err := db.BeginTx(t.Context(), &sql.TxOptions{ReadOnly: true})
	must(t, err)
	defer tx.Rollback()
	for _, h := range []handle{{t, db}, {t, tx}} {
		rows, err := h.q.QueryContext(t.Context(), "SELECT a, b, 1 AS a FROM t")
		must(t, err)
		types, err := rows.ColumnTypes()
		must(t, errors.Join(err, rows.Close()))
		var got []string
		for _, c := range types {
			got = append(got, fmt.Sprint(c.Name(), " ", c.DatabaseTypeName(), " ", c.ScanType()))
		}
		if want := []string{"a VARCHAR(9) sql.NullString", "b DATETIME sql.NullTime", "a  interface {}"}; !reflect.DeepEqual(got, want) {
			t.Errorf("got the columns %q, want %q", got, want)
		}
		if n := len(h.values("SELECT printf('%100d', value) FROM generate_series(1, 12000)")); n != 12000 {
			t.Errorf("%d rows", n)
		}
	}
	handle{t, tx}.fails(`mode "read"`, "DELETE FROM t")
}

func TestTransactionStatements(t *testing.T) {
	db := openDB(t, serve(t))
	c, other := connect(t, db), connect(t, db)
	const list = "SELECT a FROM t"
	c.exec("CREATE TABLE t (a UNIQUE)")
	c.fails("no transaction is active", "COMMIT")
	c.fails("no such savepoint: s", "RELEASE s")
	c.fails(`near "INSERT": syntax error`, "BEGIN INSERT INTO t VALUES (1)")
	c.exec("BEGIN IMMEDIATE TRANSACTION; INSERT INTO t VALUES (1); SAVEPOINT s; DELETE FROM t; ROLLBACK TRANSACTION TO s")
	c.fails("within a transaction", "BEGIN")
	c.fails("UNIQUE", "INSERT INTO t VALUES (1)")
	other.exec("BEGIN")
	other.want("[]", list)
	c.exec("END")
	if e, ok := errors.AsType[*sqldriver.Error](other.fails("has changed", "DELETE FROM t")); !ok || e.Code != 5 {
		t.Errorf("got %#v, want SQLITE_BUSY", e)
	}
	other.exec("ROLLBACK")

	c.exec(`SAVEPOINT a; SAVEPOINT "A"; INSERT INTO t VALUES (2); RELEASE a`)
	other.want("[1]", list)
	c.exec(`SAVEPOINT "b""a"; RELEASE "B""A"`)
	other.want("[1]", list)
	c.exec("RELEASE SAVEPOINT a")
	other.want("[1 2]", list)

	c.exec("BEGIN")
	c.fails("UNIQUE", "INSERT INTO t VALUES (3); INSERT OR ROLLBACK INTO t VALUES (1)")
	c.fails("transaction_ended", "DELETE FROM t")
	c.fails("transaction_ended", "COMMIT")
	c.want("[1 2]", list)
}

func TestForeignKeys(t *testing.T) {
	db := openDB(t, serve(t))
	c, other := connect(t, db), connect(t, db)
	c.exec(`CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p REFERENCES p ON DELETE CASCADE);
		INSERT INTO p VALUES (1), (2); INSERT INTO c VALUES (1), (2)`)
	c.exec("PRAGMA foreign_keys = off")
	c.want("[0]", "PRAGMA foreign_keys")
	other.want("[1]", "PRAGMA main.foreign_keys")
	c.exec("REPLACE INTO p VALUES (1)")
	c.exec("BEGIN; PRAGMA foreign_keys = 1; DELETE FROM p")
	c.fails("no such table", "DELETE FROM missing")
	c.exec("INSERT INTO p VALUES (1), (2); COMMIT")
	c.fails("FOREIGN KEY", "DELETE FROM p")
	c.exec("PRAGMA foreign_keys('on')")
	c.want("[1 2]", "SELECT p FROM c")

	c.exec("BEGIN; CREATE TABLE q (id INTEGER PRIMARY KEY); INSERT INTO q SELECT id FROM p")
	c.fails("no such table", "DROP TABLE missing")
	c.exec("DROP TABLE p")
	c.exec("ALTER TABLE q RENAME TO p; DELETE FROM p WHERE id = 2; COMMIT")
	c.fails("FOREIGN KEY", "DROP TABLE p")
	c.exec("CREATE TABLE q (id INTEGER PRIMARY KEY); INSERT INTO q SELECT id FROM p; DROP TABLE p; ALTER TABLE q RENAME TO p")
	c.want("[1]", "SELECT p FROM c")

	c.exec("PRAGMA defer_foreign_keys = ON; BEGIN; INSERT INTO c VALUES (3)")
	c.exec("INSERT INTO p VALUES (3); COMMIT; BEGIN")
	c.fails("FOREIGN KEY", "INSERT INTO c VALUES (4)")
}

// TestPoolReadsItsWrites checks that a write on one connection of a pool is visible to local reads on
// another connection, even while a partitioned follower lacks the write.
func TestPoolReadsItsWrites(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 3, clienttest.Options{Node: func(cfg *node.Config) { cfg.SQL.Open = true }})
	db := openDB(t, strings.Join(cluster.URLs(), ",")+"?consistency=local")
	writer, reader := connect(t, db), connect(t, db)
	writer.exec("CREATE TABLE t (a)")
	cluster.Partition(cluster.Followers()[0])
	writer.exec("BEGIN; INSERT INTO t VALUES (1); COMMIT")
	for range 6 {
		reader.want("[1]", "SELECT a FROM t")
	}
}

func TestDataSourceName(t *testing.T) {
	target, err := url.Parse(serve(t))
	must(t, err)
	proxy := testenv.WithWholeBody(httputil.NewSingleHostReverseProxy(target))
	gateway := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer a+b&=" || r.URL.Path == "/v1/cluster" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(gateway.Close)
	ca := filepath.Join(t.TempDir(), "ca.crt")
	must(t, os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: gateway.Certificate().Raw}), 0o600))
	must(t, openDB(t, gateway.URL+"?api_key=a+b%26=&tx_mode=deferred&tls_ca="+ca).Ping())
	if err := openDB(t, gateway.URL+"?tls_ca="+ca).Ping(); !errors.Is(err, client.ErrUnauthorized) {
		t.Error(err)
	}
	for _, name := range []string{
		"", "app.db", "a:9917?api_key=SECRET", "http://u:SECRET@a", "http://a&api_key=SECRET", "http://a?api_key=SECRET,http://b",
		"http://a?api_key=SECRET%", "http://a?key=SECRET", "http://a?tx_mode=read", "http://a?consistency=", "http://a?tls_ca=driver.go",
		"http://a?drafts=never",
	} {
		if _, err := sql.Open("kissvdb", name); err == nil || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%q: got %v, want an error that does not reveal the secret", name, err)
		}
	}
}

func TestDraftsOption(t *testing.T) {
	target, err := url.Parse(serve(t))
	must(t, err)
	proxy := testenv.WithWholeBody(httputil.NewSingleHostReverseProxy(target))
	for options, want := range map[string]string{"": "allow", "?drafts=false": ""} {
		var begun atomic.Bool
		gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/v1/cluster":
				w.WriteHeader(http.StatusUnauthorized)
				return
			case "/v1/sql/begin":
				if got := r.Header.Get("Kiss-Drafts"); got != want {
					t.Errorf("with the options %q, the begin has Kiss-Drafts %q, want %q", options, got, want)
				}
				if !begun.Swap(true) { // The retry must have the same header.
					w.WriteHeader(http.StatusBadGateway)
					return
				}
			}
			proxy.ServeHTTP(w, r)
		}))
		t.Cleanup(gateway.Close)
		tx, err := openDB(t, gateway.URL+options).Begin()
		must(t, err)
		must(t, tx.Commit())
		if !begun.Load() {
			t.Errorf("with the options %q, no begin has passed the gateway", options)
		}
	}
}
