package hrana

import (
	"encoding/base64"
	"strings"
	"testing"
)

const insertRowID = "INSERT INTO t (v) VALUES (last_insert_rowid())"

func TestCountersOfEarlierTransactions(t *testing.T) {
	c := connect(t)
	c.must("INSERT INTO t VALUES (7, 'a')", "CREATE VIEW last AS SELECT last_insert_rowid()")
	for _, sql := range []string{
		insertRowID, "SELECT last_insert_rowid()", "SELECT changes()", "SELECT changes(), last_insert_rowid()",
		"INSERT INTO t VALUES (30, 'c'), (31, last_insert_rowid())", // With a trigger, all rows are evaluated first.
		`SELECT "LAST_INSERT_ROWID" ( )`, "SELECT [changes](*)", "WITH a AS (SELECT changes()) SELECT * FROM a",
		"CREATE TABLE copy AS SELECT last_insert_rowid()", "INSERT INTO t (v) VALUES ('b') RETURNING changes()",
		"UPDATE t SET v = 'b' RETURNING last_insert_rowid()",
		"INSERT INTO t VALUES (7, 'b') ON CONFLICT DO UPDATE SET v = 'b' RETURNING last_insert_rowid()",
	} {
		c.want(sql, "SQLITE_ERROR")
		c.another().want(sql, "SQLITE_ERROR")
		c.another().wantBatch(atomic(sql), "|SQLITE_ERROR|-|")
	}
	c.another().want("VALUES (total_changes())", "SQLITE_ERROR")
	c.wantBatch(atomic("VALUES (total_changes())"), "|SQLITE_ERROR|-|")
	c.must("BEGIN", "INSERT INTO t VALUES (8, 'b')", "COMMIT")
	c.want("SELECT changes()", "SQLITE_ERROR")
	c.want("SELECT 'changes()', v AS changes FROM t ORDER BY id", "changes() a changes() b")
}

func TestCountersInTransaction(t *testing.T) {
	c := connect(t)
	c.must("INSERT INTO t VALUES (7, 'a')", "BEGIN")
	c.want("SELECT changes()", "SQLITE_ERROR")
	c.must("CREATE TABLE u (n)")
	c.want("SELECT changes()", "0")
	c.must("UPDATE t SET v = 'b'")
	c.want("SELECT changes()", "1")
	c.want("SELECT changes(), last_insert_rowid()", "1 0")
	c.want("SELECT last_insert_rowid()", "SQLITE_ERROR")
	c.want("INSERT INTO u VALUES (changes() + last_insert_rowid())", "SQLITE_ERROR")
	c.want(insertRowID, "SQLITE_ERROR")
	c.must("WITH a AS (SELECT 20) INSERT INTO t SELECT *, 'c' FROM a", "DELETE FROM u", insertRowID, "COMMIT")
	c.want("SELECT v FROM t ORDER BY id", "b c 20")
}

func TestCountersInBatch(t *testing.T) {
	c := connect(t)
	c.want("INSERT INTO t VALUES (7, 'a') RETURNING last_insert_rowid()", "7")
	c.wantBatch(chain("INSERT INTO t VALUES (8, 'b')", insertRowID), "|")
	c.wantBatch(atomic("INSERT INTO t VALUES (20, 'c')", insertRowID), "||||-")
	c.wantBatch(chain("UPDATE t SET v = 'd' WHERE id = 7", insertRowID), "|SQLITE_ERROR")
	c.wantBatch(atomic("DELETE FROM t", insertRowID), "||SQLITE_ERROR|-|")
	c.want("SELECT v FROM t ORDER BY id", "d b 8 c 20")
}

func TestTotalChangesAsBaseline(t *testing.T) {
	c := connect(t)
	c.another().must("INSERT INTO t VALUES (7, 'a'), (8, 'b')")
	c.wantBatch(atomic("SELECT total_changes()", "DELETE FROM t", "SELECT total_changes()"), "|0||2||-")
}

// A node of version 0.8 refuses changes() if counters_lost is true, and does not know which writes have inserted rows.
func TestBatonKeepsCountersOfTransaction(t *testing.T) {
	c := connect(t)
	c.must("INSERT INTO t VALUES (7, 'a')", "BEGIN", "UPDATE t SET v = 'b'")
	baton, err := base64.RawURLEncoding.DecodeString(*c.baton)
	if err != nil || strings.Contains(string(baton), `"counters_lost":true`) {
		t.Errorf("the baton is %s: %v", baton, err)
	}
}

// A node of version 0.8 answers last_insert_rowid() with 0 unless the baton has the member counters_lost.
func TestBatonMarksLostCounters(t *testing.T) {
	c := connect(t)
	const insert = "INSERT INTO t DEFAULT VALUES"
	for _, statements := range [][]string{{insert}, {"BEGIN", insert, "COMMIT"}, {"BEGIN", insert, "ROLLBACK"}} {
		c = c.another()
		c.must(statements...)
		baton, err := base64.RawURLEncoding.DecodeString(*c.baton)
		if err != nil || !strings.Contains(string(baton), `"counters_lost":true`) {
			t.Errorf("after %q, the baton is %s: %v", statements, baton, err)
		}
	}
}

func TestRowIDOfResult(t *testing.T) {
	c := connect(t)
	for _, test := range []struct{ sql, want string }{
		{"INSERT INTO t VALUES (7, 'a')", `"7"`},
		{"UPDATE t SET v = 'b'", "null"},
		{"INSERT OR IGNORE INTO t VALUES (7, 'c')", "null"},
		{"INSERT INTO t VALUES (7, 'c') ON CONFLICT DO UPDATE SET v = 'c'", "null"},
		{"INSERT INTO t VALUES (8, 'd') ON CONFLICT DO UPDATE SET v = 'd'", `"8"`},
		{"WITH a AS (SELECT 0) REPLACE INTO t SELECT *, 'e' FROM a", `"0"`},
		{"CREATE TABLE u (a)", "null"},
		{"REPLACE INTO t SELECT 0, 'e' AS conflict", `"0"`},
		{"BEGIN", "null"},
		{"INSERT INTO t VALUES (9, 'f')", `"9"`},
		{"DELETE FROM t", "null"},
	} {
		result := string(c.send(execute(test.sql))[0].Response.Result)
		if !strings.Contains(result, `"last_insert_rowid":`+test.want) {
			t.Errorf("%s: got %s, want the rowid %s", test.sql, result, test.want)
		}
	}
}
