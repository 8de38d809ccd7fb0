package api

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// newLargeTableFixture returns a fixture with a small memory budget, and a table t of about 1 MB.
func newLargeTableFixture(t *testing.T) *fixture {
	f := newSQLTxFixture(t, smallBudget)
	wantOK(t, "filling the table", f.execSQL("WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c LIMIT 1000) "+
		"INSERT INTO t SELECT printf('%1000d', i) FROM c"))
	return f
}

func hranaBody(sql string) string {
	return fmt.Sprintf(`{"requests":[{"type":"execute","stmt":{"sql":%q}}]}`, sql)
}

// TestStalledReadersWaitWithoutResults checks that the results of stalled readers stay within the budget, and that
// a patient reader gets the whole result.
func TestStalledReadersWaitWithoutResults(t *testing.T) {
	const query = "SELECT a FROM t"
	for path, body := range map[string]string{
		queryPath:      `{"sql":"` + query + `"}`,
		"/v2/pipeline": hranaBody(query),
		"/v3/pipeline": `{"requests":[{"type":"batch","batch":{"steps":[{"stmt":{"sql":"BEGIN TRANSACTION READONLY"}},` +
			`{"stmt":{"sql":"` + query + `"}},{"stmt":{"sql":"COMMIT"}}]}}]}`,
	} {
		t.Run(path, func(t *testing.T) {
			f := newLargeTableFixture(t)
			want := f.post(path, body).body
			for range 20 {
				f.stall(rawRequest("POST "+path, body))
			}
			testenv.Until(t, func() bool {
				if used := f.server.router.budget.Stats().Used; used > 2*testBudget {
					t.Fatalf("stalled readers hold %d bytes of a budget of %d", used, testBudget)
				}
				return f.server.router.budget.Ended() > 4
			})
			if got := f.post(path, body); got.body != want {
				t.Errorf("a patient reader got status %d and %d of %d bytes", got.status, len(got.body), len(want))
			}
		})
	}
}

// TestWritesAreNotRepeatedForMemory checks that large results of writes and transactions are sent although the
// budget is used up, and that the lock holder's large bodies pass the waiters.
func TestWritesAreNotRepeatedForMemory(t *testing.T) {
	f := newLargeTableFixture(t)
	f.occupyBudget()
	const update = "UPDATE t SET a = a || 'x' RETURNING a"
	f.execSQL(update).has(t, 200, `1000x"`)
	f.post("/v2/pipeline", hranaBody(update)).has(t, 200, `1000xx"`)

	f.stall(rawRequest("POST /v1/sql/exec", insertOfSize(100_000)))
	f.untilWaiting(1)
	tx := f.begin(`{"timeout_ms":60000}`)
	tx.query("SELECT a FROM t").has(t, 200, `1000xx"`)
	tx.must("INSERT INTO t VALUES ('" + strings.Repeat("y", 100_000) + "')")
	tx.end("commit").has(t, 200, `"ok":true`)
}

// A transaction that waits for the write lock must not keep the lock's holder from sending a large body.
func TestLockHolderPassesAWaitingTransaction(t *testing.T) {
	f := newLargeTableFixture(t)
	f.occupyBudget()
	insert := func(s string) string { return "INSERT INTO t VALUES ('" + strings.Repeat(s, 100_000) + "')" }
	holder, waiter := f.begin(`{"timeout_ms":60000}`), f.begin(`{"mode":"deferred","timeout_ms":60000}`)
	var wg sync.WaitGroup
	wg.Go(func() { waiter.must(insert("w")) })
	testenv.Until(t, func() bool { return f.node.SQL.Transactions().Waiting == 1 })
	holder.must(insert("h"))
	holder.end("commit").has(t, 200, `"ok":true`)
	wg.Wait()
}
