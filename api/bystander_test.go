package api

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/budget"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// The tests in this file keep one user's load in place until the requests of another user have been answered. A request
// that waited for the load would therefore fail, however fast the machine is.

const insertRandom = "INSERT INTO t SELECT random() WHERE ? NOT NULL"

func insertOfSize(n int) string {
	return fmt.Sprintf(`{"sql":%q,"params":[%q]}`, insertRandom, strings.Repeat("x", n))
}

// txOf returns the body of a transaction with the given operations.
func txOf(operations ...string) string {
	return `{"operations":[` + strings.Join(operations, ",") + `]}`
}

func putOperation(size int) string { return `{"op":"state.put","key":"k",` + valueOfSize(size)[1:] }
func sqlOperation(size int) string { return `{"op":"sql.exec",` + insertOfSize(size)[1:] }

func compressedRequest(line, body string) string {
	var zipped bytes.Buffer
	zipper := gzip.NewWriter(&zipped)
	io.WriteString(zipper, body)
	zipper.Close()
	return strings.Replace(rawRequest(line, zipped.String()), "\r\n", "\r\nContent-Encoding: gzip\r\n", 1)
}

// patientBudget configures a small budget, and timeouts that do not pass during a test.
func patientBudget(cfg *Config) {
	smallBudget(cfg)
	cfg.RequestTimeout, cfg.StallTimeout = time.Minute, 3*time.Minute
}

// wantReads checks that reads with bodies and results of the given size succeed.
func (f *fixture) wantReads(t *testing.T, size int) {
	t.Helper()
	f.putDirectly("doc:c:large", valueOfSize(size))
	text := strings.Repeat("x", size)
	wantOK(t, "a get", f.get("/v1/doc/c/large"))
	wantOK(t, "a find", f.post("/v1/doc/c/find", `{"filter":`+valueOfSize(size)+`}`))
	wantOK(t, "a query", f.querySQL("SELECT '"+text+"' AS a"))
	wantOK(t, "a query of libSQL", f.post("/v2/pipeline", hranaBody("SELECT '"+text+"' AS a")))
}

// wantWrites checks that writes of the given size succeed if they have no SQL.
func (f *fixture) wantWrites(t *testing.T, size int) {
	t.Helper()
	wantOK(t, "a put", f.put("/v1/state/k", valueOfSize(size)))
	lookalike := `{"op":"state.put","key":"job","value":{"op":"sql.exec"}}`
	wantOK(t, "a transaction", f.post("/v1/tx", txOf(lookalike, putOperation(size))))
}

func TestWritesBehindTheLockDelayNobody(t *testing.T) {
	const size = 200_000
	padding := strings.Repeat(" ", size)
	for name, c := range map[string]struct {
		request string
		writes  int
	}{
		"exec":          {rawRequest("POST /v1/sql/exec", insertOfSize(size)), 40},
		"tx":            {rawRequest("POST /v1/tx", txOf(sqlOperation(size))), 40},
		"compressed tx": {compressedRequest("POST /v1/tx", txOf(sqlOperation(size))), 40},
		"libSQL":        {rawRequest("POST /v2/pipeline", hranaBody("DELETE FROM t"+padding)), 40},
		// These bodies show what they are only when they have arrived.
		"tx, SQL last":     {rawRequest("POST /v1/tx", txOf(putOperation(size), sqlOperation(1))), 12},
		"libSQL, SQL last": {rawRequest("POST /v2/pipeline", hranaBody(padding+"DELETE FROM t")), 12},
	} {
		t.Run(name, func(t *testing.T) {
			f := newSQLTxFixture(t, patientBudget)
			holder := f.begin(`{"timeout_ms":60000}`)
			var waiting []net.Conn
			for i := range c.writes {
				waiting = append(waiting, f.stall(c.request))
				testenv.Until(t, func() bool {
					return f.server.router.budget.Stats().Waiting+f.node.SQL.Transactions().Waiting > i
				})
			}
			for _, size := range []int{20_000, 500_000} {
				f.wantReads(t, size)
				f.wantWrites(t, size)
			}
			holder.must("INSERT INTO t VALUES ('" + strings.Repeat("h", size) + "')")
			holder.end("commit").has(t, 200, `"ok":true`)
			for _, c := range waiting {
				wantOK(t, "a write behind the lock", readAnswer(t, c))
			}
		})
	}
}

// TestReadsDoNotWaitForWrites lets writes hold all their memory, as they do while they wait for a majority.
func TestReadsDoNotWaitForWrites(t *testing.T) {
	f := newSQLTxFixture(t, patientBudget)
	f.occupy(budget.Writes, budget.SQLWrites)
	f.stall(rawRequest("PUT /v1/state/k", valueOfSize(100_000)))
	f.untilWaiting(1)
	f.wantReads(t, 500_000)
}

func TestSmallTransfersPassLargeDownloads(t *testing.T) {
	f := newSQLTxFixture(t, func(cfg *Config) {
		patientBudget(cfg)
		cfg.BodyMemory = 32 << 20
	})
	for i := range 20 {
		f.putDirectly(fmt.Sprint("list", i), valueOfSize(1e6))
	}
	list := rawRequest("GET /v1/state?prefix=list", "")
	first := f.stall(list)
	testenv.Until(t, func() bool { return f.server.router.budget.Stats().Used > 20e6 })
	second := f.stall(list)
	f.untilWaiting(1)
	f.wantReads(t, 100_000)
	f.wantWrites(t, 20_000)
	wantOK(t, "the first list", readAnswer(t, first))
	wantOK(t, "the second list", readAnswer(t, second))
}

// TestRowLoopOutlivesLackOfMemory pauses a row loop until transfers of every kind, which have stalled after it, have been
// ended for their memory.
func TestRowLoopOutlivesLackOfMemory(t *testing.T) {
	const rows = 20_000
	f := newSQLTxFixture(t, func(cfg *Config) {
		smallBudget(cfg)
		cfg.StreamWriteTimeout = time.Minute
	})
	query := fmt.Sprintf(`{"sql":"SELECT printf('%%500d', value) FROM generate_series(1, %d)"}`, rows)
	req, _ := http.NewRequest("POST", "http://"+f.addr+queryPath, strings.NewReader(query))
	req.Header = http.Header{"Content-Type": jsonType, "Accept": ndjsonType}
	loop, err := f.client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer loop.Body.Close()
	testenv.Until(t, func() bool { return f.server.router.budget.Stats().Used > 0 })
	for i, line := range []string{"PUT /v1/state/k", "POST /v1/sql/exec", "POST /v1/doc/c/find"} {
		c := f.stall(strings.TrimSuffix(rawRequest(line, valueOfSize(1e6)), "}"))
		testenv.Until(t, func() bool { return f.server.router.budget.Stats().Used > 1e6 })
		f.demandAll([]budget.Kind{budget.Writes, budget.SQLWrites, budget.Reads}[i])
		readAnswer(t, c).want(t, 503, "overloaded")
		testenv.Until(t, func() bool { return f.server.router.budget.Stats().Used < 1e6 })
	}
	body, err := io.ReadAll(loop.Body)
	if lines := bytes.Count(body, []byte("\n")); err != nil || lines != 1+rows {
		t.Errorf("the row loop got %d of %d lines: %v", lines, 1+rows, err)
	}
}

// TestLargeRowQueriesStayWithinTheBudget checks that the bodies of paused row streams keep further bodies waiting.
func TestLargeRowQueriesStayWithinTheBudget(t *testing.T) {
	f := newSQLTxFixture(t, patientBudget)
	query := `{"sql":"SELECT printf('%500d', value) FROM generate_series(1, 1000000)"}` + strings.Repeat(" ", 1e6)
	request := strings.Replace(rawRequest("POST "+queryPath, query), "\r\n", "\r\nAccept: "+ndjsonType[0]+"\r\n", 1)
	if _, err := f.stall(request).Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	var next budget.Transfer
	next.Init(f.server.router.budget, budget.Reads, nil)
	if next.TryHold(testBudget/2, 0) {
		t.Error("another large read was admitted")
	}
}

// TestWaitingHTTP2Uploads checks that a connection full of uploads may wait for memory, and that further uploads are
// refused once their buffers would take too much.
func TestWaitingHTTP2Uploads(t *testing.T) {
	const uploads = 200
	f := newSQLTxFixture(t, patientBudget)
	f.client = http2Client(t, 64<<10, nil)
	wantOK(t, "a health check", f.get("/livez"))
	body := `{"value":1}` + strings.Repeat(" ", 280_000)
	release := f.occupy(budget.Writes, budget.SQLWrites)
	var waiting sync.WaitGroup
	for range uploads {
		waiting.Go(func() { wantOK(t, "a waiting upload", f.put("/v1/state/k", body)) })
	}
	f.untilWaiting(uploads)
	for held := 0; ; held++ {
		if _, err := f.server.router.budget.HoldUnread(200_000); err != nil {
			break
		}
		if held == uploads {
			t.Fatal("the buffers of the waiting uploads are not charged")
		}
	}
	f.put("/v1/state/k", body).want(t, 503, "overloaded")
	wantOK(t, "a small put", f.put("/v1/state/k", `{"value":1}`))
	holder := f.begin(`{"timeout_ms":60000}`)
	holder.must("INSERT INTO t VALUES ('" + strings.Repeat("h", len(body)) + "')")
	release()
	waiting.Wait()
}

func TestKindOfBody(t *testing.T) {
	for start, want := range map[string]bool{
		`{"operations":[{"op":"sql.exec","sql":"INS`:                        true,
		"\xef\xbb\xbf" + `{"operations":[{"sql":"x", "op" : "sql.exec"`:     true,
		`{"operations":[{"op":"doc.put"},{"\u006fp":"sql\u002eexec"}]}`:     true,
		`{"operations":[{"op":"state.put","value":{"op":"sql.exec"}}]}`:     false,
		`{"operations":[{"op":"state.put","key":"op","sql.exec":"sql.exec"`: false,
		`["op","sql.exec"`: false,
	} {
		if got := txWritesSQL([]byte(start)); got != want {
			t.Errorf("txWritesSQL(%s) = %t", start, got)
		}
	}
	for start, want := range map[string]bool{
		hranaBody("WITH c AS (SELECT 1) DELETE FROM t"):                    true,
		hranaBody("BEGIN IMMEDIATE"):                                       true,
		`{"requests":[{"type":"sequence","sql":"SELECT 1; DELETE`:          true,
		`{"baton":"b","requests":[{"type":"execute","stmt":{"sql_id":1}}]`: true,
		hranaBody("WITH c AS (SELECT 1) SELECT * FROM c"):                  false,
		hranaBody("BEGIN TRANSACTION READONLY"):                            false,
	} {
		if got := hranaWritesSQL([]byte(start)); got != want {
			t.Errorf("hranaWritesSQL(%s) = %t", start, got)
		}
	}
}
