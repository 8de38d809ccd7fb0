package api

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/kissvdb/kissvdb/node/embedding/embeddingtest"
)

// write is a test case with a write request. The cases cover every route that accepts an Idempotency-Key,
// and include writes that the store rejects.
type write struct {
	operation, method, path, body string
	status                        int
}

var writeRequests = []write{
	{"dropEmbedding", "DELETE", "/v1/embed/articles", "", 200},
	{"putState", "PUT", "/v1/state/a", `{"value":1,"ttl_ms":3600000}`, 200},
	{"addState", "POST", "/v1/state/counter/add", `{"by":2}`, 200},
	{"touchState", "POST", "/v1/state/counter/touch", `{"ttl_ms":3600000}`, 200},
	{"insertDoc", "POST", "/v1/doc/inserted", `{"n":1}`, 200},
	{"transact", "POST", "/v1/tx", `{"operations":[{"op":"doc.insert","collection":"inserted","doc":{"n":1}}]}`, 200},
	{"updateDocs", "POST", "/v1/doc/inserted/update", `{"filter":{"n":1},"limit":2,"set":{"at":{"$now":0}}}`, 200},
	{"putState", "PUT", "/v1/state/a", `{"value":2,"if_revision":7}`, 409},
	{"deleteState", "DELETE", "/v1/state/a", "", 200},
	{"deleteState", "DELETE", "/v1/state/a", "", 200},
	{"deleteState", "DELETE", "/v1/state/a?if_revision=7", "", 409},
	{"batchPutState", "POST", "/v1/state/batch_put", `{"operations":[{"key":"b","value":1},{"key":"b","value":2,"if_revision":9}]}`, 200},
	{"batchPutState", "POST", "/v1/state/batch_put", `{"atomic":true,"operations":[{"key":"b","value":1},{"key":"b","value":2,"if_revision":9}]}`, 409},
	{"putDoc", "PUT", "/v1/doc/c/a?if_revision=0", `{"a":1}`, 200},
	{"putDoc", "PUT", "/v1/doc/c/a?if_revision=0", `{"a":2}`, 409},
	{"deleteDoc", "DELETE", "/v1/doc/c/a", "", 200},
	{"deleteDoc", "DELETE", "/v1/doc/c/a", "", 200},
	{"createCollection", "POST", "/v1/vector/c", `{"dim":2,"metric":"dot"}`, 200},
	{"createCollection", "POST", "/v1/vector/c", `{"dim":3,"metric":"dot"}`, 409},
	{"addPoint", "POST", "/v1/vector/c/add", `{"id":"x","vector":[1,2]}`, 200},
	{"addPoint", "POST", "/v1/vector/c/add", `{"id":"x","vector":[2,2]}`, 409},
	{"upsertPoint", "POST", "/v1/vector/c/upsert", `{"id":"y","vector":[1,2],"meta":{"m":1}}`, 200},
	{"upsertPoint", "POST", "/v1/vector/c/upsert", `{"id":"y","vector":[1,2,3]}`, 400},
	{"updatePoint", "POST", "/v1/vector/c/update", `{"id":"y","meta":null}`, 200},
	{"updatePoint", "POST", "/v1/vector/c/update", `{"id":"z","meta":null}`, 404},
	{"deletePoint", "POST", "/v1/vector/c/delete", `{"id":"x"}`, 200},
	{"deletePoint", "POST", "/v1/vector/c/delete", `{"id":"x"}`, 404},
	{"upsertPoints", "POST", "/v1/vector/c/upsert_batch", `{"items":[{"id":"p","vector":[1,2]},{"id":"q","vector":[1]}]}`, 200},
	{"deletePoints", "POST", "/v1/vector/c/delete_batch", `{"ids":["p","q"]}`, 200},
	{"transact", "POST", "/v1/tx", `{"operations":[{"op":"state.put","key":"t","value":1},{"op":"vector.upsert","collection":"c","id":"t","vector":[1,2]}]}`, 200},
	{"transact", "POST", "/v1/tx", `{"operations":[{"op":"state.put","key":"t","value":2},{"op":"vector.delete","collection":"c","id":"u"}]}`, 404},
	{"deleteMatchingPoints", "POST", "/v1/vector/c/delete_matching", `{"filters":{"m":1}}`, 200},
	{"vacuumCollection", "POST", "/v1/vector/c/vacuum", "", 200},
	{"putDoc", "PUT", "/v1/doc/e/1", `{"a":1}`, 200},
	{"patchDoc", "PATCH", "/v1/doc/e/1", `{"b":2}`, 200},
	{"patchDoc", "PATCH", "/v1/doc/e/2", `{"b":2}`, 404},
	{"deleteDocs", "POST", "/v1/doc/e/delete", `{"filter":{"b":2}}`, 200},
	{"dropDocs", "DELETE", "/v1/doc/e", "", 200},
	{"dropCollection", "DELETE", "/v1/vector/c", "", 200},
	{"dropCollection", "DELETE", "/v1/vector/c", "", 404},
	{"sqlBegin", "POST", "/v1/sql/begin", `{"mode":"read"}`, 200},
	{"sqlCommit", "POST", "/v1/sql/commit", `{"transaction":"1"}`, 409},
	{"sqlRedo", "POST", "/v1/sql/redo", `{"transaction":"1","sql":"DELETE FROM t"}`, 409},
	{"sqlRollback", "POST", "/v1/sql/rollback", `{"transaction":"1"}`, 409},
	{"sqlExec", "POST", "/v1/sql/exec", `{"sql":"CREATE TABLE t(id INTEGER PRIMARY KEY, r DEFAULT (random()))"}`, 200},
	{"sqlExec", "POST", "/v1/sql/exec", `{"sql":"INSERT INTO t(id) VALUES (1), (2) RETURNING id, r"}`, 200},
	{"sqlExec", "POST", "/v1/sql/exec", `{"sql":"INSERT INTO t(id) VALUES (3), (1)"}`, 400},
	{"sqlExec", "POST", "/v1/sql/exec", `{"statements":[{"sql":"DELETE FROM t"},{"sql":"INSERT INTO t(id) VALUES (?)","params":[1]}]}`, 200},
}

// TestEveryWriteIsReplayed repeats each write immediately, and again after all other writes. Each
// repetition must get the same status, body and offset, and create no event.
func TestEveryWriteIsReplayed(t *testing.T) {
	t.Parallel()
	provider := httptest.NewServer(embeddingtest.New(4))
	defer provider.Close()
	f := newFixtureOn(t, openSQLNode(t), func(c *Config) { c.APIKey, c.EmbedURL = "secret", provider.URL })
	first := make([]answer, len(writeRequests))
	covered := map[string]bool{}
	send := func(i int) answer {
		w := writeRequests[i]
		return f.do(w.method, w.path, w.body, headers{
			"Authorization": "Bearer secret", "Idempotency-Key": fmt.Sprint("write-", i), "X-Request-Id": "same", stepHeader: "1-1-1"})
	}
	again := func(i int) {
		t.Helper()
		before := f.node.Offset()
		a := send(i)
		if a.status != first[i].status || replicatedPart(a.body) != replicatedPart(first[i].body) || a.header.Get("Kiss-Offset") != first[i].header.Get("Kiss-Offset") {
			t.Errorf("%+v answers %d %s at %s, before it was %d %s at %s", writeRequests[i], a.status, a.body, a.header.Get("Kiss-Offset"),
				first[i].status, first[i].body, first[i].header.Get("Kiss-Offset"))
		}
		if a.header.Get("Idempotency-Replayed") != "true" || f.node.Offset() != before {
			t.Errorf("%+v again: replayed %q, %d events", writeRequests[i], a.header.Get("Idempotency-Replayed"), f.node.Offset()-before)
		}
	}
	for i, w := range writeRequests {
		covered[w.operation] = true
		first[i] = send(i)
		if a := first[i]; a.status != w.status || a.header.Get("Idempotency-Replayed") != "" || a.header.Get("Kiss-Offset") == "" {
			t.Fatalf("%+v answers %d %s with %v", w, a.status, a.body, a.header)
		}
		again(i)
	}
	for i := range writeRequests {
		again(i)
	}
	covered["uploadFile"] = true // It needs a token; see TestUploadIsReplayed.
	for path, item := range f.spec.Paths.Map() {
		for method, op := range item.Operations() {
			describesKey(t, method+" "+path, op, covered[op.OperationID])
		}
	}
	text := f.do("GET", "/v1/metrics", "", headers{"Authorization": "Bearer secret"}).body
	for _, line := range []string{
		fmt.Sprintf("kissvdb_idempotency_replays_total %d\n", 2*len(writeRequests)),
		fmt.Sprintf("kissvdb_idempotency_keys %d\n", len(writeRequests)),
	} {
		if !strings.Contains(text, line) {
			t.Errorf("no %q in the metrics", line)
		}
	}
}

// replicatedPart returns the part of body that is the same on all nodes. It cuts off reclaimed_bytes, which
// a vacuum reports for the local node only.
func replicatedPart(body string) string {
	before, _, _ := strings.Cut(body, `"reclaimed_bytes"`)
	return before
}

// describesKey checks that openapi.yaml documents Idempotency-Key for op if and only if op is a write. A
// write is recognized by its 504 response, which reports an unknown outcome. The cluster routes do not
// count as writes, and neither do the routes that answer with the current progress of embedding. The routes
// of libSQL's protocol refuse the header, so they must not document it.
func describesKey(t *testing.T, route string, op *openapi3.Operation, covered bool) {
	t.Helper()
	takes := op.Parameters.GetByInAndName("header", "Idempotency-Key") != nil
	administers := op.Tags[0] == "cluster" || op.OperationID == "setEmbedding" || op.OperationID == "retryEmbedding"
	refuses := op.Tags[0] == "libsql"
	if writes := op.Responses.Status(http.StatusGatewayTimeout) != nil && !administers && !refuses; takes != writes {
		t.Errorf("%s: writes %v, has the parameter IdempotencyKey %v", route, writes, takes)
	}
	if !takes {
		return
	}
	if !covered {
		t.Errorf("%s takes an Idempotency-Key: add it to the writes of this test", route)
	}
	if done := op.Responses.Status(http.StatusOK); done == nil || done.Value.Headers["Idempotency-Replayed"] == nil {
		t.Errorf("%s does not describe the header Idempotency-Replayed of its 200", route)
	}
	if op.Responses.Status(http.StatusUnprocessableEntity) == nil {
		t.Errorf("%s does not describe its 422", route)
	}
}

func TestIdempotencyKeyRefusals(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	with := func(key string) headers { return headers{"Idempotency-Key": key} }
	const ok = `{"key":"a","revision":1,"expires_at_ms":null}`

	// A request that fails validation does not use up its idempotency key.
	f.do("PUT", "/v1/state/a", `{"value":`, with("k")).want(t, 400, "invalid_argument")
	f.do("PUT", "/v1/state/a", `{}`, with("k")).want(t, 422, "unprocessable")
	f.do("PUT", "/v1/state/a", `{"value":1}`, with("k")).want(t, 200, ok)
	f.do("PUT", "/v1/state/a", `{"value":2}`, with("k")).want(t, 422, "idempotency_mismatch")
	f.do("PUT", "/v1/state/b", `{"value":1}`, with("k")).want(t, 422, "idempotency_mismatch")
	f.do("DELETE", "/v1/state/a", "", with("k")).want(t, 422, "idempotency_mismatch")
	f.do("PUT", "/v1/state/a", ` { "value" : 1 } `, with("k")).want(t, 200, ok)

	for _, old := range []string{"017f22e2-79b0-7cc3-98c4-dc0c0c07398f", "01ARZ3NDEKTSV4RRFFQ69G5FAV"} {
		a := f.do("PUT", "/v1/state/a", `{"value":3}`, with(old))
		a.want(t, 422, "idempotency_expired")
		if a.header.Get("Kiss-Offset") != "1" || a.header.Get("Idempotency-Replayed") != "" {
			t.Errorf("%v", a.header)
		}
	}
	now := time.Now().UnixMilli()
	f.do("PUT", "/v1/state/new", `{"value":3}`, with(fmt.Sprintf("%08x-%04x-7cc3-98c4-dc0c0c07398f", now>>16, now&0xffff))).
		want(t, 200, `{"key":"new","revision":1,"expires_at_ms":null}`)

	f.do("PUT", "/v1/state/long", `{"value":3}`, with(strings.Repeat("k", 255))).want(t, 200, `{"key":"long","revision":1,"expires_at_ms":null}`)
	for _, key := range []string{strings.Repeat("k", 256), " "} {
		f.do("PUT", "/v1/state/a", `{"value":3}`, with(key)).want(t, 400, "invalid_argument")
	}
	if got := f.raw("DELETE /v1/state/a HTTP/1.1\r\nHost: x\r\nConnection: close\r\nIdempotency-Key: 1\r\nIdempotency-Key: 2\r\n\r\n"); !strings.HasPrefix(got, "HTTP/1.1 400") {
		t.Errorf("two keys: %s", got)
	}
	f.get("/v1/state/a").want(t, 200, `{"key":"a","value":1,"revision":1,"expires_at_ms":null}`)
	if a := f.do("GET", "/v1/state/a", "", with("k")); a.status != 200 || a.header.Get("Idempotency-Replayed") != "" {
		t.Errorf("a read with a key: %+v", a)
	}
}

// TestRetryWhileInFlight sends many copies of one write concurrently, with the same idempotency key.
// Exactly one copy must take effect, and the other copies must get its response replayed.
func TestRetryWhileInFlight(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	const rounds, copies = 20, 8
	for round := range rounds {
		answers := make([]answer, copies)
		var wg sync.WaitGroup
		for i := range answers {
			wg.Go(func() {
				answers[i] = f.do("PUT", "/v1/state/k", `{"value":1}`, headers{"Idempotency-Key": fmt.Sprint(round)})
			})
		}
		wg.Wait()
		fresh := 0
		for _, a := range answers {
			a.want(t, 200, fmt.Sprintf(`{"key":"k","revision":%d,"expires_at_ms":null}`, round+1))
			if a.header.Get("Idempotency-Replayed") == "" {
				fresh++
			}
		}
		if fresh != 1 {
			t.Fatalf("%d answers are the first one", fresh)
		}
	}
	if f.node.Offset() != rounds {
		t.Errorf("%d events of %d writes", f.node.Offset(), rounds)
	}
}

// TestRetryAfterDisconnect breaks the connection of a write at every possible byte of the request and of
// the response. It then retries the write until it gets a response, and checks that the write has run
// exactly once.
func TestRetryAfterDisconnect(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	request := func(n int) string {
		return fmt.Sprintf("POST /v1/state/batch_put HTTP/1.1\r\nHost: x\r\nConnection: close\r\nX-Request-Id: r\r\n"+
			"Idempotency-Key: cut-%06d\r\nContent-Type: application/json\r\nContent-Length: 41\r\n\r\n"+
			`{"operations":[{"key":"cut","value":1}]}`+"\n", n)
	}
	whole := f.raw(request(0))
	if !strings.HasPrefix(whole, "HTTP/1.1 200") {
		t.Fatal(whole)
	}
	n := 0
	try := func(sent, read int) {
		t.Helper()
		n++
		cutConnection(t, f.addr, request(n)[:sent], read)
		before := f.node.Offset()
		got := f.raw(request(n))
		if want := fmt.Sprintf(`{"results":[{"status":"ok","key":"cut","revision":%d,"expires_at_ms":null}]}`, n+1); !strings.HasSuffix(got, want) {
			t.Fatalf("cut after %d bytes sent and %d read, sent again: %s\nwant %s", sent, read, got, want)
		}
		if head := uint64(n + 1); f.node.Offset() != head || before > head {
			t.Fatalf("offset %d after %d writes", f.node.Offset(), head)
		}
	}
	for sent := range len(request(0)) {
		try(sent, 0)
	}
	for read := range len(whole) {
		try(len(request(0)), read)
	}
}

// cutConnection sends request, reads the given number of bytes of the response, and resets the connection.
func cutConnection(t *testing.T, addr, request string, read int) {
	t.Helper()
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(c, request); err != nil {
		t.Fatal(err)
	}
	if _, err := io.CopyN(io.Discard, bufio.NewReaderSize(c, 16), int64(read)); err != nil {
		t.Fatalf("read %d bytes: %v", read, err)
	}
	if err := c.(*net.TCPConn).SetLinger(0); err != nil { // This makes Close send a TCP reset.
		t.Fatal(err)
	}
}
