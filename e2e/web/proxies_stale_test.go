package web

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/wan"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// fronts starts a server in front of each node, and returns their URLs. The servers pass each request to
// serve, together with a handler that forwards it to the node.
func fronts(t *testing.T, c *harness.Processes, serve func(w http.ResponseWriter, r *http.Request, node http.Handler)) (urls []string) {
	t.Helper()
	for _, p := range c.Nodes() {
		to, err := url.Parse(p.URL)
		if err != nil {
			t.Fatal(err)
		}
		node := testenv.WithWholeBody(httputil.NewSingleHostReverseProxy(to))
		front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { serve(w, r, node) }))
		t.Cleanup(front.Close)
		urls = append(urls, front.URL)
	}
	return urls
}

// waitUsesNodes waits until the proxy sends requests to each of the nodes, and no longer to a node that is down.
func waitUsesNodes(t *testing.T, p *harness.Client, nodes ...*harness.Process) {
	t.Helper()
	clienttest.WaitFor(t, "the proxy to use the nodes", func() error {
		asked := map[string]bool{}
		for range 20 {
			resp, err := p.HTTP.Get(p.URL + "/v1/state/any")
			if err != nil {
				return err
			}
			resp.Body.Close()
			asked[resp.Header.Get("Kiss-Node")] = true
		}
		if asked[""] || slices.ContainsFunc(nodes, func(node *harness.Process) bool { return !asked[node.ID] }) {
			return fmt.Errorf("it uses %v", asked)
		}
		return nil
	})
}

// testOverloadPasses lets one node refuse a key with 503 overloaded. Each refusal must reach the client, and
// the proxy must keep sending requests to that node.
func testOverloadPasses(t *testing.T, c *harness.Processes, proxy string) {
	const message = "database is locked"
	var refusals atomic.Int64
	var busy atomic.Value // the address of the node that refuses
	p := startProxy(t, proxy, fronts(t, c, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.URL.Path == "/v1/state/busy" {
			address := r.Context().Value(http.LocalAddrContextKey).(fmt.Stringer).String()
			busy.CompareAndSwap(nil, address)
			if busy.Load() == address {
				refusals.Add(1)
				w.Header().Set("Retry-After", "1")
				w.WriteHeader(http.StatusServiceUnavailable)
				fmt.Fprintf(w, `{"error":"overloaded","message":%q,"retryable":true}`, message)
				return
			}
		}
		node.ServeHTTP(w, r)
	}))
	waitUsesNodes(t, p, c.Nodes()...)
	ctx := harness.RequestContext(t)
	if _, _, err := c.Leader().Set(ctx, "busy", "v"); err != nil {
		t.Fatal(err)
	}
	for method, body := range map[string]any{http.MethodGet: nil, http.MethodPut: harness.Put{Value: []byte("1")}} {
		// If the proxy avoided the node even for a second after a refusal, this would exceed the deadline of ctx.
		for want := refusals.Load() + 100; refusals.Load() < want; {
			before := refusals.Load()
			_, err := p.Do(ctx, method, "/v1/state/busy?consistency=linearizable", body, nil)
			refused := refusals.Load() - before
			failure, _ := errors.AsType[*harness.Failure](err)
			passed := failure != nil && failure.Status == http.StatusServiceUnavailable && failure.Message == message
			if (refused != 0 || err != nil) && (refused != 1 || !passed) {
				t.Fatalf("%s was refused %d times, and the client got: %v", method, refused, err)
			}
		}
	}
}

// TestProxiesWithoutMajority checks that reads and live views work through each proxy while all nodes are
// stale, and then while only one of them is left.
func TestProxiesWithoutMajority(t *testing.T) {
	if !*withProxies {
		t.Skip("needs -proxies")
	}
	c := harness.NewProcesses(t, 3)
	network := c.Separate(wan.Shape{})
	c.Start()
	t.Cleanup(c.KillAll) // The nodes cannot be compared.
	_, offset, err := c.Leader().Set(harness.RequestContext(t), "k", "v")
	if err != nil {
		t.Fatal(err)
	}
	proxies := map[string]*harness.Client{}
	for _, kind := range proxyKinds {
		proxies[kind.name] = startProxy(t, kind.name, c.URLs())
	}
	for _, p := range c.Nodes() {
		if _, _, err := p.Get(harness.RequestContext(t), "k", harness.AtLeast(offset)); err != nil {
			t.Fatal(err)
		}
	}
	readAll := func() {
		t.Helper()
		for name, p := range proxies {
			if err := readAndView(harness.RequestContext(t), p); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
	}
	for _, p := range c.Nodes() {
		network.Cut(p.ID)
	}
	for _, p := range c.Nodes() {
		clienttest.WaitFor(t, p.ID+" to be stale", func() error {
			readAll()
			return checkStale(harness.RequestContext(t), p)
		})
	}
	for range 10 {
		readAll()
	}

	c.Nodes()[0].Kill()
	c.Nodes()[1].Kill()
	for _, p := range proxies {
		waitUsesNodes(t, p, c.Nodes()[2])
	}
	for range 10 {
		readAll()
	}
}

// readAndView checks that a get and a live view return the key k.
func readAndView(ctx context.Context, p *harness.Client) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if _, _, err := p.Get(ctx, "k", ""); err != nil {
		return fmt.Errorf("get: %w", err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, p.URL+"/kiss/v1/stream?snapshot=1", nil)
	if err != nil {
		return err
	}
	resp, err := p.HTTP.Do(req)
	if err != nil {
		return fmt.Errorf("view: %w", err)
	}
	defer resp.Body.Close()
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		if strings.Contains(lines.Text(), `"key":"k"`) {
			return nil
		}
	}
	return fmt.Errorf("the view has ended without the key, with status %d", resp.StatusCode)
}

// checkStale returns an error unless the node reports that it is stale.
func checkStale(ctx context.Context, p *harness.Process) error {
	var header http.Header
	probe := &harness.Client{URL: p.URL, HTTP: p.HTTP, Received: &header}
	if _, err := probe.Do(ctx, http.MethodGet, "/v1/health", nil, nil); err != nil {
		return err
	}
	if header.Get("Kiss-Stale") == "" {
		return fmt.Errorf("%s is not stale", p.ID)
	}
	return nil
}
