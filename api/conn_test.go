package api

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// client sends requests over a single TCP connection.
type client struct {
	t    testing.TB
	conn net.Conn
	r    *bufio.Reader
}

func (f *fixture) dial() *client {
	f.t.Helper()
	c, err := net.Dial("tcp", f.addr)
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { c.Close() })
	return &client{t: f.t, conn: c, r: bufio.NewReader(c)}
}

// send sends a request and returns the header of the response.
func (c *client) send(method, path string) (*http.Response, error) {
	if _, err := fmt.Fprintf(c.conn, "%s %s HTTP/1.1\r\nHost: x\r\n\r\n", method, path); err != nil {
		return nil, err
	}
	return http.ReadResponse(c.r, nil)
}

// get sends a request and returns its status and body.
func (c *client) get(path string) (int, string) {
	c.t.Helper()
	answer, err := c.send("GET", path)
	if err != nil {
		c.t.Fatalf("GET %s: %v", path, err)
	}
	body, err := io.ReadAll(answer.Body)
	if err != nil {
		c.t.Fatalf("GET %s: %v", path, err)
	}
	return answer.StatusCode, string(body)
}

// TestStreamsUseAllConns checks that a node whose connections are all taken by streams still answers health
// checks, and that other requests get an error that names the cause.
func TestStreamsUseAllConns(t *testing.T) {
	t.Parallel()
	const maxConns = 8
	f := newFixture(t, func(cfg *Config) { cfg.MaxConns, cfg.SpareConns = maxConns, 4 })
	put := httptest.NewRequest("PUT", "/v1/state/a", strings.NewReader(`{"value":1}`))
	put.Header.Set("Content-Type", "application/json")
	f.server.ServeHTTP(httptest.NewRecorder(), put) // Call the handler directly, so that no connection is used.
	var streams []*client
	for range maxConns {
		c := f.dial()
		if answer, err := c.send("GET", "/v1/stream"); err != nil || answer.StatusCode != 200 {
			t.Fatalf("%+v, %v", answer, err)
		}
		streams = append(streams, c)
	}
	// Open connections that send nothing. They must not use up the spare connections that the server keeps
	// for health checks.
	for range 20 {
		f.dial()
	}
	for range 10 {
		for _, path := range []string{"/livez", "/readyz", "/v1/health", "/v1/metrics", "/v1/cluster", "/v1/cluster/checksum"} {
			if status, body := f.dial().get(path); status != 200 {
				t.Fatalf("%s: %d %s", path, status, body)
			}
		}
		status, body := f.dial().get("/v1/state/a")
		if status != 503 || !strings.Contains(body, `"error":"overloaded"`) || !strings.Contains(body, "all 8 client connections") || !strings.Contains(body, "ulimit -n") {
			t.Fatalf("%d %s", status, body)
		}
	}
	streams[0].conn.Close()
	testenv.Until(t, func() bool { status, _ := f.dial().get("/v1/state/a"); return status == 200 })
}

// TestErrorsBeforeTheHandler checks that malformed requests get an error in the API's JSON format, although
// net/http rejects them before it calls a handler.
func TestErrorsBeforeTheHandler(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	for _, c := range []struct{ name, request, status, code string }{
		{"broken percent-encoding", "GET /v1/state/%zz HTTP/1.1\r\nHost: x\r\n\r\n", "400 Bad Request", "invalid_argument"},
		{"cut percent-encoding", "PUT /v1/state/%4 HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\n{}", "400 Bad Request", "invalid_argument"},
		{"no host", "GET /v1/health HTTP/1.1\r\n\r\n", "400 Bad Request", "invalid_argument"},
		{"short garbage", "hello\r\n\r\n", "400 Bad Request", "invalid_argument"},
		{"garbage", "hello, is this a store?\r\n\r\n", "400 Bad Request", "invalid_argument"},
		{"header without a colon", "GET /v1/health HTTP/1.1\r\nHost: x\r\nbroken\r\n\r\n", "400 Bad Request", "invalid_argument"},
		{"transfer encoding", "PUT /v1/state/k HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: gzip\r\n\r\n", "400 Bad Request", "invalid_argument"},
		{"content length", "PUT /v1/state/k HTTP/1.1\r\nHost: x\r\nContent-Length: -1\r\n\r\n", "400 Bad Request", "invalid_argument"},
		{"version", "GET /v1/health HTTP/9.9\r\nHost: x\r\n\r\n", "400 Bad Request", "invalid_argument"},
		{"expectation", "PUT /v1/state/k HTTP/1.1\r\nHost: x\r\nExpect: tea\r\nContent-Length: 2\r\n\r\n{}", "400 Bad Request", "invalid_argument"},
		{"header too large", "GET /v1/health HTTP/1.1\r\nHost: x\r\nX: " + strings.Repeat("x", 200<<10) + "\r\n\r\n", "413 Request Entity Too Large", "payload_too_large"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f.t = t
			got := f.raw(c.request)
			head, body, ok := strings.Cut(got, "\r\n\r\n")
			if !ok || !strings.HasPrefix(head, "HTTP/1.1 "+c.status+"\r\n") || !strings.HasPrefix(body, `{"error":"`+c.code+`","message":"`) || !strings.HasSuffix(body, "}") {
				t.Errorf("%s", got)
			}
			if !strings.Contains(head, "Content-Type: application/json") || !strings.Contains(head, "Access-Control-Allow-Origin: *") {
				t.Errorf("%s", head)
			}
		})
	}
}

// TestInvalidUTF8InThePath checks that a path which decodes to invalid UTF-8 is rejected with 400. net/http
// lets such paths through, because their percent-encoding is valid.
func TestInvalidUTF8InThePath(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	for _, key := range []string{"%FF", "a%C3", "%ED%A0%80", "%C0%AF", "x%2F%FF"} {
		f.get("/v1/state/"+key).want(t, 400, "invalid_argument")
		f.put("/v1/state/"+key, `{"value":1}`).want(t, 400, "invalid_argument")
		f.do("DELETE", "/v1/state/"+key, "", nil).want(t, 400, "invalid_argument")
	}
	// Invalid bytes are also rejected when they are sent without percent-encoding.
	if got := f.raw("GET /v1/state/\xff HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"); !strings.HasPrefix(got, "HTTP/1.1 400 ") {
		t.Error(got)
	}
}
