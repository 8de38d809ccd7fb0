package sqlite

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/watch"
)

// ordinarySchema has the tables that an ORM writes. Each fits into one page, so that only keys tell its rows apart.
const ordinarySchema = `
	CREATE TABLE users(id TEXT PRIMARY KEY, name TEXT COLLATE NOCASE UNIQUE);
	CREATE TABLE tasks(id INTEGER PRIMARY KEY AUTOINCREMENT, owner TEXT REFERENCES users, helper TEXT DEFAULT NULL, due, title);
	CREATE INDEX by_owner ON tasks(owner, due);
	CREATE INDEX by_helper ON tasks(helper);
	CREATE TABLE tags(task, tag, color, PRIMARY KEY (task, tag)) WITHOUT ROWID;
	CREATE INDEX by_tag ON tags(tag);
	INSERT INTO users VALUES ('ann', 'Ann'), ('bob', 'Bob'), ('zoe', 'Zoe');
	INSERT INTO tasks VALUES (1, 'ann', 'ann', 5, ''), (2, 'bob', 'bob', 5, '');
	INSERT INTO tags VALUES (1, 'a', ''), (2, 'b', '')`

// TestBasisIgnoresTheKeysOfOthers checks that the usual queries of a user survive the writes of another user, but not
// the writes of their own user.
func TestBasisIgnoresTheKeysOfOthers(t *testing.T) {
	t.Parallel()
	const writes = `UPDATE users SET name = name || ' ' WHERE id = '%[1]s';
		UPDATE tags SET color = color || 'x' WHERE task IN (SELECT id FROM tasks WHERE owner = '%[1]s');
		UPDATE tasks SET title = title || 'x' WHERE owner = '%[1]s';
		INSERT INTO tasks(owner, helper, due) VALUES ('%[1]s', '%[1]s', 5), ('%[1]s', NULL, 5)`
	const estimate = "; ANALYZE; DELETE FROM sqlite_stat4; UPDATE sqlite_stat1 SET stat = iif(tbl = 'users', '9999 1', '%s')"
	for _, analyze := range []string{"", fmt.Sprintf(estimate, "9999 2 1"), fmt.Sprintf(estimate, "999999 200 50")} {
		for sql := range strings.Lines(`SELECT * FROM tasks WHERE id = 1
			SELECT * FROM tasks WHERE id = '1'
			SELECT * FROM tasks WHERE id IN (1, 77)
			SELECT * FROM tasks WHERE owner = 'ann'
			SELECT * FROM tasks WHERE owner = 'ann' ORDER BY due DESC LIMIT 20
			SELECT * FROM tasks WHERE owner = 'ann' ORDER BY id DESC LIMIT 20
			SELECT * FROM tasks WHERE owner = 'ann' AND due > 1
			SELECT * FROM tasks WHERE owner = 'ann' AND due < 9
			SELECT * FROM tasks WHERE owner = 'ann' AND due >= 1 ORDER BY due DESC
			SELECT * FROM tasks WHERE owner = 'ann' AND due BETWEEN 1 AND unixepoch('2020-01-01') + 1
			SELECT * FROM tasks WHERE owner = 'ann' AND (due, id) > (1, 1) ORDER BY due, id
			SELECT * FROM tasks WHERE owner = 'ann' AND due IN (4, 5)
			SELECT * FROM tasks WHERE owner = 'ann' OR helper = 'ann'
			SELECT * FROM tasks WHERE owner IN (SELECT value FROM json_each('["ann", "eve"]'))
			SELECT count(*), min(due), (SELECT max(due) FROM tasks WHERE owner = 'ann') FROM tasks WHERE owner = 'ann'
			SELECT min(due) FROM tasks WHERE owner = 'ann'
			SELECT DISTINCT due FROM tasks WHERE owner = 'ann'
			SELECT * FROM tasks WHERE owner = 'ann' ORDER BY due NULLS LAST
			SELECT * FROM tasks WHERE owner = 'ann' ORDER BY due DESC NULLS FIRST LIMIT 1
			SELECT * FROM tasks WHERE owner = 'ann' AND due < (SELECT name FROM users WHERE id = 'ann')
			SELECT * FROM tags JOIN tasks ON task = tasks.id JOIN users ON owner = users.id WHERE tag = 'a'
			SELECT * FROM users WHERE name = 'ANN'
			SELECT * FROM users JOIN tasks ON owner = users.id WHERE users.id = 'ann'
			SELECT * FROM tasks LEFT JOIN tags ON task = +id WHERE owner = 'ann'
			SELECT * FROM tags WHERE tag = 'a'
			SELECT EXISTS (SELECT 1 FROM tasks WHERE owner = 'ann' AND title <> '')`) {
			w := openTwin(t, "", false)
			w.entry(1, ordinarySchema+analyze)
			basis := w.observe(sql)
			w.entry(2, fmt.Sprintf(writes, "bob"))
			w.entry(3, fmt.Sprintf(writes, "zoe"))
			if !basis.RestsOnKeys() {
				t.Errorf("%s%s: other users have changed the basis", strings.TrimSpace(sql), analyze)
			}
			if w.entry(4, fmt.Sprintf(writes, "ann")); !basis.Changed() || len(w.refusals) > 0 {
				t.Errorf("%s%s: the query has missed entry 4; the refusals are %q", strings.TrimSpace(sql), analyze, w.refusals)
			}
		}
	}
}

// A keyTrap is a query, and a write that changes its result although a naive comparison of keys does not show that.
type keyTrap struct{ name, schema, query, write string }

const indexedTable = "CREATE TABLE t(id INTEGER PRIMARY KEY, a, b); CREATE INDEX i ON t(a, b); "

var keyTraps = []keyTrap{
	{"a row that is absent", indexedTable, "SELECT * FROM t WHERE a = 1", "INSERT INTO t VALUES (1, 1, 1)"},
	{"a row that leaves", indexedTable + "INSERT INTO t VALUES (1, 1, 1)", "SELECT * FROM t WHERE a = 1", "UPDATE t SET a = 2"},
	{"a row id that changes", indexedTable + "INSERT INTO t VALUES (1, 1, 1)", "SELECT * FROM t WHERE id = 2", "UPDATE t SET id = 2"},
	{"a column outside the index", "CREATE TABLE t(a UNIQUE, b); INSERT INTO t VALUES (1, 1)",
		"SELECT b FROM t WHERE a = 1", "UPDATE t SET b = 2"},
	{"a row that REPLACE removes", "CREATE TABLE t(a UNIQUE, b UNIQUE); INSERT INTO t VALUES (1, 1)",
		"SELECT b FROM t WHERE a = 1", "REPLACE INTO t VALUES (2, 1)"},
	{"IN that gives up at a shorter prefix", indexedTable + "INSERT INTO t VALUES (1, 0, 1)",
		"SELECT * FROM t WHERE a = 1 AND b IN (1, 2, 3)", "INSERT INTO t VALUES (2, 1, 3)"},
	{"a range of the second column", indexedTable,
		"SELECT * FROM t WHERE a = 1 AND b BETWEEN 1 AND 3", "INSERT INTO t VALUES (1, 1, 2)"},
	{"a range of the first column", indexedTable, "SELECT * FROM t WHERE a BETWEEN 1 AND 3", "INSERT INTO t VALUES (1, 2, 2)"},
	{"a range of two columns", indexedTable,
		"SELECT * FROM t WHERE (a, b) >= (1, 1) AND (a, b) <= (3, 3)", "INSERT INTO t VALUES (1, 2, 2)"},
	{"a range without an end", indexedTable, "SELECT * FROM t WHERE a > 1", "INSERT INTO t VALUES (1, 2, 2)"},
	{"a range of row ids", indexedTable, "SELECT * FROM t WHERE id > 1", "INSERT INTO t VALUES (2, 2, 2)"},
	{"a range that sorts NULL last", indexedTable + "INSERT INTO t VALUES (1, 1, 5)",
		"SELECT min(b) FROM t WHERE a = 1", "INSERT INTO t VALUES (2, 1, 2)"},
	{"DISTINCT that skips equal entries", indexedTable + "INSERT INTO t VALUES (1, 1, 1); ANALYZE; DELETE FROM sqlite_stat4; " +
		"UPDATE sqlite_stat1 SET stat = '999999 200 50'", "SELECT DISTINCT b FROM t WHERE a = 1", "INSERT INTO t VALUES (2, 1, 2)"},
	{"a join that ends at an empty table", indexedTable + "INSERT INTO t VALUES (1, 1, 1); CREATE TABLE u(id INTEGER PRIMARY KEY, x)",
		"SELECT * FROM t CROSS JOIN t s ON s.id = t.a CROSS JOIN u ON u.id = s.b WHERE t.a = 1", "INSERT INTO u VALUES (1, 1)"},
	{"count", indexedTable, "SELECT count(*) FROM t", "INSERT INTO t VALUES (2, 2, 2)"},
	{"the last row", indexedTable, "SELECT max(id) FROM t", "INSERT INTO t VALUES (2, 2, 2)"},
	{"the second index of an OR", indexedTable + "CREATE INDEX j ON t(b)",
		"SELECT id FROM t WHERE a = 1 OR b = 2", "INSERT INTO t VALUES (1, 3, 2)"},
	{"a real number", indexedTable, "SELECT * FROM t WHERE a = 1.0", "INSERT INTO t VALUES (1, 1, 1)"},
	{"a negative zero", indexedTable, "SELECT * FROM t WHERE a = -0.0", "INSERT INTO t VALUES (1, 0, 1)"},
	{"a row id with an exponent", indexedTable, "SELECT * FROM t WHERE id = '1.01e2'", "INSERT INTO t VALUES (101, 0, 1)"},
	{"zeroblob", indexedTable, "SELECT t.* FROM generate_series(2, 2) CROSS JOIN t ON a = zeroblob(value)",
		"INSERT INTO t VALUES (1, x'0000', 1)"},
	{"NOCASE", "CREATE TABLE t(a COLLATE NOCASE UNIQUE)", "SELECT * FROM t WHERE a = 'x'", "INSERT INTO t VALUES ('X')"},
	{"NOCASE after a NUL", "CREATE TABLE t(a COLLATE NOCASE UNIQUE)",
		"SELECT * FROM t WHERE a = char(120, 0, 97)", "INSERT INTO t VALUES (char(120, 0, 98))"},
	{"RTRIM", "CREATE TABLE t(a COLLATE RTRIM UNIQUE)", "SELECT * FROM t WHERE a = 'x'", "INSERT INTO t VALUES ('x ')"},
	{"another collation", "CREATE TABLE t(a COLLATE UINT UNIQUE)", "SELECT * FROM t WHERE a = '7'", "INSERT INTO t VALUES ('07')"},
	{"an index of an expression", "CREATE TABLE t(a, b); CREATE INDEX i ON t(a + 1, b)",
		"SELECT * FROM t WHERE a + 1 = 2 AND b = 5", "INSERT INTO t VALUES (1, 5)"},
	{"a virtual column", "CREATE TABLE t(a, v AS (a + 1), b); CREATE INDEX i ON t(v); CREATE INDEX j ON t(b)",
		"SELECT * FROM t WHERE v = 2", "INSERT INTO t VALUES (1, 5)"},
	{"a row that is older than its column", "CREATE TABLE t(a); INSERT INTO t VALUES (1); ALTER TABLE t ADD c DEFAULT 7; " +
		"CREATE INDEX i ON t(c)", "SELECT * FROM t WHERE c = 7", "DELETE FROM t WHERE a = 1"},
	{"the copy of such a row", "CREATE TABLE s(a); INSERT INTO s VALUES (1); ALTER TABLE s ADD c DEFAULT 7; " +
		"CREATE INDEX j ON s(c); CREATE TABLE t(a, c DEFAULT 7); CREATE INDEX i ON t(c)",
		"SELECT * FROM t WHERE c = 7", "INSERT INTO t SELECT * FROM s"},
	{"truncation", indexedTable + "INSERT INTO t VALUES (1, 1, 1)", "SELECT * FROM t WHERE a = 1", "DELETE FROM T"},
	{"very many rows", indexedTable, "SELECT * FROM t WHERE a = 9000",
		"INSERT INTO t SELECT value, value, 0 FROM generate_series(1, 9000)"},
	{"a very large row", "CREATE TABLE t(a UNIQUE, b); INSERT INTO t VALUES (1, zeroblob(3000000))",
		"SELECT a FROM t WHERE a = 1", "DELETE FROM t WHERE a = 1"},
	{"very many seeks", indexedTable, "SELECT t.* FROM generate_series(1, 2000) CROSS JOIN t ON id = value",
		"INSERT INTO t VALUES (2000, 0, 0)"},
	{"sqlite_sequence", "CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT)",
		"SELECT * FROM sqlite_sequence", "INSERT INTO t VALUES (1)"},
	{"a virtual table", "CREATE VIRTUAL TABLE f USING fts5(x)", "SELECT * FROM f('a')", "INSERT INTO f VALUES ('a')"},
	{"a shadow table", "CREATE VIRTUAL TABLE r USING rtree(id, a, b); INSERT INTO r VALUES (1, 1, 1)",
		"SELECT * FROM r_rowid WHERE rowid = 1", "DELETE FROM r WHERE id = 1"},
}

func TestBasisAvoidsTheTrapsOfKeys(t *testing.T) {
	t.Parallel()
	for _, trap := range keyTraps {
		w := openTwin(t, "", false)
		w.entry(1, trap.schema)
		before, basis := w.rowsAndBasis(trap.query)
		w.entry(2, trap.write)
		if after, _ := w.rowsAndBasis(trap.query); after == before || len(w.refusals) > 0 {
			t.Errorf("%s: the write has not changed the result; the refusals are %q", trap.name, w.refusals)
		}
		if !basis.Changed() {
			t.Errorf("%s: the query has missed entry 2", trap.name)
		}
	}
}

// TestCommitLimitsTheDefaultsThatItReads deletes rows that are older than a column. The preupdate hook evaluates the default
// of that column for each of them, which would delay apply by seconds if the default did not count as a part of the row.
func TestCommitLimitsTheDefaultsThatItReads(t *testing.T) {
	t.Parallel()
	for length, isTooLong := range map[int]bool{10: false, 100_000: true} {
		w := openTwin(t, "", false)
		w.entry(1, "CREATE TABLE t(id INTEGER PRIMARY KEY); INSERT INTO t SELECT value FROM generate_series(0, 50); "+
			"ALTER TABLE t ADD c INTEGER DEFAULT '"+strings.Repeat("0", length)+"'; CREATE INDEX i ON t(c) WHERE id < 0")
		basis := w.observe("SELECT id FROM t WHERE id = 0")
		if w.entry(2, "DELETE FROM t WHERE id > 0"); basis.Changed() != isTooLong {
			t.Errorf("with a default of %d bytes, Changed is %v", length, !isTooLong)
		}
	}
}

// TestBasisIgnoresARehearsal checks that the leader does not count a write twice against the limits of a commit.
func TestBasisIgnoresARehearsal(t *testing.T) {
	t.Parallel()
	const write = "DELETE FROM t WHERE id = 1"
	w := openTwin(t, "", false)
	w.entry(1, "CREATE TABLE t(id INTEGER PRIMARY KEY, a); INSERT INTO t VALUES (1, zeroblob(1500000))")
	basis := w.observe("SELECT * FROM t WHERE id = 2")
	rehearsal, err := w.Rehearse(0)
	w.must(err)
	encoded := record.Encode(record.NewSQLExec(record.SQLStatement{SQL: []byte(write)}))
	rehearsal.Run(&Request{Records: [][]byte{encoded}, Format: record.Format})
	w.must(rehearsal.End())
	if w.entry(2, write); !basis.RestsOnKeys() {
		t.Error("another row has changed the basis")
	}
}

// TestTablesAreDescribedWithOneScanOfTheSchema covers a schema with a table for each user. A scan for each table would take
// quadratic time after every change of the schema.
func TestTablesAreDescribedWithOneScanOfTheSchema(t *testing.T) {
	t.Parallel()
	w := openTwin(t, "", false)
	var schema []string
	for i := range 200 {
		schema = append(schema, fmt.Sprintf("CREATE TABLE t%d(a UNIQUE)", i))
	}
	w.entry(1, strings.Join(schema, "; "))
	w.observe("SELECT * FROM t1 WHERE a = 1")
	r := w.begunReader()
	defer r.Close()
	res, err := r.Query(t.Context(), &Query{SQLStatement: record.SQLStatement{SQL: []byte("SELECT max(rootpage) FROM sqlite_schema")}})
	w.must(err)
	var seeks watch.Seeks
	seeks.Add(uint32(res.Rows[0][0].Int), nil)
	var keys []watch.Key
	reads := r.c.host.RecordReads(func() { keys, err = r.keysOf(&seeks) })
	if w.must(err); keys == nil || reads.Pages.GetCardinality() > 1 {
		t.Errorf("the keys are %v, and the pages %v have been read", keys, reads.Pages)
	}
}

// TestBasisOfAStatementThatStartsTwice runs a cached statement that finds its schema outdated after it has started. SQLite
// then compiles it again, and does not report the start of the second program.
func TestBasisOfAStatementThatStartsTwice(t *testing.T) {
	t.Parallel()
	const query = "SELECT * FROM t WHERE a = 1"
	w := openTwin(t, t.TempDir()+"/db", false)
	w.entry(1, indexedTable)
	w.observe(query)
	w.entry(2, "CREATE TABLE u(a)")
	r := w.begunReader()
	r.schemaDue = false
	_, basis, err := r.Observe(t.Context(), &record.SQLStatement{SQL: []byte(query)})
	r.Close()
	w.must(err)
	if w.entry(3, "INSERT INTO t VALUES (1, 1, 1)"); !basis.Changed() {
		t.Error("the query has missed entry 3")
	}
}

// TestBasisFollowsRowsToOtherPages splits the pages of a query by writes of other keys.
func TestBasisFollowsRowsToOtherPages(t *testing.T) {
	t.Parallel()
	w := openTwin(t, "", false)
	w.entry(1, "CREATE TABLE t(id INTEGER PRIMARY KEY, x); INSERT INTO t VALUES (0, 'old')")
	basis := w.observe("SELECT x FROM t WHERE id = 0")
	w.entry(2, "INSERT INTO t SELECT value, zeroblob(1000) FROM generate_series(1, 100)")
	if !basis.RestsOnKeys() {
		t.Fatal("other rows have changed the basis")
	}
	if w.entry(3, "UPDATE t SET x = 'new' WHERE id = 0"); !basis.Changed() {
		t.Error("the query has missed entry 3")
	}
}

// TestBasisOfTheFirstQueryOfATable covers a commit that has computed no keys, because no query had read its table yet.
func TestBasisOfTheFirstQueryOfATable(t *testing.T) {
	t.Parallel()
	w := openTwin(t, t.TempDir()+"/db", false)
	w.entry(1, indexedTable)
	w.begin(2)
	w.script(2, "INSERT INTO t VALUES (1, 1, 1)")
	basis := w.observe("SELECT * FROM t WHERE a = 1")
	if w.end(2); !basis.Changed() {
		t.Error("the query has missed entry 2")
	}
}

// TestBasisOfAnOldSchemaLeavesTheCatalogAlone lets a query use an index whose root page belongs to another index by now.
func TestBasisOfAnOldSchemaLeavesTheCatalogAlone(t *testing.T) {
	t.Parallel()
	w := openTwin(t, t.TempDir()+"/db", false)
	w.entry(1, "CREATE TABLE t(a, b); CREATE INDEX i ON t(b)")
	old := w.begunReader()
	defer old.Close()
	w.entry(2, "DROP INDEX i; CREATE INDEX i ON t(a)")
	_, _, err := old.Observe(t.Context(), &record.SQLStatement{SQL: []byte("SELECT * FROM t WHERE b = 1")})
	w.must(err)
	basis := w.observe("SELECT * FROM t WHERE a = 1")
	if w.entry(3, "INSERT INTO t VALUES (1, 5)"); !basis.Changed() {
		t.Error("the query has missed entry 3")
	}
}

// TestBasisNoticesTruncationByAVirtualTable lets a query of a transaction connect an R*Tree, which then compiles its writes
// without the preupdate hook.
func TestBasisNoticesTruncationByAVirtualTable(t *testing.T) {
	t.Parallel()
	w := openTwin(t, "", false)
	w.entry(1, indexedTable+`INSERT INTO t VALUES (1, 1, 1);
		CREATE VIRTUAL TABLE r USING rtree(id, a, b); INSERT INTO r VALUES (1, 1, 1);
		CREATE TABLE child(id REFERENCES r_rowid ON DELETE CASCADE); INSERT INTO child VALUES (1);
		CREATE TRIGGER g AFTER DELETE ON child BEGIN DELETE FROM t; END`)
	basis := w.observe("SELECT * FROM t WHERE a = 1")
	w.must(w.w.c.db.Exec("SELECT * FROM r"))
	if w.entry(2, "DELETE FROM r WHERE id = 1"); !basis.Changed() {
		t.Error("the query has missed entry 2")
	}
}

// TestBasisAfterAnOldRecord applies records whose formats are older than the preupdate hook, or than its reading of rows.
func TestBasisAfterAnOldRecord(t *testing.T) {
	t.Parallel()
	for _, format := range []uint64{record.FormatCaptureRowChanges - 1, record.FormatStamps - 1} {
		w := openTwin(t, "", false)
		w.entry(1, indexedTable)
		basis := w.observe("SELECT * FROM t WHERE a = 1")
		w.begin(2)
		w.change.Format = format
		w.exec(2, record.NewSQLExec(record.SQLStatement{SQL: []byte("INSERT INTO t VALUES (1, 1, 1)")}), false)
		if w.end(2); !basis.Changed() {
			t.Errorf("format %d: the query has missed entry 2", format)
		}
	}
}

// TestObserveLeavesTheStatementAsItWas runs one cached statement as a live query and as an ordinary query in turn. With
// statistics, SQLite also compiles it again for each parameter.
func TestObserveLeavesTheStatementAsItWas(t *testing.T) {
	t.Parallel()
	for _, analyze := range []string{"", "; ANALYZE"} {
		w := openTwin(t, "", false)
		w.entry(1, indexedTable+"INSERT INTO t SELECT value, value % 100, value FROM generate_series(0, 999)"+analyze)
		for a := range int64(6) {
			x := record.SQLStatement{SQL: []byte("SELECT min(id) FROM t WHERE a = ?")}
			x.Params = record.NewSQLParams(record.SQLValue{Type: record.SQLInteger, Int: a})
			r := w.begunReader()
			live, basis, err := r.Observe(t.Context(), &x)
			w.must(err)
			ordinary, err := r.Query(t.Context(), &Query{SQLStatement: x})
			w.must(err)
			r.Close()
			w.entry(uint64(2+2*a), fmt.Sprintf("UPDATE t SET b = -b WHERE a = %d", a+1))
			rested := basis.RestsOnKeys()
			w.entry(uint64(3+2*a), fmt.Sprintf("DELETE FROM t WHERE a = %d", a))
			if live.Rows[0][0].Int != a || ordinary.Rows[0][0].Int != a || !rested || !basis.Changed() {
				t.Errorf("%d%s: the rows are %v and %v, RestsOnKeys was %v, and Changed is %v",
					a, analyze, live.Rows, ordinary.Rows, rested, basis.Changed())
			}
		}
	}
}
