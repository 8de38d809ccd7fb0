package rowtype

import (
	"errors"
	"slices"
	"testing"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/ext/fts5"
)

const testSchema = `
CREATE TABLE t (id INTEGER PRIMARY KEY, a TEXT NOT NULL, n TEXT, r REAL NOT NULL, x ANY NOT NULL, g TEXT AS (a) NOT NULL) STRICT;
CREATE TABLE u (id INT PRIMARY KEY, b BLOB NOT NULL) STRICT, WITHOUT ROWID;
CREATE TABLE loose (k TEXT PRIMARY KEY, v VARCHAR(5) NOT NULL, at DATETIME NOT NULL, untyped NOT NULL);
CREATE VIEW v (p, q) AS SELECT a, b FROM t LEFT JOIN u USING (id);
CREATE TRIGGER v INSTEAD OF INSERT ON v BEGIN SELECT 1; END;
CREATE VIRTUAL TABLE f USING fts5(body);`

// examples has the exact results of statements. e2e/calltypes checks that no result is too narrow.
var examples = []struct {
	sql  string
	want []Kinds
}{
	{"SELECT * FROM t", []Kinds{integer, Text, Text | Null, float, Any &^ Null, Any}},
	{"SELECT * FROM loose", []Kinds{Text | Null, Text, Text | number, Any &^ Null}},
	{`SELECT T.ROWID, main.t."A", [a] 'left' FROM main.T NOT INDEXED WHERE id = (SELECT max(id) FROM u)`, []Kinds{integer, Text, Text}},
	{"SELECT id, a, b, u.* FROM t LEFT JOIN u USING (id)", []Kinds{integer, Text, Blob | Null, integer | Null, Blob | Null}},
	{"SELECT a, b FROM t RIGHT JOIN u ON 0", []Kinds{Text | Null, Blob}},
	{"SELECT * FROM u NATURAL JOIN (SELECT id, a FROM t)", []Kinds{integer, Blob, Text}},
	{"SELECT * FROM v", []Kinds{Text, Blob | Null}},
	{"SELECT a FROM t UNION ALL SELECT b FROM u", []Kinds{Text | Blob}},
	{"SELECT a, count(*), coalesce(max(a), '') FROM t", []Kinds{Text | Null, SmallInteger, Text}},
	{"SELECT a, count(*) FROM t GROUP BY n", []Kinds{Text, SmallInteger}},
	{"SELECT a, max(a, a), count(*) OVER () FROM t", []Kinds{Text, Text | Null, SmallInteger}},
	{"SELECT a, (SELECT count(b) FROM u WHERE id = t.id), (SELECT b FROM u) FROM t", []Kinds{Text, SmallInteger, Blob | Null}},
	{"SELECT a, (SELECT count(*) FROM u WHERE id = t.id) + 1 FROM t", []Kinds{Text, integer | FiniteReal}},
	{"SELECT a, (SELECT count(a) FROM u) FROM t", []Kinds{Text | Null, SmallInteger | Null}},
	{"SELECT a, rank() OVER w FROM t WINDOW w AS (ORDER BY count(*))", []Kinds{Text | Null, SmallInteger}},
	{"SELECT a, EXISTS (SELECT 1 FROM u WHERE id = t.id), a IS DISTINCT FROM :a FROM t", []Kinds{Text, SmallInteger, SmallInteger}},
	{"SELECT a || 1.5e+3, -1, :p, CAST(:p AS TEXT) FROM t", []Kinds{Text, SmallInteger, Any, Text | Null}},
	{"WITH t AS (SELECT b AS a FROM u) SELECT t.a, m.a FROM t, main.t m", []Kinds{Blob, Text}},
	{"WITH w (x, y, z) AS (SELECT '', '', NULL UNION SELECT y, z, x FROM w) SELECT x FROM w", []Kinds{Text | Null}},
	{"SELECT a, value FROM t, json_each(:ids) j", []Kinds{Text, Any}},
	{"SELECT a, f.rowid, body, highlight(f, 0, '', '') FROM f('x') JOIN t ON id = f.rowid", []Kinds{Text, integer, Any, Text | Null}},
	{"WITH u AS (SELECT 1) INSERT OR IGNORE INTO u VALUES (1, x'') RETURNING *", []Kinds{integer, Blob}},
	{"UPDATE t SET a = 1 FROM u RETURNING a, r", []Kinds{Text, SmallInteger | float}},
	{"INSERT INTO v VALUES (1, 2) RETURNING p", []Kinds{Any}},
	{"DELETE FROM t", nil},
}

func openSchema(t testing.TB) *Schema {
	db, err := sqlite3.Open(":memory:")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	if err := errors.Join(fts5.Register(db), db.Exec(testSchema)); err != nil {
		t.Fatal(err)
	}
	return NewSchema(db)
}

func TestColumns(t *testing.T) {
	s := openSchema(t)
	for _, example := range examples {
		got, err := s.Columns(example.sql)
		if err != nil || !slices.EqualFunc(got, example.want, func(c Column, want Kinds) bool { return c.Kinds == want }) {
			t.Errorf("%s: got %v (%v), want %v", example.sql, got, err, example.want)
		}
	}
}

// FuzzColumns checks that each column of a statement that compiles has some values, and only those of Any.
func FuzzColumns(f *testing.F) {
	for _, example := range examples {
		f.Add(example.sql)
	}
	s := openSchema(f)
	f.Fuzz(func(t *testing.T, sql string) {
		columns, _ := s.Columns(sql) // Most inputs do not compile.
		for _, c := range columns {
			if c.Kinds == 0 || c.Kinds&^Any != 0 {
				t.Errorf("the column %s has the kinds %b", c.Name, c.Kinds)
			}
		}
	})
}
