package sqlite_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// formatKey formats a key with the types of its values.
func formatKey(key record.SQLKey) string {
	var columns []string
	for name, v := range key.Columns() {
		columns = append(columns, string(name)+"="+map[record.SQLType]string{record.SQLReal: "r", record.SQLText: "'"}[v.Type]+format(v))
	}
	return strings.Join(columns, ",")
}

// formatKeys formats the changes of an event like formatChanges, but by their keys.
func formatKeys(s *record.SQLChanges) string {
	var rows []string
	for _, row := range s.Rows {
		text := " +~-"[row.Op:row.Op+1] + row.Table + "("
		if row.OldKey != "" {
			text += formatKey(row.OldKey) + ">"
		}
		rows = append(rows, text+formatKey(row.Key)+")")
	}
	return strings.Join(rows, " ")
}

// statements encodes a record of the statements in text.
func statements(text string) []byte {
	var all []record.SQLStatement
	for text := range strings.SplitSeq(text, "; ") {
		all = append(all, stmt(text))
	}
	return rec(all...)
}

func TestKeys(t *testing.T) {
	t.Parallel()
	r := newReplica(t, "")
	for _, test := range []struct{ sql, want string }{
		{"CREATE TABLE none(x); INSERT INTO none VALUES (5); UPDATE none SET rowid = 0", "+none(rowid=1) -none(rowid=1) +none(rowid=0)"},
		{"CREATE TABLE n(x, id INTEGER PRIMARY KEY); INSERT INTO n(x) VALUES (5); UPDATE n SET x = 6; DELETE FROM n", "+n(id=1) ~n(id=1) -n(id=1)"},
		// With DESC, an INTEGER PRIMARY KEY is not an alias of the row id.
		{"CREATE TABLE d(id INTEGER PRIMARY KEY DESC); INSERT INTO d VALUES (7)", "+d(id=7)"},
		{"CREATE TABLE t(k PRIMARY KEY); INSERT INTO t VALUES (NULL), (1), (1.5), (''), (zeroblob(1))", "+t(k=NULL) +t(k=1) +t(k=r1.5) +t(k=') +t(k=x'00')"},
		{"UPDATE t SET k = 'a' WHERE k = 1; UPDATE t SET k = 'b', rowid = 9 WHERE k = 'a'", "~t(k=1>k='a) -t(k='a) +t(k='b)"},
		{"ALTER TABLE t RENAME k TO j; DELETE FROM t", "-t(j=NULL) -t(j=r1.5) -t(j=') -t(j=x'00') -t(j='b)"},
		{"DROP TABLE t; CREATE TABLE t(a, b, PRIMARY KEY(b DESC, a)) WITHOUT ROWID; CREATE INDEX by_a ON t(a)", ""},
		{"INSERT INTO t VALUES (1, 1), (2, 2); DELETE FROM T", "+t(b=1,a=1) +t(b=2,a=2) -t(b=2,a=2) -t(b=1,a=1)"},
		{`CREATE TABLE "a""b"("c""d" PRIMARY KEY); CREATE TABLE "a""""b"(x); INSERT INTO "a""b" VALUES (3); DELETE FROM "a""b"`, `+a"b(c"d=3) -a"b(c"d=3)`},
		{"CREATE TABLE h(_rowid_); INSERT INTO h VALUES (8); DELETE FROM h", "+h(rowid=1) -h(rowid=1)"},
		{"CREATE TRIGGER clears AFTER DELETE ON d BEGIN DELETE FROM none;END; DELETE FROM d", "-d(id=7) -none(rowid=0)"},
		{"CREATE TABLE c(a, b, FOREIGN KEY(b, a) REFERENCES t ON DELETE CASCADE); INSERT INTO t VALUES (1, 2); INSERT INTO c VALUES (1, 2)", "+t(b=2,a=1) +c(rowid=1)"},
		{"DROP TABLE t", "-t(b=2,a=1) -c(rowid=1)"},
	} {
		r.must(statements(test.sql))
		if got := formatKeys(r.change.Events[0].Changes); got != test.want {
			t.Errorf("%s\ngot  %s\nwant %s", test.sql, got, test.want)
		}
	}
	r.format = record.FormatSQLKeys - 1
	r.must(statements("INSERT INTO d VALUES (1); UPDATE d SET id = 2; DELETE FROM d"))
	if got := formatKeys(r.change.Events[0].Changes); got != "+d() ~d() -d()" {
		t.Errorf("an earlier format has keys: %s", got)
	}
}

// TestLargeKeys checks that the list of rows ends before the first key that does not fit.
func TestLargeKeys(t *testing.T) {
	t.Parallel()
	r := newReplica(t, "")
	r.must(sql("CREATE TABLE t(k PRIMARY KEY)"))
	for size, want := range map[int]int{record.MaxSQLKeyBytes / 3: 2, record.MaxSQLKeyBytes: 0} {
		insert := sql("INSERT INTO t VALUES (randomblob(?1)), (randomblob(?1)), (randomblob(?1)), (1)", size)
		for _, rec := range [][]byte{insert, sql("DELETE FROM t"), insert, sql("DELETE FROM t WHERE rowid > 0")} {
			r.must(rec)
			if s := r.change.Events[0].Changes; len(s.Rows) != want || !s.More || fmt.Sprint(s.Tables) != "[t]" {
				t.Errorf("%q: %d rows of %v, more: %v", rec, len(s.Rows), s.Tables, s.More)
			}
		}
	}
}

// mirrored lists the tables of TestMirror with their primary keys. Each table has the columns a, b and v.
var mirrored = []struct{ name, columns, key string }{
	{"plain", "(a, b, v)", "rowid"},
	{"alias", "(g AS (v || 1), b UNIQUE, a INTEGER PRIMARY KEY, v)", "a"},
	{"texts", "(g AS (v || 1), s AS (v || 2) STORED, v, b, a TEXT COLLATE NOCASE NOT NULL PRIMARY KEY)", "a"},
	{"reals", "(v, g AS (v || 1), b NUMERIC NOT NULL, a REAL NOT NULL, PRIMARY KEY(a, b))", "a,b"},
	{"pairs", "(g AS (v || 1), v, a REAL, h AS (v || 2), b, PRIMARY KEY(b DESC, a)) WITHOUT ROWID", "b,a"},
	{"twins", "(g AS (v || 1), v, a REAL, h AS (v || 2), b, PRIMARY KEY(b DESC, a)) WITHOUT ROWID", "b,a"},
	{"child", "(v, b INT, a TEXT REFERENCES texts ON DELETE CASCADE ON UPDATE CASCADE, PRIMARY KEY(a, b)) WITHOUT ROWID", "a,b"},
}

func randomWrite(rng *rand.Rand) string {
	pick := func(of ...string) string { return of[rng.IntN(len(of))] }
	value := func() string {
		return pick("0", "1", "2", "3", "'2'", "2.0", "-0.0", "0.5", "1e15", "9007199254740993", "'a'", "'A'", "''", "x''", "x'00ff'", "zeroblob(2)")
	}
	table := mirrored[rng.IntN(len(mirrored))].name
	row := fmt.Sprintf("%s(a, b, v) VALUES (%s, %s, random())", table, value(), value())
	where := " WHERE " + pick("a", "b") + pick(" = ", " = ", " > ") + value()
	if rng.IntN(25) == 0 {
		return pick("DELETE FROM "+table, "INSERT INTO twins SELECT v, a, b FROM pairs", "DELETE FROM twins; INSERT INTO twins SELECT * FROM pairs")
	}
	return pick(
		"INSERT INTO "+row, "INSERT OR IGNORE INTO "+row, "REPLACE INTO "+row,
		"INSERT INTO "+row+" ON CONFLICT DO UPDATE SET v = random(), "+pick("a", "b")+" = "+value(),
		"UPDATE "+pick("", "OR REPLACE ", "OR IGNORE ")+table+" SET "+pick("a", "b", "v")+" = "+value()+where,
		"DELETE FROM "+table+where,
	)
}

// contents returns column v of every row in the mirrored tables, keyed by table name and primary key.
func (r *replica) contents() map[string]string {
	all := map[string]string{}
	for _, table := range mirrored {
		for _, row := range r.must(sql("SELECT v, " + table.key + " FROM " + table.name))[0].SQL[0].Rows {
			var key []byte
			for i, column := range strings.Split(table.key, ",") {
				key = record.AppendSQLKey(key, column, row[1+i])
			}
			all[table.name+" "+formatKey(record.SQLKey(key))] = format(row[0])
		}
	}
	return all
}

// follow brings the map mirror up to date with the map source, copying only the rows that the given changes
// list.
func follow(mirror, source map[string]string, changes *record.SQLChanges) error {
	for _, row := range changes.Rows {
		key, old := row.Table+" "+formatKey(row.Key), row.Table+" "+formatKey(row.OldKey)
		if row.OldKey == "" {
			old = key
		}
		if _, found := mirror[old]; found == (row.Op == record.SQLInsert) {
			return fmt.Errorf("%v of %s, found: %v", row.Op, old, found)
		}
		if delete(mirror, old); row.Op != record.SQLDelete {
			mirror[key] = source[key]
		}
	}
	if !maps.Equal(mirror, source) {
		return fmt.Errorf("the mirror has %v, the tables have %v", mirror, source)
	}
	return nil
}

// TestMirror maintains a copy of randomly written tables, using only the primary keys in the events to find
// the changed rows. A replica that keeps losing its caches must produce the same events.
func TestMirror(t *testing.T) {
	t.Parallel()
	warm, cold := newReplica(t, ""), newReplica(t, t.TempDir())
	var schema []string
	for _, table := range mirrored {
		schema = append(schema, "CREATE TABLE "+table.name+table.columns)
	}
	schema = append(schema, "CREATE TRIGGER copies AFTER UPDATE ON alias BEGIN REPLACE INTO pairs(a, b, v) VALUES (new.a, 1, new.v);END",
		"CREATE TRIGGER clears AFTER DELETE ON reals BEGIN DELETE FROM plain;END")
	warm.must(statements(strings.Join(schema, "; ")))
	cold.must(statements(strings.Join(schema, "; ")))
	rng, mirror, rows := rand.New(rand.NewPCG(1, 2)), map[string]string{}, 0
	for i := range 700 {
		if i%150 == 149 {
			cold.close()
			cold.open()
		}
		text := randomWrite(rng)
		cold.index = warm.index
		cold.apply(statements(text))
		if warm.apply(statements(text))[0].Fault != nil {
			continue
		}
		changes := warm.change.Events[0].Changes
		if other := cold.change.Events[0].Changes; !slices.Equal(changes.Append(nil), other.Append(nil)) {
			t.Fatalf("%s: %s on one replica, %s on the other", text, formatKeys(changes), formatKeys(other))
		}
		if err := follow(mirror, warm.contents(), changes); err != nil {
			t.Fatalf("%s: %s: %v", text, formatKeys(changes), err)
		}
		rows += len(changes.Rows)
	}
	if rows < 500 {
		t.Errorf("only %d rows have changed", rows)
	}
}
