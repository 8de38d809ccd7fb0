package hrana

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/nodetest"
)

func TestTransaction(t *testing.T) {
	c := connect(t)
	c.must("begin immediate transaction;", "INSERT INTO t (v) VALUES ('a')")
	c.wantAutocommit(false)
	c.want("SELECT v, last_insert_rowid() FROM t", "a 1")
	c.another().want("SELECT v FROM t", "")
	c.must("/* done */ END TRANSACTION")
	c.wantAutocommit(true)
	c.another().want("SELECT v FROM t", "a")

	c.must("BEGIN EXCLUSIVE", "DELETE FROM t")
	if c.want(object{"type": "close"}, ""); c.baton != nil || c.DB.Transactions().Open != 0 {
		t.Errorf("baton %v and %d transactions after close", c.baton, c.DB.Transactions().Open)
	}
	c.must("BEGIN TRANSACTION READONLY")
	c.want("DELETE FROM t", "SQLITE_READONLY")
	c.another().must("UPDATE t SET v = 'b'")
	c.want("SELECT v FROM t", "a")
}

func TestMalformedStatements(t *testing.T) {
	c := connect(t)
	for _, sql := range []string{"", ";", "-- nothing", "BEGIN NOW", "BEGIN; DELETE FROM t", "SAVEPOINT", "RELEASE a b", "SELECT 1; DELETE FROM t",
		"PRAGMA foreign_keys=OFF; DELETE FROM t", "PRAGMA writable_schema=ON", "SELEC 1", "ATTACH 'a' AS a"} {
		c.want(sql, "SQLITE_ERROR")
	}
	c.must("BEGIN")
	for _, sql := range []string{"COMMIT; DELETE FROM t", "ROLLBACK TO", "SAVEPOINT", "RELEASE;", "ROLLBACK a"} {
		c.want(sql, "SQLITE_ERROR")
	}
	c.wantAutocommit(false)
}

func TestPragmas(t *testing.T) {
	c := connect(t)
	c.must("PRAGMA journal_mode = WAL", "PRAGMA busy_timeout=5000;", "PRAGMA main.user_version = 7", "PRAGMA defer_foreign_keys=ON")
	c.want("PRAGMA user_version", "7")
	c.want("PRAGMA table_info(t)", "0 id INTEGER 0 <nil> 1 1 v TEXT 0 <nil> 0")
	c.must("CREATE TABLE child (id REFERENCES t)", "BEGIN", "PRAGMA defer_foreign_keys=ON", "INSERT INTO child VALUES (1)", "INSERT INTO t VALUES (1, 'a')", "COMMIT")
}

// TestEndedTransaction checks that after a transaction has ended unexpectedly, its remaining statements do
// not run in autocommit mode.
func TestEndedTransaction(t *testing.T) {
	c := connect(t)
	for _, leave := range []func(){func() { c.must("ROLLBACK") }, func() { c.wantAutocommit(true) }} {
		c.must("BEGIN", "INSERT INTO t VALUES (1, 'a')")
		c.want("INSERT OR ROLLBACK INTO t VALUES (2, 'a')", "SQLITE_CONSTRAINT_UNIQUE")
		c.must("PRAGMA foreign_keys=ON")
		for _, sql := range []string{"INSERT INTO t VALUES (3, 'c')", "SELECT 1", "SAVEPOINT a", "COMMIT", "INSERT INTO t VALUES (3, 'c')"} {
			c.want(sql, "TRANSACTION_CLOSED")
		}
		leave()
		c.want("SELECT count(*) FROM t", "0")
	}
}

func TestRights(t *testing.T) {
	c := connect(t)
	reader := c.another()
	reader.ReadOnly = fault.New(fault.Forbidden, "no")
	for _, sql := range []string{"DELETE FROM t", "WITH a AS (SELECT 1) DELETE FROM t", "PRAGMA user_version=1", "BEGIN IMMEDIATE"} {
		reader.want(sql, "FORBIDDEN")
	}
	reader.wantBatch(atomic("DELETE FROM t", "DELETE FROM t"), "|FORBIDDEN|-|-|")
	reader.wantBatch(atomic("SAVEPOINT a", "WITH a AS (SELECT 1) SELECT * FROM a", "PRAGMA defer_foreign_keys=ON"), "||1|FORBIDDEN|-|")
	reader.wantBatch(atomic("SELECT 1"), "|1||-")

	// A client with another identity cannot use the transaction, even if it presents the stream's state
	// (the baton).
	c.must("BEGIN", "INSERT INTO t VALUES (1, 'a')")
	for _, sql := range []string{"SELECT v FROM t", "DELETE FROM t", "COMMIT"} {
		other := *c
		other.Principal = []byte("bob")
		other.want(sql, "TRANSACTION_CLOSED")
		other.want(object{"type": "close"}, "")
	}
	c.must("COMMIT")
	c.want("SELECT v FROM t", "a")
}

func TestClientHasGone(t *testing.T) {
	c := connect(t)
	s, _ := c.resume("", nil)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if err := s.begin(ctx, record.SQLImmediate); err != nil {
		t.Fatal(err)
	}
	cancel()
	if s.suspend(ctx); c.DB.Transactions().Open != 0 {
		t.Error("its transaction is open")
	}
}

func TestRetriedWriteRunsOnce(t *testing.T) {
	c := connect(t)
	d := database{Client: c.Client}
	failures := []fault.Code{fault.Timeout, fault.NoLeader, fault.Overloaded, fault.StaleRead}
	err := d.retryWrite(nodetest.Timeout(t), func(ctx context.Context, w *node.Write) (uint64, error) {
		res, err := c.DB.Exec(ctx, record.NewSQLExec(record.SQLStatement{SQL: []byte("INSERT INTO t DEFAULT VALUES")}), w)
		if len(failures) > 0 {
			err, failures = fault.New(failures[0], "the answer is lost"), failures[1:]
		}
		return res.Offset, err
	})
	if err != nil || len(failures) > 0 {
		t.Fatal(err, failures)
	}
	c.want("SELECT count(*) FROM t", "1")
}

func TestUnknownOutcomeStaysUnknown(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	code := fault.Timeout
	err := new(database).retry(ctx, func() (uint64, error) {
		defer func() { code = fault.NoLeader }()
		return 0, fault.New(code, "failed")
	})
	if !fault.Is(err, fault.Timeout) {
		t.Error(err)
	}
}

func TestDescribeInTransaction(t *testing.T) {
	c := connect(t)
	describe := func(sql string) object { return object{"type": "describe", "sql": sql} }
	c.must("BEGIN")
	c.want(describe("SELECT * FROM t"), "")
	c.another().must("INSERT INTO t DEFAULT VALUES") // This would conflict with a transaction that has read.
	c.must("CREATE TABLE b (v TEXT)", "CREATE TEMP TABLE tmp (v TEXT)", "DROP TABLE t")
	for _, sql := range []string{"INSERT INTO b VALUES (?) RETURNING v", "SELECT * FROM b", "SELECT * FROM tmp"} {
		r := c.send(describe(sql))[0]
		if !strings.Contains(string(r.Response.Result), `"cols":[{"name":"v","decltype":"TEXT"}]`) {
			t.Errorf("%s: %s, %v", sql, r.Response.Result, r.Error)
		}
	}
	for _, sql := range []string{"DROP TABLE b", "ALTER TABLE b RENAME TO t", "CREATE INDEX i ON b (v)", "ALTER TABLE b ADD w CHECK (w)"} {
		c.want(describe(sql), "")
	}
	for _, sql := range []string{"SELECT * FROM t", "SELECT * FROM _kissvdb", "PRAGMA writable_schema=ON"} {
		c.want(describe(sql), "SQLITE_ERROR")
	}
	c.must("COMMIT")
	c.want("SELECT count(*) FROM b", "0")
}

func TestAlterColumn(t *testing.T) {
	c := connect(t)
	r := c.send(execute("ALTER TABLE `t` ALTER COLUMN \"v\" TO \"v\" text DEFAULT 7"))[0]
	if r.Error == nil || !strings.Contains(r.Error.Message, `dialect: "sqlite"`) {
		t.Errorf("the error is %v", r.Error)
	}
	c.must("ALTER TABLE t RENAME COLUMN v TO w")
}
