package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
)

const (
	queryForever  = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n) SELECT i FROM n WHERE i < 3"
	insertForever = "INSERT INTO t " + queryForever
	timeoutPassed = "within its Kiss-Statement-Timeout"
)

func TestStatementTimeout(t *testing.T) {
	f := newSQLTxFixture(t, nil)
	short := headers{timeoutHeader: "50"}
	body := func(sql string) string { return fmt.Sprintf(`{"sql":%q}`, sql) }
	f.do("POST", "/v1/sql/exec", body(insertForever), short).has(t, 400, timeoutPassed)
	f.do("POST", "/v1/sql/query", body(queryForever), short).has(t, 400, timeoutPassed)
	lines := headers{timeoutHeader: "50", "Accept": ndjsonType[0]}
	f.do("POST", "/v1/sql/query", body(queryForever+" AND i < 0"), lines).has(t, 400, timeoutPassed)

	tx := f.begin(`{"timeout_ms":60000}`)
	tx.must("INSERT INTO t VALUES (7)")
	// This statement times out while it waits for the write lock.
	f.do("POST", "/v1/sql/exec", body("INSERT INTO t VALUES (8)"), short).has(t, 400, timeoutPassed)
	f.do("POST", "/v1/sql/exec", tx.body(insertForever), short).has(t, 400, timeoutPassed)
	tx.end("commit").has(t, 409, "transaction_ended")

	var begun struct{ Transaction string }
	if err := json.Unmarshal([]byte(f.do("POST", "/v1/sql/begin", `{}`, headers{timeoutHeader: "2000"}).body), &begun); err != nil {
		t.Fatal(err)
	}
	sqlTx{f, begun.Transaction}.exec(insertForever).has(t, 400, timeoutPassed)
	f.querySQL("SELECT count(*) n FROM t").has(t, 200, `"n":0`)

	for _, bad := range []string{"0", "-1", "1s", "1.5", "604800001"} {
		f.do("POST", "/v1/sql/exec", body("DELETE FROM t"), headers{timeoutHeader: bad}).has(t, 400, timeoutHeader+" is")
	}
}

func TestCanceledQueryOnAnIdleNodeIsNoFailure(t *testing.T) {
	f := newSQLTxFixture(t, nil)
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	body := strings.NewReader(fmt.Sprintf(`{"sql":%q}`, queryForever))
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+f.addr+"/v1/sql/query", body)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set(timeoutHeader, "600000")
	go func() {
		if res, err := f.client.Do(req); err == nil {
			res.Body.Close()
		}
	}()
	testenv.Eventually(t, "the query runs", func() bool { return f.node.Queues()["reads"].Used == 1 })
	leave()
	testenv.Eventually(t, "the query counts as canceled", func() bool {
		return strings.Contains(f.get("/v1/metrics").body, `{code="499",method="POST",route="/v1/sql/query"} 1`)
	})
	f.get("/v1/metrics").contains(t, `kissvdb_requests_abandoned_total{queue="reads"} 0`)
}

func TestAbort(t *testing.T) {
	f := newSQLTxFixture(t, nil)
	f.post("/v1/sql/abort", "").has(t, 200, `"aborted":false`)

	running := make(chan answer)
	go func() {
		running <- f.do("POST", "/v1/sql/exec", fmt.Sprintf(`{"sql":%q}`, insertForever), headers{timeoutHeader: "600000"})
	}()
	testenv.Eventually(t, "the status shows the statement", func() bool {
		return strings.Contains(f.do("GET", "/v1/cluster", "", nil).body, "has been running for")
	})
	f.do("PUT", "/v1/state/k", `{"value":1}`, nil).has(t, 200, "")
	f.post("/v1/sql/abort", "").has(t, 200, `"aborted":true`)
	(<-running).has(t, 400, "SQLITE_INTERRUPT")

	tx := f.begin(`{"timeout_ms":60000}`)
	tx.must("INSERT INTO t VALUES (7)")
	f.post("/v1/sql/abort", "").has(t, 200, `"aborted":true`)
	tx.end("commit").has(t, 409, "transaction_ended")
	f.querySQL("SELECT count(*) n FROM t").has(t, 200, `"n":0`)
}

func TestAbortOnADiskThatRefusesDeletes(t *testing.T) {
	t.Parallel()
	var free atomic.Uint64
	free.Store(1 << 30)
	cfg := node.Config{Dir: t.TempDir(), SQL: sqlite.Config{Open: true}}
	hooks := node.Hooks{FreeSpace: func(string) (uint64, error) { return free.Load(), nil }}
	f := newFixtureOn(t, openNodeWithHooks(t, cfg, hooks), nil)
	f.execSQL("CREATE TABLE t(a)").has(t, 200, "")
	reading := f.begin(`{"mode":"read","timeout_ms":60000}`)
	f.begin(`{"timeout_ms":60000}`).must("INSERT INTO t VALUES (7)")

	free.Store(80 << 20)
	testenv.Eventually(t, "deletes are refused", func() bool {
		return strings.Contains(f.do("DELETE", "/v1/state/k", "", nil).body, "too full even for deletes")
	})
	f.post("/v1/sql/abort", "").has(t, 200, `"aborted":true`)
	reading.end("rollback").has(t, 200, "")
}
