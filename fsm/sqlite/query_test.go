package sqlite_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// query runs one query and formats its rows.
func (r *replica) query(ctx context.Context, text string, params ...any) (string, error) {
	q, err := r.Queries.Reader(ctx)
	if err != nil {
		return "", err
	}
	defer q.Close()
	if err := q.Begin(startTime); err != nil {
		return "", err
	}
	return queryRows(ctx, q, text, params...)
}

func queryRows(ctx context.Context, q *sqlite.Reader, text string, params ...any) (string, error) {
	s := stmt(text, params...)
	res, err := q.Query(ctx, &sqlite.Query{SQLStatement: s})
	if err != nil {
		return "", err
	}
	var b strings.Builder
	for i, row := range res.Rows {
		if i > 0 {
			b.WriteByte('\n')
		}
		for j, v := range row {
			if j > 0 {
				b.WriteByte('|')
			}
			b.WriteString(format(v))
		}
	}
	return b.String(), nil
}

// eachLocation runs a test on a database file and on an in-memory database.
func eachLocation(t *testing.T, run func(t *testing.T, dir string)) {
	t.Run("file", func(t *testing.T) { run(t, t.TempDir()) })
	t.Run("memory", func(t *testing.T) { run(t, "") })
}

// newReplicaWithTable returns a replica with an empty table t.
func newReplicaWithTable(t testing.TB, dir string) *replica {
	r := newReplica(t, dir)
	r.must(sql("CREATE TABLE t(id INTEGER PRIMARY KEY, v)"))
	return r
}

// TestQueriesUseNewStatistics checks that a pooled connection plans by the statistics of the latest commit.
func TestQueriesUseNewStatistics(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	r.must(sql("CREATE TABLE o(id INTEGER PRIMARY KEY, a, b, x)"))
	r.must(sql("CREATE INDEX by_a ON o(a)"))
	r.must(sql("CREATE INDEX by_b ON o(b)"))
	r.must(sql("WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 200) INSERT INTO o SELECT i, i, 0, 0 FROM n"))
	for _, step := range []struct{ change, index string }{
		{"ANALYZE", "by_a"},
		{"UPDATE o SET a = 0, b = id", "by_a"},
		{"ANALYZE", "by_b"},
		{"UPDATE sqlite_stat1 SET stat = iif(idx = 'by_a', '200 1', '200 200')", "by_a"},
		{"ANALYZE o", "by_b"},
	} {
		r.must(sql(step.change))
		plan, err := r.query(t.Context(), "EXPLAIN QUERY PLAN SELECT x FROM o WHERE a = (SELECT 7) AND b = (SELECT 7)")
		if err != nil || !strings.Contains(plan, step.index) {
			t.Errorf("after %s: %s, %v, want %s", step.change, plan, err, step.index)
		}
	}
}

// TestQueryIsolation checks that a query sees the tables as of its beginning, and does not
// block commits.
func TestQueryIsolation(t *testing.T) {
	t.Parallel()
	eachLocation(t, func(t *testing.T, dir string) {
		r := newReplicaWithTable(t, dir)
		r.must(sql("INSERT INTO t(v) VALUES (1), (2)"))
		q, err := r.Queries.Reader(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer q.Close()
		if err := q.Begin(startTime); err != nil {
			t.Fatal(err)
		}
		r.must(sql("DELETE FROM t"), sql("ALTER TABLE t RENAME TO gone"))
		for range 2 {
			if got, err := queryRows(t.Context(), q, "SELECT sum(v) FROM t"); got != "3" || err != nil {
				t.Errorf("got %s, %v", got, err)
			}
		}
		if got, err := r.query(t.Context(), "SELECT count(*) FROM gone"); got != "0" || err != nil {
			t.Errorf("a later one got %s, %v", got, err)
		}
	})
}

// TestQueryDuringWrites checks that concurrent readers see only whole entries.
func TestQueryDuringWrites(t *testing.T) {
	t.Parallel()
	eachLocation(t, func(t *testing.T, dir string) {
		r := newReplicaWithTable(t, dir)
		r.must(sql("INSERT INTO t VALUES (1, 500), (2, 500)"))
		var (
			mu   sync.RWMutex // the lock of the state machine
			wg   sync.WaitGroup
			done atomic.Bool
			read atomic.Int64
		)
		for range 8 {
			wg.Go(func() {
				for !done.Load() {
					q, err := r.Queries.Reader(t.Context())
					if err != nil {
						t.Error(err)
						return
					}
					mu.RLock()
					err = q.Begin(startTime)
					mu.RUnlock()
					var got string
					if err == nil {
						got, err = queryRows(t.Context(), q, "SELECT sum(v), count(*) FROM t")
					}
					q.Close()
					if got != "1000|2" || err != nil {
						t.Errorf("got %s, %v", got, err)
						return
					}
					read.Add(1)
				}
			})
		}
		for i := 0; i < 300 || read.Load() < 100; i++ {
			mu.Lock()
			r.must(sql("UPDATE t SET v = v - 1 WHERE id = 1"), sql("UPDATE t SET v = v + 1 WHERE id = 2"))
			mu.Unlock()
			if t.Failed() {
				break
			}
		}
		done.Store(true)
		wg.Wait()
	})
}

// TestQueryRefused checks that only reads are allowed, and that a connection is usable after a
// refusal.
func TestQueryRefused(t *testing.T) {
	t.Parallel()
	r := newReplicaWithTable(t, t.TempDir())
	r.must(sql("INSERT INTO t(v) VALUES (7)"))
	before := r.digest()
	for _, c := range []struct{ sql, message string }{
		{"DELETE FROM t", "the statement writes"},
		{"WITH x AS (SELECT 1) INSERT INTO t(v) SELECT * FROM x RETURNING v", "the statement writes"},
		{"CREATE TABLE IF NOT EXISTS t(x)", "the statement writes"},
		{"DROP TABLE IF EXISTS none", "the statement writes"},
		{"CREATE TEMP TABLE x(y)", "the statement writes"},
		{"REINDEX", "the statement writes"},
		{"ANALYZE", "the statement writes"},
		{"VACUUM", "VACUUM is not allowed"},
		{"VACUUM INTO '/tmp/x'", "VACUUM is not allowed"},
		{"BEGIN", "transactions are not controlled by statements"},
		{"COMMIT", "transactions are not controlled by statements"},
		{"ROLLBACK", "transactions are not controlled by statements"},
		{"SAVEPOINT x", "transactions are not controlled by statements"},
		{"RELEASE x", "transactions are not controlled by statements"},
		{"ATTACH 'x' AS x", "ATTACH and DETACH are not allowed"},
		{"DETACH main", "ATTACH and DETACH are not allowed"},
		{"PRAGMA journal_mode = DELETE", "PRAGMA journal_mode: only a PRAGMA that describes"},
		{"PRAGMA query_only = 0", "PRAGMA query_only: only a PRAGMA that describes"},
		{"PRAGMA writable_schema = 1", "PRAGMA writable_schema: only a PRAGMA that describes"},
		{"PRAGMA wal_checkpoint", "PRAGMA wal_checkpoint: only a PRAGMA that describes"},
		{"PRAGMA optimize", "PRAGMA optimize: only a PRAGMA that describes"},
		{"PRAGMA cache_size = ''", "PRAGMA cache_size: only a PRAGMA that describes"},
		{"PRAGMA user_version = 3", "PRAGMA user_version: only a PRAGMA that describes"},
		{"SELECT * FROM _kissvdb", "the table _kissvdb belongs to the store"},
		{"SELECT load_extension('x')", "no such function: load_extension"},
		{"SELECT readfile('/etc/passwd')", "no such function: readfile"},
		{"SELECT writefile('/tmp/x', 'x')", "no such function: writefile"},
		{"SELECT 1; SELECT 2", "more behind the end"},
		{"SELECT ?", "takes 1 parameters, 0 are given"},
		{"SELECT", "incomplete input"},
		{"", "there is no statement"},
		{"SELECT zeroblob(1000000000)", "too big"},
		{"SELECT group_concat(v, zeroblob(1000000)) FROM (SELECT hex(zeroblob(1000000)) AS v FROM t, pragma_function_list)", "too big"},
		{"WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) SELECT x FROM c", "more than 10000 rows"},
		{"WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) SELECT hex(zeroblob(100000)) FROM c", "rows or 4 MiB"},
	} {
		got, err := r.query(t.Context(), c.sql)
		if err == nil || !strings.Contains(err.Error(), c.message) || !fault.Is(err, fault.SQLite) && !fault.Is(err, fault.InvalidArgument) {
			t.Errorf("%s: %s, %v", c.sql, got, err)
		}
		if got, err := r.query(t.Context(), "SELECT v FROM t WHERE id = ?", 1); got != "7" || err != nil {
			t.Fatalf("after %s: %s, %v", c.sql, got, err)
		}
	}
	if r.digest() != before {
		t.Error("a query changed something")
	}
	for _, sql := range []string{
		"PRAGMA integrity_check", "PRAGMA main.table_info('t')", "PRAGMA user_version", "SELECT name FROM pragma_table_list",
		"SELECT * FROM pragma_index_list('t')", "EXPLAIN DELETE FROM t", "EXPLAIN QUERY PLAN SELECT * FROM t", "VALUES (1)", "PRAGMA function_list", "PRAGMA journal_mode",
		"PRAGMA synchronous", "PRAGMA cache_size",
	} {
		if _, err := r.query(t.Context(), sql); err != nil {
			t.Errorf("%s: %v", sql, err)
		}
	}
}

// spin is a query that never ends and returns no rows. Its VM steps are cheap, so it reaches the step limit
// quickly.
var spin = "SELECT 1 FROM generate_series(1, 1e18) WHERE " + strings.Repeat("~", 50) + "value < 0"

// TestQueryLimits checks that a query ends with its context or at the step limit.
func TestQueryLimits(t *testing.T) {
	r := newReplicaWithTable(t, t.TempDir())
	const endless = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) SELECT count(*) FROM c"
	for _, sql := range []string{
		endless, strings.Replace(endless, "count(*)", "max(instr(zeroblob(2000000), x))", 1),
		strings.Replace(endless, "count(*)", "group_concat(x) OVER (ORDER BY -x)", 1),
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		if _, err := r.query(ctx, sql); !fault.Is(err, fault.SQLite) || !strings.Contains(err.Error(), "too long") {
			t.Errorf("%s, with a deadline: %v", sql, err)
		}
		cancel()
	}
	if testing.Short() {
		return
	}
	if _, err := r.query(t.Context(), spin); !fault.Is(err, fault.SQLite) || !strings.Contains(err.Error(), "too long") {
		t.Errorf("without a deadline: %v", err)
	}
}

// TestQueryDuringRestore checks that a running query continues on the old database, and that the next query
// sees the new database.
func TestQueryDuringRestore(t *testing.T) {
	t.Parallel()
	eachLocation(t, func(t *testing.T, dir string) {
		old, other := newReplicaWithTable(t, dir), newReplicaWithTable(t, "")
		old.must(sql("INSERT INTO t(v) VALUES ('old')"))
		other.must(sql("INSERT INTO t(v) VALUES ('new')"))
		other.must(sql("CREATE TABLE another(x)"))
		q, err := old.Queries.Reader(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if err := q.Begin(startTime); err != nil {
			t.Fatal(err)
		}
		late, err := old.Queries.Reader(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		old.restore(other.snapshot())
		old.must(sql("INSERT INTO t(v) VALUES ('newer')"))
		if got, err := queryRows(t.Context(), q, "SELECT v FROM t"); got != "old" || err != nil {
			t.Errorf("the query that was there got %s, %v", got, err)
		}
		q.Close()
		if err := late.Begin(startTime); err != nil {
			t.Fatal(err)
		}
		if got, err := queryRows(t.Context(), late, "SELECT v FROM t"); got != "new\nnewer" || err != nil {
			t.Errorf("one that had not begun got %s, %v", got, err)
		}
		late.Close()
		if got, err := old.query(t.Context(), "SELECT count(*) FROM t"); got != "2" || err != nil {
			t.Errorf("the next got %s, %v", got, err)
		}
	})
}

// TestQueryConcurrency checks that queries wait only when very many are running.
func TestQueryConcurrency(t *testing.T) {
	r := newReplicaWithTable(t, "")
	var held []*sqlite.Reader
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for {
		short, stop := context.WithTimeout(ctx, 100*time.Millisecond)
		q, err := r.Queries.Reader(short)
		stop()
		if err != nil {
			break
		}
		held = append(held, q)
	}
	if len(held) < 32 {
		t.Errorf("only %d run at a time", len(held))
	}
	held[0].Close()
	if got, err := r.query(ctx, "SELECT 1"); got != "1" || err != nil {
		t.Errorf("got %s, %v", got, err)
	}
	for _, q := range held[1:] {
		q.Close()
	}
}

// TestQueryClock checks that a query uses the time that was passed to Begin.
func TestQueryClock(t *testing.T) {
	t.Parallel()
	r := newReplicaWithTable(t, "")
	got, err := r.query(t.Context(), "SELECT datetime('now'), CURRENT_TIMESTAMP, unixepoch('now','subsec'), datetime('now','localtime')")
	if want := "2023-11-14 22:13:20|2023-11-14 22:13:20|1.700000000123e+09|2023-11-14 22:13:20"; got != want || err != nil {
		t.Errorf("got %s, %v", got, err)
	}
	a, _ := r.query(t.Context(), "SELECT random(), randomblob(8)")
	if b, _ := r.query(t.Context(), "SELECT random(), randomblob(8)"); a == b {
		t.Errorf("two queries got the same random numbers, %s", a)
	}
}

// TestValidate checks that a statement is refused if, and only if, it is invalid for every schema.
func TestValidate(t *testing.T) {
	t.Parallel()
	r := newReplicaWithTable(t, t.TempDir())
	for _, c := range []struct {
		s       record.SQLStatement
		message string // the expected error; empty for a valid statement
	}{
		{stmt("INSERT INTO t(v) VALUES (?)", 1), ""},
		{stmt("INSERT INTO t(v) VALUES (?)", 1, 2), "takes 1 parameters, 2 are given"},
		{stmt("INSERT INTO t(v) VALUES (?)"), "takes 1 parameters, 0 are given"},
		{stmt("INSERT INTO later(v) VALUES (?)"), ""},
		{stmt("ALTER TABLE later ADD COLUMN x"), ""},
		{stmt("CREATE TABLE t(x)"), ""},
		{stmt("DROP TABLE IF EXISTS none"), ""},
		{stmt("INSERT INTO t(v) VALUES (1) RETURNING v"), ""},
		{stmt("DELETE FROM t; -- and that is all"), ""},
		{stmt("DELETE FROM t; DELETE FROM t"), "more behind the end"},
		{stmt("DELETE FROM"), "incomplete input"},
		{stmt("DELET FROM t"), "syntax error"},
		{stmt("DELETE FROM t WHERE x = 'a"), "unrecognized token"},
		{stmt(" "), "there is no statement"},
		{stmt("SELECT 1"), "only reads"},
		{stmt("SELECT * FROM later"), "only reads"},
		{stmt("WITH x AS (SELECT 1) SELECT * FROM x"), "only reads"},
		{stmt("PRAGMA table_info(t)"), "only reads"},
		{stmt("EXPLAIN DELETE FROM t"), "only reads"},
		{stmt("BEGIN"), "transactions are not controlled by statements"},
		{stmt("PRAGMA user_version = 1"), "PRAGMA user_version: only a PRAGMA that describes"},
		{stmt("CREATE TEMP TABLE x(y)"), "temporary objects are not allowed"},
		{stmt("VACUUM"), "VACUUM is not allowed"},
		{stmt("/* */ vacuum INTO 'x'"), "VACUUM is not allowed"},
		{stmt("ATTACH 'x' AS x"), "ATTACH and DETACH are not allowed"},
		{stmt("DELETE FROM _kissvdb"), "the table _kissvdb belongs to the store"},
	} {
		for range 2 { // The second call uses the cache.
			err := r.validate(c.s)
			if c.message == "" && err != nil || c.message != "" && (!fault.Is(err, fault.SQLite) || !strings.Contains(err.Error(), c.message)) {
				t.Errorf("%s: %v, want %q", c.s.SQL, err, c.message)
			}
		}
	}
}

// TestValidateDuringSchemaChanges checks that a missing table is never a validation error,
// however the schema changes meanwhile.
func TestValidateDuringSchemaChanges(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	r.apply(sql("CREATE TABLE t (x)"))
	var validators sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	for v := range 4 {
		validators.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				s := stmt(fmt.Sprintf("INSERT INTO none%d_%d VALUES (1)", v, i))
				if err := r.validate(s); err != nil {
					t.Errorf("%s: %v", s.SQL, err)
					return
				}
			}
		})
	}
	for range 300 {
		r.apply(sql("CREATE TABLE u (x)"))
		r.apply(sql("DROP TABLE u"))
	}
	stop()
	validators.Wait()
}

func BenchmarkQuery(b *testing.B) {
	r := newReplicaWithTable(b, b.TempDir())
	r.must(sql("WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c WHERE x < 100000) INSERT INTO t SELECT x, 'name'||x FROM c"))
	b.RunParallel(func(pb *testing.PB) {
		q := stmt("SELECT id, v FROM t WHERE id = ?", 1)
		for i := 1; pb.Next(); i++ {
			q.Params = record.NewSQLParams(record.SQLValue{Type: record.SQLInteger, Int: int64(i%100000 + 1)})
			c, err := r.Queries.Reader(b.Context())
			if err == nil {
				err = c.Begin(startTime)
			}
			if err != nil {
				b.Fatal(err)
			}
			res, err := c.Query(b.Context(), &sqlite.Query{SQLStatement: q})
			if err != nil || len(res.Rows) != 1 {
				b.Fatal(fmt.Sprint(res, err))
			}
			c.Close()
		}
	})
}
