package web

import (
	"context"
	"crypto/tls"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/node/archive"
)

// testCallerLeaves checks that a node learns when a caller gives up, because its admission depends on that.
func testCallerLeaves(t *testing.T, c *harness.Processes, proxy string) {
	const path = "/v1/sql/query"
	arrived := make(chan context.Context, 8)
	p := startProxy(t, proxy, fronts(t, c, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.URL.Path != path {
			node.ServeHTTP(w, r)
			return
		}
		_, _ = io.Copy(io.Discard, r.Body)
		arrived <- r.Context()
		<-r.Context().Done()
	}))
	http1 := &harness.Client{URL: p.URL, HTTP: &http.Client{Transport: &http.Transport{
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
	}}}
	for protocol, caller := range map[string]*harness.Client{"HTTP/1.1": http1, "HTTP/2": p} {
		ctx, leave := context.WithCancel(harness.RequestContext(t))
		defer leave()
		go caller.Do(ctx, http.MethodPost, path, map[string]string{"sql": "SELECT 1"}, nil)
		var atNode context.Context
		select {
		case atNode = <-arrived:
		case <-ctx.Done():
			t.Fatalf("%s: the request has reached no node", protocol)
		}
		leave()
		select {
		case <-atNode.Done():
		case <-time.After(20 * time.Second): // The proxy's own timeout must not be what ends the request.
			t.Errorf("%s: the node has not learned that the caller has left", protocol)
		}
	}
}

// testBodyLimit checks that a proxy that stores bodies accepts MAX_BODY_BYTES, and refuses more as a node would.
func testBodyLimit(t *testing.T, c *harness.Processes, proxy string) {
	const path, value, limit = "/v1/state/padded", `{"value":1}`, 16 << 20
	var forwarded atomic.Int64
	p := startProxy(t, proxy, fronts(t, c, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.URL.Path == path {
			forwarded.Add(1)
		}
		node.ServeHTTP(w, r)
	}))
	for size, want := range map[int]string{limit: `"key":"padded"`, limit + 1: `"error":"payload_too_large"`} {
		body := strings.NewReader(value + strings.Repeat(" ", size-len(value)))
		req, _ := http.NewRequestWithContext(harness.RequestContext(t), http.MethodPut, p.URL+path, body)
		req.Header.Set("Content-Type", "application/json")
		resp, err := p.HTTP.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		answer, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || !strings.Contains(string(answer), want) {
			t.Errorf("%d bytes: %d %s, %v", size, resp.StatusCode, answer, err)
		}
	}
	if n := forwarded.Load(); n != 1 {
		t.Errorf("%d bodies have reached a node, want 1", n)
	}
}

// testProxiedBackups checks that full and incremental backups arrive whole, and bypass the memory of Varnish.
func testProxiedBackups(t *testing.T, p *harness.Client) {
	for _, c := range []struct {
		method, path, body string
		read               func(io.Reader) (*archive.Backup, error)
	}{
		{http.MethodGet, "/v1/backup", "", archive.Read},
		{http.MethodPost, "/kiss/v1/backup?strict=1", "{}", archive.ReadChanges},
	} {
		req, _ := http.NewRequestWithContext(harness.RequestContext(t), c.method, p.URL+c.path, strings.NewReader(c.body))
		req.Header.Set("Content-Type", "application/json")
		resp, err := p.HTTP.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		b, err := c.read(resp.Body)
		if err == nil {
			err = b.Verify()
		}
		resp.Body.Close()
		if err != nil {
			t.Errorf("%s: status %d, %v", c.method, resp.StatusCode, err)
		}
		// Varnish adds this header to every response that it does not pipe.
		if resp.Header.Get("X-Varnish") != "" {
			t.Errorf("%s: Varnish has stored the backup", c.method)
		}
	}
}
