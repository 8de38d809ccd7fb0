package api

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
	"github.com/go-chi/chi/v5"

	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
)

// fixture is an API server with its own real node, reached over TCP.
type fixture struct {
	t      testing.TB
	server *Server
	node   *node.Node
	addr   string
	client *http.Client
	spec   *openapi3.T
}

func testConfig() Config {
	return Config{
		RequestTimeout: 30 * time.Second,
		MaxBodyBytes:   1 << 20, MaxJSONBytes: 64 << 10, MaxKeyLen: 512, MaxCollectionLen: 64,
		MaxIDLen: 128, MaxVectorDim: 4096, MaxK: 256, MaxStateBatch: 256, MaxVectorBatch: 256, MaxDocFind: 100,
		Version: "test",
	}
}

var testLimits = newLimits(new(testConfig()))

// newFixture starts a server; change may alter its configuration.
func newFixture(t testing.TB, change func(*Config)) *fixture {
	t.Helper()
	return newFixtureOn(t, openNode(t, 10000), change)
}

// openNode opens a single node in memory, and waits until it accepts writes.
func openNode(t testing.TB, ring int) *node.Node {
	t.Helper()
	return openNodeWith(t, node.Config{Events: event.Config{BufferSize: ring}})
}

func openNodeWith(t testing.TB, cfg node.Config) *node.Node {
	t.Helper()
	return openNodeWithHooks(t, cfg, node.Hooks{})
}

func openNodeWithHooks(t testing.TB, cfg node.Config, hooks node.Hooks) *node.Node {
	t.Helper()
	cfg.ID = "n1"
	n, err := node.OpenWithHooks(cfg, hooks)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	testenv.Until(t, func() bool {
		for _, c := range n.Health.Ready(context.Background()) {
			if c.Err != nil {
				return false
			}
		}
		return true
	})
	return n
}

func newFixtureOn(t testing.TB, n *node.Node, change func(*Config)) *fixture {
	t.Helper()
	cfg := testConfig()
	if change != nil {
		change(&cfg)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := &fixture{t: t, node: n, server: New(cfg, n), addr: l.Addr().String(), spec: loadSpec(t)}
	f.client = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64}, CheckRedirect: func(*http.Request, []*http.Request) error {
		return http.ErrUseLastResponse
	}}
	served := make(chan error, 1)
	go func() { served <- f.server.Serve(l) }()
	t.Cleanup(func() {
		f.client.CloseIdleConnections()
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := f.server.Shutdown(ctx); err != nil {
			t.Error(err)
		}
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	return f
}

// loadSpec returns the parsed openapi.yaml, changed so that schemas marked x-closed allow no additional
// properties. The published schemas allow them, because clients must tolerate new fields. It also enforces the forms
// in x-oneOf.
func loadSpec(t testing.TB) *openapi3.T {
	t.Helper()
	spec, err := parseSpec()
	if err != nil {
		t.Fatal(err)
	}
	return spec
}

var parseSpec = sync.OnceValues(func() (*openapi3.T, error) {
	closed := bytes.ReplaceAll(openapi, []byte("x-closed: true"), []byte("additionalProperties: false"))
	return openapi3.NewLoader().LoadFromData(bytes.ReplaceAll(closed, []byte("x-oneOf:"), []byte("oneOf:")))
})

// answer is an HTTP response whose body has been read completely.
type answer struct {
	status int
	header http.Header
	body   string
}

type headers map[string]string

// do sends a request and validates the response against openapi.yaml. The path is sent without further
// encoding.
func (f *fixture) do(method, path, body string, with headers) answer {
	f.t.Helper()
	req, err := http.NewRequest(method, "http://"+f.addr+path, strings.NewReader(body))
	if err != nil {
		f.t.Fatal(err)
	}
	if body != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	for name, value := range with {
		req.Header.Set(name, value)
		if value == "" {
			req.Header.Del(name)
		}
	}
	res, err := f.client.Do(req)
	if err != nil {
		f.t.Fatalf("%s %s: %v", method, path, err)
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		f.t.Fatalf("%s %s: %v", method, path, err)
	}
	a := answer{res.StatusCode, res.Header, string(b)}
	f.conforms(req, a)
	return a
}

func (f *fixture) get(path string) answer       { f.t.Helper(); return f.do("GET", path, "", nil) }
func (f *fixture) put(path, body string) answer { f.t.Helper(); return f.do("PUT", path, body, nil) }
func (f *fixture) post(path, body string) answer {
	f.t.Helper()
	return f.do("POST", path, body, nil)
}

// history returns the text of an event stream up to its caught_up event.
func (f *fixture) history(query string, with headers) string {
	f.t.Helper()
	req, _ := http.NewRequestWithContext(f.t.Context(), "GET", "http://"+f.addr+"/v1/stream?progress=1&"+query, nil)
	for name, value := range with {
		req.Header.Set(name, value)
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		f.t.Fatal(err)
	}
	defer res.Body.Close()
	var text strings.Builder
	for lines := bufio.NewScanner(res.Body); lines.Scan() && lines.Text() != "event: caught_up"; {
		text.WriteString(lines.Text() + "\n")
	}
	return text.String()
}

// putDirectly writes a key without going through HTTP, so that a short RequestTimeout cannot fail the
// write.
func (f *fixture) putDirectly(key, value string) {
	f.t.Helper()
	if _, err := f.node.State.Put(f.t.Context(), record.StatePut{Key: []byte(key), Value: []byte(value)}, nil); err != nil {
		f.t.Fatal(err)
	}
}

// conforms checks an answer against openapi.yaml.
func (f *fixture) conforms(req *http.Request, a answer) {
	f.t.Helper()
	if req.Method == http.MethodOptions {
		return
	}
	pattern := f.pattern(req)
	if pattern == "" {
		f.isError(req, a)
		return
	}
	item := f.spec.Paths.Value(pattern)
	if item == nil || item.GetOperation(req.Method) == nil {
		f.t.Fatalf("%s %s is not described", req.Method, pattern)
	}
	input := &openapi3filter.ResponseValidationInput{
		RequestValidationInput: &openapi3filter.RequestValidationInput{
			Request: req,
			Route: &routers.Route{Spec: f.spec, Path: pattern, PathItem: item, Method: req.Method,
				Operation: item.GetOperation(req.Method)},
		},
		Status:  a.status,
		Header:  a.header,
		Options: &openapi3filter.Options{IncludeResponseStatus: true, ExcludeResponseBody: !decodable(a.header)},
	}
	input.SetBodyBytes([]byte(a.body))
	if err := openapi3filter.ValidateResponse(context.Background(), input); err != nil {
		f.t.Errorf("%s %s answered %d %.200q: %.400v", req.Method, req.URL, a.status, a.body, err)
	}
}

func decodable(header http.Header) bool {
	if header.Get("Content-Encoding") != "" {
		return false
	}
	contentType := header.Get("Content-Type")
	return strings.HasPrefix(contentType, "application/json") || strings.HasPrefix(contentType, "text/plain")
}

// pattern returns the path in openapi.yaml that matches req, or "" if no route matches.
func (f *fixture) pattern(req *http.Request) string {
	path := req.URL.EscapedPath()
	ctx := chi.NewRouteContext()
	if !isCleanPath(path) || !f.server.router.mux.Match(ctx, req.Method, path) {
		return ""
	}
	return described(ctx.RoutePattern())
}

// described converts a router pattern to the corresponding path in openapi.yaml.
func described(pattern string) string { return strings.Replace(pattern, "*", "{file}", 1) }

// isError checks that a, the response to a request that matches no route, is a well-formed error.
func (f *fixture) isError(req *http.Request, a answer) {
	f.t.Helper()
	if a.status < 400 {
		f.t.Errorf("%s %s answered %d without a route", req.Method, req.URL, a.status)
	}
	if req.Method == http.MethodHead {
		return
	}
	if got := a.header.Get("Content-Type"); got != "application/json" {
		f.t.Errorf("%s %s answered %d with content type %q", req.Method, req.URL, a.status, got)
	}
	value, err := openapi3filter.RegisteredBodyDecoder("application/json")(strings.NewReader(a.body), a.header, nil, nil)
	if err != nil {
		f.t.Errorf("%s %s answered %d %q: %v", req.Method, req.URL, a.status, a.body, err)
		return
	}
	if err := f.spec.Components.Schemas["Error"].Value.VisitJSON(value); err != nil {
		f.t.Errorf("%s %s answered %d %q: %v", req.Method, req.URL, a.status, a.body, err)
	}
}

// want checks the status of the response. It compares text with the error code if the response is an error,
// and with the body otherwise.
func (a answer) want(t testing.TB, status int, text string) {
	t.Helper()
	if a.status != status {
		t.Errorf("status %d, want %d: %s", a.status, status, a.body)
		return
	}
	if status >= 400 {
		if !strings.HasPrefix(a.body, `{"error":"`+text+`",`) {
			t.Errorf("body %s, want error %q", a.body, text)
		}
	} else if a.body != text {
		t.Errorf("body %s, want %s", a.body, text)
	}
}

// contains checks that the body contains text.
func (a answer) contains(t testing.TB, text string) {
	t.Helper()
	if !strings.Contains(a.body, text) {
		t.Errorf("body %s does not contain %q", a.body, text)
	}
}

// raw writes request to a new TCP connection and returns everything that the server sends back.
func (f *fixture) raw(request string) string {
	f.t.Helper()
	c, err := net.Dial("tcp", f.addr)
	if err != nil {
		f.t.Fatal(err)
	}
	defer c.Close()
	if err := c.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		f.t.Fatal(err)
	}
	if _, err := io.WriteString(c, request); err != nil {
		f.t.Fatal(err)
	}
	var b bytes.Buffer
	if _, err := io.Copy(&b, c); err != nil {
		f.t.Fatalf("%v after %q", err, b.String())
	}
	return b.String()
}
