package sqlite_test

import (
	"strings"
	"testing"
)

// TestWork checks that calling SQL functions on long values exhausts the step budget, both in a query and
// in a write, and that ordinary calls do not.
func TestWork(t *testing.T) {
	t.Parallel()
	r := newReplicaWithTable(t, t.TempDir())
	const (
		large = "WITH large(x) AS MATERIALIZED (SELECT hex(zeroblob(900000))) "
		list  = "WITH list(x) AS MATERIALIZED (SELECT json_group_array(json_object('a', value, 'b', 'text')) FROM generate_series(1, 30000)) "
	)
	for _, c := range []struct {
		sql  string
		done bool
	}{
		// A single call already exceeds the limit.
		{large + "SELECT x LIKE '%' || substr(x, 1, 900) || 'b' FROM large", false},
		{large + "SELECT max(x GLOB '*' || substr(x, 1, 300) || 'b') FROM large, generate_series(1, 100)", false},
		{large + "SELECT max(json_valid(x)) FROM large, generate_series(1, 1000000)", false},
		{large + "SELECT instr(x, substr(x, 1, 900000) || 'b') FROM large", false},
		{large + "SELECT length(replace(x, substr(x, 1, 900000) || 'b', '')) FROM large", false},
		{large + "SELECT length(trim(x, replace(x, '0', '1'))) FROM large", false},
		{large + "SELECT length(decimal_mul(x, x)) FROM large", false},
		{"SELECT length(json_patch((SELECT json_group_object('k'||value, 1) FROM generate_series(1, 20000)), (SELECT json_group_object('j'||value, 1) FROM generate_series(1, 20000))))", false},
		{"SELECT max(length(x)) FROM (SELECT group_concat(hex(zeroblob(1000))) OVER (ORDER BY value ROWS 900 PRECEDING) x FROM generate_series(1, 100000))", false},

		{"SELECT max(hex(zeroblob(1000)) LIKE '%abc%') FROM generate_series(1, 20000)", true},
		{"SELECT sum(length(printf('%d', value))) FROM generate_series(1, 100000)", true},
		{"SELECT max(trim('  a name, and so on. ', ' .,;')) FROM generate_series(1, 100000)", true},
		{"SELECT count(*) FROM (SELECT value v, hex(zeroblob(5000)) z FROM generate_series(1, 2000) ORDER BY z||v)", true},
		{list + "SELECT sum(value->>'a') FROM list, json_each(list.x)", true},
	} {
		_, err := r.query(t.Context(), c.sql)
		if c.done != (err == nil) || err != nil && !strings.Contains(err.Error(), "takes too long") {
			t.Errorf("query %s: %v", c.sql, err)
		}
		f := r.apply(sql("INSERT INTO t(v) " + c.sql))[0].Fault
		if c.done != (f == nil) || f != nil && !strings.Contains(f.Message, "takes too long") {
			t.Errorf("write %s: %v", c.sql, f)
		}
	}
	if got := r.rows("SELECT count(*) FROM t"); got != "5" {
		t.Errorf("%s rows are there", got)
	}
}

// TestIndexCommandsAreLimited checks that a request can run only a limited number of FTS5 maintenance
// commands, because each command may take arbitrarily long.
func TestIndexCommandsAreLimited(t *testing.T) {
	t.Parallel()
	r := newReplica(t, "")
	r.must(sql("CREATE VIRTUAL TABLE f USING fts5(a)"), sql("INSERT INTO f VALUES ('a')"))
	repeat := func(command string, times int) []byte {
		return sql("INSERT INTO f(f, rank) SELECT ?, 1 FROM generate_series(1, ?)", command, times)
	}
	for _, command := range []string{"optimize", "REBUILD", "integrity-check", "merge", "optimize\x00x"} {
		r.must(repeat(command, 150))
		if f := r.apply(repeat(command, 250))[0].Fault; f == nil || !strings.Contains(f.Message, "takes too long") {
			t.Errorf("%q: %v", command, f)
		}
	}
	r.must(repeat("flush", 250), repeat("automerge", 250))
	r.format = 7
	r.must(repeat("optimize", 250))
}

// TestOrdinaryWork checks that typical uses of long values stay within the budget.
func TestOrdinaryWork(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	list := `[` + strings.Repeat(`{"a": 12, "b": "text"},`, 40000) + `{}]`
	text := strings.Repeat("lorem ipsum dolor sit amet ", 35000)
	r.must(sql("CREATE TABLE docs(id INTEGER PRIMARY KEY, body TEXT, n)"), sql("CREATE VIRTUAL TABLE words USING fts5(text)"))
	for _, s := range [][]byte{
		sql("INSERT INTO docs(body, n) SELECT value->>'b', value->>'a' FROM json_each(?)", list),
		sql("INSERT INTO docs(body) SELECT ? FROM generate_series(1, 20)", list),
		sql("INSERT INTO docs(body) SELECT ? FROM generate_series(1, 2000)", list[:23*100]),
		sql("UPDATE docs SET n = 1 WHERE body LIKE '%nothing%'"),
		sql("UPDATE docs SET n = n + 1 WHERE body = ?", list), // compares long values in many rows
		sql("UPDATE docs SET body = body || 'x' WHERE n IS NULL"),
		sql("DELETE FROM docs WHERE length(body) > 1000000"),
		sql("INSERT INTO words VALUES (?)", text),
		sql("INSERT INTO words SELECT ? FROM generate_series(1, 10000)", text[:270]),
		sql("INSERT INTO words(words) VALUES ('optimize')"),
	} {
		r.must(s)
	}
}
