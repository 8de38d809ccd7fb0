package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldump"
	"github.com/kissvdb/kissvdb/node"
)

func startSQLCluster(t *testing.T) *clienttest.Cluster {
	t.Helper()
	return clienttest.Start(t, 1, clienttest.Options{Node: func(cfg *node.Config) { cfg.SQL.Open = true }})
}

func startSQL(t *testing.T) *client.Client {
	t.Helper()
	return startSQLCluster(t).Client()
}

const library = `
CREATE TABLE loans (book REFERENCES books(id), "to whom" TEXT NOT NULL, label AS ("to whom" || '!'), FOREIGN KEY (book) REFERENCES books(id));
CREATE TABLE books (id INTEGER PRIMARY KEY AUTOINCREMENT, title TEXT, price REAL, cover BLOB, anything, before REFERENCES books(id));
CREATE TABLE pairs (a, b, PRIMARY KEY (b, a)) WITHOUT ROWID;
CREATE TABLE empty (a);
CREATE INDEX by_title ON books (title COLLATE NOCASE);
CREATE VIEW cheap AS SELECT * FROM books WHERE price < 10;
CREATE TABLE log (what TEXT);
CREATE TRIGGER logged AFTER INSERT ON books BEGIN INSERT INTO log VALUES ('new; ' || new.title); END;
CREATE VIRTUAL TABLE words USING fts5 (title, body);
CREATE VIRTUAL TABLE titles USING fts5 (title, content='books', content_rowid='id');
INSERT INTO books (id, title, price, cover, anything, before) VALUES
	(1, 'it''s', 12.5, X'00ff', 9e999, 2), (2, 'two' || char(10, 13, 10) || 'lines', 1.0, X'', -9e999, NULL), (3, 'nul' || char(0) || 'inside', 1e300, NULL, '7', 1),
	(4, '', -0.1, 'text', 7, NULL), (5, 'ñandú 🙂', 9007199254740993, X'7b7d', 9223372036854775807, NULL), (9, '{"blob":"AQID"}', 0.1, NULL, 7.0, 9);
DELETE FROM books WHERE id = 9;
INSERT INTO loans VALUES (1, 'ana'), (NULL, 'leo');
INSERT INTO pairs VALUES (1, 2), ('1', 2);
INSERT INTO words (rowid, title, body) VALUES (70, 'one', 'two three');
INSERT INTO titles (titles) VALUES ('rebuild');
PRAGMA user_version = 12;
`

// contents returns the schema and the rows of a database as text.
func contents(t *testing.T, db sqldb.DB) string {
	t.Helper()
	all := &strings.Builder{}
	for _, query := range []string{
		"SELECT type, name, sql FROM sqlite_schema WHERE name <> '_kissvdb' AND name NOT LIKE 'sqlite%' ORDER BY name",
		"SELECT id, title, hex(title), quote(price), hex(cover), typeof(cover), quote(anything), before FROM books",
		"SELECT * FROM loans", "SELECT a, typeof(a), b FROM pairs", "SELECT count(*) FROM empty", "SELECT id, price, cover FROM cheap", "SELECT what FROM log",
		"SELECT rowid, * FROM words WHERE words MATCH 'three'", "SELECT rowid FROM titles WHERE titles MATCH 'lines'",
		"SELECT * FROM sqlite_sequence", "PRAGMA user_version",
	} {
		for r, err := range db.Query(t.Context(), query) {
			if err != nil {
				t.Fatalf("%s: %v", query, err)
			}
			fmt.Fprintf(all, "%s\n", r)
		}
	}
	return all.String()
}

// TestDatabase checks that a database with features that are hard to dump has the same schema and rows
// after it is exported and imported into another cluster.
func TestDatabase(t *testing.T) {
	t.Parallel()
	from := startSQL(t)
	if _, err := from.Script(t.Context(), "PRAGMA foreign_keys=OFF;"+library, nil); err != nil {
		t.Fatal(err)
	}
	want := contents(t, sqldb.Cluster{Client: from})
	for _, format := range []formats.Format{formats.SQL, formats.SQLite} {
		t.Run(string(format), func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "library."+string(format))
			if _, err := (&Export{Client: from, From: "sql", File: file}).Run(t.Context()); err != nil {
				t.Fatal(err)
			}
			if format == formats.SQLite {
				f, err := sqldb.OpenFile(file, "ro")
				if err != nil {
					t.Fatal(err)
				}
				defer f.Close()
				if got := contents(t, f); got != want {
					t.Errorf("the file has\n%s\nwant\n%s", got, want)
				}
			}
			to := startSQL(t)
			if _, err := (&Import{Client: to, Into: "sql", File: file, Report: t.Output()}).Run(t.Context()); err != nil {
				text, _ := os.ReadFile(file)
				t.Fatalf("%v\n%s", err, text)
			}
			if got := contents(t, sqldb.Cluster{Client: to}); got != want {
				t.Errorf("the cluster has\n%s\nwant\n%s", got, want)
			}
			if _, err := (&Import{Client: to, Into: "sql", File: file, Report: t.Output()}).Run(t.Context()); err == nil || !strings.Contains(err.Error(), "already exists") {
				t.Errorf("again: %v", err)
			}
		})
	}
}

// TestLargeDatabase checks that a database can be imported even if it does not fit in one request.
func TestLargeDatabase(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "large.db")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := sqldb.OpenFile(file, "rw")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	const more = "CREATE TABLE filler (id INTEGER PRIMARY KEY, text TEXT, bytes BLOB);" +
		"WITH n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 40)" +
		"INSERT INTO filler SELECT i, printf('%d;%.*c', i, 200000, 'x'), randomblob(100000) FROM n;"
	if err := f.Conn.Exec(library + more); err != nil {
		t.Fatal(err)
	}
	const count = "SELECT count(*), sum(length(text)), sum(length(bytes)) FROM filler"
	want := contents(t, f)
	text := filepath.Join(dir, "large.sql")
	out, err := os.Create(text)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(sqldump.WriteScript(out, sqldump.OfFile(t.Context(), f, false)), out.Close()); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{file, text} {
		t.Run(filepath.Ext(path), func(t *testing.T) {
			c := startSQL(t)
			done, err := (&Import{Client: c, Into: "sql", File: path, Report: t.Output()}).Run(t.Context())
			if err != nil || done.Rejected > 0 {
				t.Fatal(done, err)
			}
			if got := contents(t, sqldb.Cluster{Client: c}); got != want {
				t.Errorf("the cluster has\n%s\nwant\n%s", got, want)
			}
			for r, err := range (sqldb.Cluster{Client: c}).Query(t.Context(), count) {
				if err != nil || string(r[0]) != "40" || string(r[2]) != "4000000" {
					t.Errorf("%s, %v", r, err)
				}
			}
		})
	}
}

// TestNewTable checks that a missing table is created with all columns of the file,
// including those whose first value comes late.
func TestNewTable(t *testing.T) {
	t.Parallel()
	c := startSQL(t)
	csv, lines := "id,late,never,name\n", ""
	for i := range 600 {
		csv += fmt.Sprintf("%d,,,x\n", i)
		lines += fmt.Sprintf(`{"id":%d,"name":"x"}`+"\n", i)
	}
	for name, text := range map[string]string{"a.csv": csv + "600,1.5,,y\n", "a.jsonl": lines + `{"id":600,"late":1.5,"name":"y"}`} {
		file := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		table := strings.ReplaceAll(name, ".", " ")
		if done, err := (&Import{Client: c, Into: "sql/" + table, File: file, Report: t.Output()}).Run(t.Context()); err != nil || done.Written != 601 {
			t.Fatal(done, err)
		}
		for r, err := range (sqldb.Cluster{Client: c}).Query(t.Context(), `SELECT count(*), sum(late), max(name), max(typeof(id)) FROM "`+table+`"`) {
			if got := fmt.Sprintf("%s", r); err != nil || got != `["601" "1.5" "\"y\"" "\"integer\""]` && got != `[601 1.5 "y" "integer"]` {
				t.Errorf("%s: %s, %v", name, got, err)
			}
		}
	}
}

// lostResponse is a transport that drops the response to one request.
type lostResponse struct {
	requests int // counts down to the request whose response is dropped
	cancel   context.CancelFunc
}

func (l *lostResponse) RoundTrip(r *http.Request) (*http.Response, error) {
	res, err := http.DefaultTransport.RoundTrip(r)
	if err == nil && strings.HasSuffix(r.URL.Path, "/exec") {
		l.requests--
		if l.requests == 0 {
			res.Body.Close()
			l.cancel()
			return nil, errors.New("the connection broke")
		}
	}
	return res, err
}

// TestResumeInserts checks that rows whose response was lost are not inserted again.
func TestResumeInserts(t *testing.T) {
	t.Parallel()
	nodes := startSQLCluster(t)
	c := nodes.Client()
	if _, err := c.Exec(t.Context(), "CREATE TABLE t (n INTEGER CHECK (n <> 300))"); err != nil {
		t.Fatal(err)
	}
	const rows = 1000
	text := []byte("n\n")
	for i := range rows {
		text = fmt.Appendln(text, i)
	}
	// Drop the response to each of the import's first four writes in turn. One of these responses is an
	// error, because the value 300 violates the CHECK constraint.
	for lost := 1; lost <= 4; lost++ {
		if _, err := c.Exec(t.Context(), "DELETE FROM t"); err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(t.TempDir(), "n.csv")
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		broken, err := client.Open(client.Config{Endpoints: nodes.URLs(), HTTP: &http.Client{Transport: &lostResponse{lost, cancel}}})
		if err != nil {
			t.Fatal(err)
		}
		defer broken.Close()
		if done, err := (&Import{Client: broken, Into: "sql/t", File: file, Report: io.Discard}).Run(ctx); err == nil {
			t.Fatalf("%+v without an answer", done)
		}
		done, err := (&Import{Client: c, Into: "sql/t", File: file, Report: io.Discard, Resume: true}).Run(t.Context())
		if err != nil || done != (bulk.Result{Written: rows - 1, Rejected: 1}) {
			t.Errorf("answer %d lost: %+v, %v", lost, done, err)
		}
		var found struct{ Rows, Different int }
		for r, err := range c.QueryRows(t.Context(), "SELECT count(*), count(DISTINCT n) FROM t") {
			if err = errors.Join(err, r.Scan(&found.Rows, &found.Different)); err != nil {
				t.Fatal(err)
			}
		}
		if found.Rows != rows-1 || found.Different != rows-1 {
			t.Errorf("answer %d lost: %+v", lost, found)
		}
	}
}
