package api

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

func TestContentTypes(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	for _, good := range []string{"application/json", "application/json; charset=utf-8", "Application/JSON;charset=UTF-8", "application/merge-patch+json", "application/json;odd=1"} {
		if a := f.do("PUT", "/v1/state/k", `{"value":1}`, headers{"Content-Type": good}); a.status != 200 {
			t.Errorf("%q: %d %s", good, a.status, a.body)
		}
	}
	for _, bad := range []string{"", "text/plain", "application/x-www-form-urlencoded", "application/jsonx", "text/json", "json", "application/", "; charset=utf-8", "image/svg+json"} {
		f.do("PUT", "/v1/state/k", `{"value":1}`, headers{"Content-Type": bad}).want(t, 415, "unsupported_media_type")
		f.do("POST", "/v1/state/batch_put", `{"operations":[]}`, headers{"Content-Type": bad}).want(t, 415, "unsupported_media_type")
	}
	f.do("PUT", "/v1/state/k", `{"value":1}`, headers{"Content-Encoding": "br"}).want(t, 415, "unsupported_media_type")
	f.do("PUT", "/v1/state/k", `{"value":1}`, headers{"Content-Encoding": "identity"}).want(t, 200, `{"key":"k","revision":6,"expires_at_ms":null}`)
}

// TestBodyLimitWithoutLength checks that the size limit also applies to a body that is sent without a
// Content-Length.
func TestBodyLimitWithoutLength(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(c *Config) { c.MaxBodyBytes = 5000 })
	send := func(n int) answer {
		body := `{"value":1}` + strings.Repeat(" ", n-len(`{"value":1}`))
		req, err := http.NewRequest("PUT", "http://"+f.addr+"/v1/state/k", io.MultiReader(strings.NewReader(body)))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Content-Type", "application/json")
		res, err := f.client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		b, err := io.ReadAll(res.Body)
		if err != nil {
			t.Fatal(err)
		}
		a := answer{res.StatusCode, res.Header, string(b)}
		f.conforms(req, a)
		return a
	}
	if a := send(5000); a.status != 200 {
		t.Errorf("%d %s", a.status, a.body)
	}
	send(5001).want(t, 413, "payload_too_large")
	send(3<<20).want(t, 413, "payload_too_large")
}

// TestOversizedBodyGetsResponse checks that a client which writes its whole body
// before it reads receives the reason why it was refused.
func TestOversizedBodyGetsResponse(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	const size = 8 << 20
	c, err := net.Dial("tcp", f.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	fmt.Fprintf(c, "PUT /v1/state/k HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n", size)
	if n, err := io.CopyN(c, zeros{}, size); err != nil {
		t.Fatalf("cut off after %d bytes: %v", n, err)
	}
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if res.StatusCode != 413 {
		t.Errorf("status %d", res.StatusCode)
	}
}

type zeros struct{}

func (zeros) Read(b []byte) (int, error) { clear(b); return len(b), nil }

// TestBodyThatDoesNotArrive checks that a client which announces a body but never sends it cannot hold a
// connection, even on a route that does not read the body.
func TestBodyThatDoesNotArrive(t *testing.T) {
	f := newFixture(t, func(c *Config) { c.RequestTimeout = 100 * time.Millisecond })
	for _, c := range []struct {
		line   string
		status string
		code   string
	}{
		{"PUT /v1/state/k", "408 Request Timeout", "request_timeout"},
		{"POST /v1/state/batch_put", "408 Request Timeout", "request_timeout"},
		{"GET /v1/state/k", "404 Not Found", "not_found"},
		{"POST /nope", "404 Not Found", "not_found"},
	} {
		got := f.raw(c.line + " HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: 100\r\n\r\n{\"value\":")
		if !strings.HasPrefix(got, "HTTP/1.1 "+c.status) || !strings.Contains(got, `{"error":"`+c.code+`"`) {
			t.Errorf("%s: %s", c.line, got)
		}
	}
}

// TestBodyDeadlineEndsWithTheBody checks that the read deadline of a request body is cleared once the body
// has arrived, so that the connection can still be used after that deadline.
func TestBodyDeadlineEndsWithTheBody(t *testing.T) {
	t.Parallel()
	// Retry with longer timeouts: a busy machine may miss a short timeout, whereas a real bug fails with
	// every timeout.
	for timeout := 50 * time.Millisecond; ; timeout *= 4 {
		f := newFixture(t, func(c *Config) { c.RequestTimeout = timeout })
		err := putTwice(f.addr, timeout+timeout/2)
		if err == nil {
			return
		}
		if timeout > 2*time.Second {
			t.Fatal(err)
		}
	}
}

// putTwice sends two writes over one connection, with a pause between them.
func putTwice(addr string, pause time.Duration) error {
	c, err := net.Dial("tcp", addr)
	if err != nil {
		return err
	}
	defer c.Close()
	responses := bufio.NewReader(c)
	for _, wait := range []time.Duration{0, pause} {
		<-time.After(wait)
		fmt.Fprint(c, "PUT /v1/state/k HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: 11\r\n\r\n{\"value\":1}")
		res, err := http.ReadResponse(responses, nil)
		if err != nil {
			return err
		}
		if err := res.Body.Close(); err != nil || res.StatusCode != http.StatusOK {
			return fmt.Errorf("%s, %v", res.Status, err)
		}
	}
	return nil
}

func TestBodyCutShort(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	c, err := net.Dial("tcp", f.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	fmt.Fprint(c, "PUT /v1/state/k HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: 100\r\n\r\n{\"value\":1}")
	if err := c.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	b, err := io.ReadAll(c)
	if err != nil || len(b) != 0 && !strings.Contains(string(b), `{"error":"invalid_argument"`) {
		t.Errorf("%q, %v", b, err)
	}
	if f.node.Offset() != 0 {
		t.Error("a body cut short was written")
	}
}

// TestLargeBodiesShareQuota checks that concurrent large bodies stay within the memory budget and its one
// overdraft, and that each body is eventually accepted.
func TestLargeBodiesShareQuota(t *testing.T) {
	t.Parallel()
	const size = 2 << 20
	body := func(key string) string {
		pad := strings.Repeat(" ", size)
		return "PUT /v1/state/" + key + " HTTP/1.1\r\nHost: n1\r\nConnection: close\r\nContent-Type: application/json\r\nContent-Length: " +
			strconv.Itoa(len(`{"value":1}`)+size) + "\r\n\r\n" + `{"value":1}` + pad
	}
	f := newFixture(t, func(cfg *Config) {
		cfg.MaxBodyBytes, cfg.BodyMemory, cfg.StallTimeout = 4<<20, 3<<20, time.Minute
	})
	text := body("first")
	half := len(text) - 10
	var unfinished []net.Conn
	for i := range int64(2) {
		unfinished = append(unfinished, f.stall(text[:half]))
		testenv.Until(t, func() bool { return f.server.router.budget.Stats().Used >= (i+1)*size })
	}
	answers := make(chan string, 3)
	for _, key := range []string{"a", "b", "c"} {
		go func() { answers <- f.raw(body(key)) }()
	}
	f.untilWaiting(3)
	f.put("/v1/state/small", `{"value":1}`).want(t, 200, `{"key":"small","revision":1,"expires_at_ms":null}`)
	select {
	case answer := <-answers:
		t.Errorf("answered before its turn: %s", answer)
	default:
	}
	for _, c := range unfinished {
		if _, err := io.WriteString(c, text[half:]); err != nil {
			t.Fatal(err)
		}
	}
	for range 3 {
		if answer := <-answers; !strings.HasPrefix(answer, "HTTP/1.1 200 ") {
			t.Error(answer)
		}
	}
}

// TestBodyQuotaTimeout checks that a request is rejected if it waits too long for memory.
func TestBodyQuotaTimeout(t *testing.T) {
	f := newFixture(t, func(cfg *Config) {
		cfg.MaxBodyBytes, cfg.BodyMemory, cfg.RequestTimeout = 4<<20, 3<<20, 200*time.Millisecond
	})
	f.occupyBudget()
	f.put("/v1/state/a", `{"value":1}`+strings.Repeat(" ", 2<<20)).want(t, 503, "overloaded")
}
