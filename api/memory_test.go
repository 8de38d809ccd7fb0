package api

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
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

const testBudget = 4 << 20

// smallBudget configures a budget that a few transfers use up.
func smallBudget(cfg *Config) {
	cfg.BodyMemory, cfg.StallTimeout, cfg.MaxJSONBytes = testBudget, 300*time.Millisecond, 1<<20
}

// occupyBudget takes the whole memory budget, with its spare room, until the test ends or release is called.
func (f *fixture) occupyBudget() (release func()) {
	return f.occupy(budget.Reads, budget.Writes, budget.SQLWrites)
}

// occupy is like occupyBudget for some kinds of requests.
func (f *fixture) occupy(kinds ...budget.Kind) (release func()) {
	b := f.server.router.budget
	var others []*budget.Transfer
	for _, kind := range kinds {
		another := func() *budget.Transfer {
			other := new(budget.Transfer)
			other.Init(b, kind, nil)
			others = append(others, other)
			return other
		}
		another().Take(b.Size())
		for n := b.Size(); n > 0; n /= 2 {
			another().TryHold(n, 0)
		}
	}
	release = func() {
		for _, other := range others {
			other.Release()
		}
	}
	f.t.Cleanup(release)
	return release
}

// demandAll starts a transfer that waits for all the memory of a kind.
func (f *fixture) demandAll(kind budget.Kind) {
	go func() {
		var other budget.Transfer
		other.Init(f.server.router.budget, kind, nil)
		other.Hold(f.t.Context(), f.server.router.budget.Size(), 0, time.Minute)
		other.Release()
	}()
}

// stall sends text on a new connection, and then neither sends nor reads.
func (f *fixture) stall(text string) net.Conn {
	f.t.Helper()
	c, err := net.Dial("tcp", f.addr)
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { c.Close() })
	go io.WriteString(c, text)
	return c
}

func (f *fixture) untilWaiting(n int) {
	f.t.Helper()
	testenv.Until(f.t, func() bool { return f.server.router.budget.Stats().Waiting >= n })
}

func (f *fixture) untilEnded(n uint64) {
	f.t.Helper()
	testenv.Until(f.t, func() bool { return f.server.router.budget.Ended() >= n })
}

func rawRequest(line, body string) string {
	return fmt.Sprintf("%s HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s",
		line, len(body), body)
}

func valueOfSize(n int) string { return `{"value":"` + strings.Repeat("x", n) + `"}` }

// unfinishedPut returns a put of a large value without its last byte.
func unfinishedPut(key string) string {
	return strings.TrimSuffix(rawRequest("PUT /v1/state/"+key, valueOfSize(1e6)), "}")
}

func readAnswer(t *testing.T, c net.Conn) answer {
	t.Helper()
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatalf("no response arrived: %v", err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatalf("the response was cut off: %v", err)
	}
	return answer{res.StatusCode, res.Header, string(body)}
}

func wantOK(t *testing.T, what string, a answer) {
	t.Helper()
	if a.status != http.StatusOK {
		t.Errorf("%s failed with status %d: %.200s", what, a.status, a.body)
	}
}

// TestStalledUploadsAreEnded checks that a patient upload succeeds behind generations of stalled ones, and that
// those write nothing.
func TestStalledUploadsAreEnded(t *testing.T) {
	t.Parallel()
	f := newFixture(t, smallBudget)
	// Hold the uploads back until all have arrived, so that each stalled upload is ahead of the patient upload.
	release := f.occupyBudget()
	const stalled = 40
	unfinished := unfinishedPut("stalled")
	for range stalled {
		f.stall(unfinished)
	}
	f.untilWaiting(stalled)
	patient := f.stall(rawRequest("PUT /v1/state/patient", valueOfSize(1e6)))
	f.untilWaiting(stalled + 1)
	release()
	wantOK(t, "a patient upload", readAnswer(t, patient))
	if ended := f.server.router.budget.Ended(); ended > stalled/2 {
		t.Errorf("the patient upload waited until %d of %d stalled uploads were ended", ended, stalled)
	}
	f.get("/v1/state/stalled").want(t, 404, "not_found")
}

// TestStallIsEndedOnlyForMemory checks that a stalled upload may go on while the budget has room, and that it gets
// a retryable error otherwise.
func TestStallIsEndedOnlyForMemory(t *testing.T) {
	t.Parallel()
	f := newFixture(t, smallBudget)
	spared, ended := f.stall(unfinishedPut("spared")), f.stall(unfinishedPut("ended"))
	<-time.After(time.Second) // This is the stall.
	fmt.Fprint(spared, "}")
	wantOK(t, "an upload that stalled while the budget had room", readAnswer(t, spared))
	testenv.Until(t, func() bool { return f.server.router.budget.Stats().Used == int64(len(valueOfSize(1e6))) })
	f.demandAll(budget.Writes)
	readAnswer(t, ended).want(t, 503, "overloaded")
}

// TestTricklingUploadIsEnded checks that single bytes do not count as progress.
func TestTricklingUploadIsEnded(t *testing.T) {
	t.Parallel()
	f := newFixture(t, smallBudget)
	c := f.stall(unfinishedPut("k")[:100_000])
	testenv.Until(t, func() bool { return f.server.router.budget.Stats().Used > 0 })
	f.demandAll(budget.Writes)
	testenv.Until(t, func() bool {
		fmt.Fprint(c, "x")
		return f.server.router.budget.Ended() > 0
	})
}

// TestSlowTransfersAreNotEnded checks that steady clients keep their transfers while the budget is used up.
func TestSlowTransfersAreNotEnded(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(cfg *Config) { cfg.BodyMemory, cfg.MaxJSONBytes = 64<<20, 1<<20 })
	for i := range 8 {
		f.putDirectly(fmt.Sprint("k", i), valueOfSize(1e6))
	}
	const step = 20_000
	put := rawRequest("PUT /v1/state/slow", valueOfSize(1e6))
	upload := f.stall(put[:step])
	testenv.Until(t, func() bool { return f.server.router.budget.Stats().Used > 0 })
	download := f.stall(rawRequest("GET /v1/state", ""))
	testenv.Until(t, func() bool { return f.server.router.budget.Stats().Used > 8e6 })
	f.demandAll(budget.Reads)
	f.demandAll(budget.Writes)
	for pace := time.Tick(100 * time.Millisecond); len(put) > step; <-pace {
		put = put[step:]
		fmt.Fprint(upload, put[:min(step, len(put))])
		if _, err := io.CopyN(io.Discard, download, step); err != nil {
			t.Fatalf("a steady download was cut off: %v", err)
		}
	}
	wantOK(t, "a steady upload", readAnswer(t, upload))
	if f.server.router.budget.Ended() > 0 {
		t.Error("a steady transfer was ended")
	}
}

// TestUsedUpBudget checks that small requests get through, and that every kind of large transfer waits.
func TestUsedUpBudget(t *testing.T) {
	t.Parallel()
	f := newFixture(t, smallBudget)
	large := valueOfSize(200_000)
	wantOK(t, "a put", f.put("/v1/state/large", large))
	wantOK(t, "a put", f.put("/v1/doc/c/large", large))
	var zipped bytes.Buffer
	zipper := gzip.NewWriter(&zipped)
	fmt.Fprint(zipper, large)
	zipper.Close()
	put := "PUT /v1/state/k HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n"
	requests := map[string]string{
		"a put":            rawRequest("PUT /v1/state/k", large),
		"a chunked put":    fmt.Sprintf("%sTransfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n", put, len(large), large),
		"a compressed put": fmt.Sprintf("%sContent-Encoding: gzip\r\nContent-Length: %d\r\n\r\n%s", put, zipped.Len(), &zipped),
		"a get":            rawRequest("GET /v1/state/large", ""),
		"a list":           rawRequest("GET /v1/state", ""),
		"a batch get":      rawRequest("POST /v1/state/batch_get", `{"keys":["large"]}`),
		"a find":           rawRequest("POST /v1/doc/c/find", `{}`),
	}
	testenv.Until(t, func() bool { return f.server.router.budget.Stats().Used == 0 })
	release := f.occupyBudget()
	waiting := map[string]net.Conn{}
	for name, text := range requests {
		waiting[name] = f.stall(text)
	}
	f.untilWaiting(len(requests))
	wantOK(t, "a small put", f.put("/v1/state/small", valueOfSize(16_000)))
	wantOK(t, "a small get", f.get("/v1/state/small"))
	wantOK(t, "a health check", f.get("/readyz"))
	release()
	// Read all responses at once. Parallel subtests would wait for other tests, and be ended as stalled clients.
	var readers sync.WaitGroup
	for name, c := range waiting {
		readers.Go(func() {
			t.Run(name, func(t *testing.T) { wantOK(t, name, readAnswer(t, c)) })
		})
	}
	readers.Wait()
}

// TestRefusedUploadGetsResponse checks that a client which sends its whole body first learns why it was refused.
func TestRefusedUploadGetsResponse(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(cfg *Config) { cfg.MaxBodyBytes, cfg.RequestTimeout = 16<<20, 500*time.Millisecond })
	f.occupyBudget()
	for _, with := range []headers{nil, {"Expect": "100-continue"}} {
		f.do("PUT", "/v1/state/k", valueOfSize(12<<20), with).want(t, 503, "overloaded")
	}
}

// TestStalledStreamsAreEnded checks that blocked event streams are charged, and that idle ones are left alone.
func TestStalledStreamsAreEnded(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(cfg *Config) { cfg.BodyMemory, cfg.StallTimeout = 1, 300*time.Millisecond })
	for range 100 {
		f.putDirectly("k", valueOfSize(50_000))
	}
	idle := f.stall(rawRequest("GET /v1/stream?since=0&key_prefix=other", ""))
	var stalled []net.Conn
	for range 4 {
		stalled = append(stalled, f.stall(rawRequest("GET /v1/stream?since=0", "")))
	}
	f.untilEnded(3) // Nobody needs the memory of the last stream.
	for _, c := range stalled {
		c.Close()
	}
	testenv.Until(t, func() bool { return f.server.router.budget.Stats().Used == 0 })
	f.putDirectly("other", "1")
	for lines := bufio.NewScanner(idle); !strings.Contains(lines.Text(), `"other"`); {
		if !lines.Scan() {
			t.Fatal("an idle stream was ended")
		}
	}
}

type dialFunc func(ctx context.Context, network, addr string) (net.Conn, error)

// http2Client returns a client that sends all requests over one connection. dial may wrap that connection.
func http2Client(t *testing.T, window int, dial dialFunc) *http.Client {
	transport := &http.Transport{
		Protocols: new(http.Protocols), MaxConnsPerHost: 1, DisableCompression: true, DialContext: dial,
		HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: window},
	}
	transport.Protocols.SetUnencryptedHTTP2(true)
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

// TestBudgetOverHTTP2 checks that neither stalled nor waiting streams harm the others of their connection.
func TestBudgetOverHTTP2(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(cfg *Config) { cfg.BodyMemory, cfg.MaxJSONBytes = testBudget, 1<<20 })
	f.client = http2Client(t, 64<<10, nil)
	f.putDirectly("large", valueOfSize(1e6))
	stalled, err := f.client.Get("http://" + f.addr + "/v1/state/large")
	if err != nil {
		t.Fatal(err)
	}
	defer stalled.Body.Close()
	release := f.occupy(budget.Writes)
	const uploads = 20
	answers := make(chan answer, uploads)
	for range uploads {
		go func() { answers <- f.put("/v1/state/k", valueOfSize(1e6)) }()
	}
	f.untilWaiting(uploads)
	f.demandAll(budget.Reads)
	f.untilEnded(1)
	wantOK(t, "a small put beside waiting uploads", f.put("/v1/state/small", valueOfSize(16_000)))
	release()
	for range uploads {
		wantOK(t, "an upload beside an ended download", <-answers)
	}
}

// deafConn is a connection that stops reading after some bytes.
type deafConn struct {
	net.Conn
	left int
	done <-chan struct{}
}

func (c *deafConn) Read(b []byte) (int, error) {
	if c.left <= 0 {
		<-c.done
		c.Close()
		return 0, io.EOF
	}
	n, err := c.Conn.Read(b)
	c.left -= n
	return n, err
}

// TestStalledHTTP2Connection checks that a download frees its memory even if its stream cannot be reset.
func TestStalledHTTP2Connection(t *testing.T) {
	t.Parallel()
	f := newFixture(t, smallBudget)
	for i := range 8 {
		f.putDirectly(fmt.Sprint("k", i), valueOfSize(1e6))
	}
	client := http2Client(t, 16<<20, func(_ context.Context, network, addr string) (net.Conn, error) {
		c, err := net.Dial(network, addr)
		return &deafConn{c, 50_000, t.Context().Done()}, err
	})
	res, err := client.Get("http://" + f.addr + "/v1/state")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { res.Body.Close() })
	f.demandAll(budget.Reads)
	testenv.Until(t, func() bool { return f.server.router.budget.Stats().Used == 0 })
}
