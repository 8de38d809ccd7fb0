package harness

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// RoundRobin returns the URL of a proxy that sends each request to the next of the given URLs, until t ends.
func RoundRobin(t testing.TB, urls []string) string {
	var requests atomic.Uint64
	proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		target, _ := url.Parse(urls[requests.Add(1)%uint64(len(urls))])
		r.SetURL(target)
	}}
	server := httptest.NewServer(testenv.WithWholeBody(proxy))
	t.Cleanup(server.Close)
	return server.URL
}

// A Switch is a proxy that forwards to one node at a time. It replaces the node's address in responses
// with its own, so that clients cannot bypass it.
type Switch struct {
	*httptest.Server
	upstream  atomic.Pointer[Process]
	streams   atomic.Int64 // how many streams were opened since the last switch
	minOffset atomic.Value // the minimum offset of the last live query
}

// StartSwitch starts a switch that forwards to the given node, until t ends.
func StartSwitch(t *testing.T, to *Process) *Switch {
	s := &Switch{}
	s.upstream.Store(to)
	proxy := ProxyTo(&s.upstream)
	proxy.ModifyResponse = func(res *http.Response) error {
		switch res.Request.URL.Path {
		case "/v1/stream":
			s.streams.Add(1)
		case "/v1/sql/live":
			s.minOffset.Store(cmp.Or(res.Request.URL.Query().Get("min_offset"), res.Request.Header.Get("Kiss-Min-Offset")))
		// Both responses contain the addresses of the members.
		case "/v1/cluster", "/":
			view, err := io.ReadAll(res.Body)
			res.Body.Close()
			view = bytes.ReplaceAll(view, []byte(res.Request.URL.Host), []byte(s.Listener.Addr().String()))
			res.Body = io.NopCloser(bytes.NewReader(view))
			res.Header.Del("Content-Length")
			return err
		}
		return nil
	}
	s.Server = httptest.NewUnstartedServer(testenv.WithWholeBody(proxy))
	s.Start()
	t.Cleanup(func() { s.Config.Close() })
	return s
}

// ProxyTo returns a reverse proxy to the upstream node. If the node is down, the proxy drops the connection
// instead of responding with a 502, after which a browser's EventSource would stop reconnecting.
func ProxyTo(upstream *atomic.Pointer[Process]) *httputil.ReverseProxy {
	return &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			target, _ := url.Parse(upstream.Load().URL) // the URL of a node is valid
			r.SetURL(target)
		},
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
	}
}

// Upstream returns the node to which s forwards.
func (s *Switch) Upstream() *Process { return s.upstream.Load() }

// MinOffset returns the minimum offset of the last live query, or nil before the first query.
func (s *Switch) MinOffset() any { return s.minOffset.Load() }

// SwitchTo drops all connections, and forwards later requests to p.
func (s *Switch) SwitchTo(p *Process) {
	s.upstream.Store(p)
	s.streams.Store(0)
	s.CloseClientConnections()
}

// WaitForStreams waits until the given number of streams have been opened since the last switch.
func (s *Switch) WaitForStreams(t *testing.T, want int64) {
	t.Helper()
	clienttest.WaitFor(t, "streams", func() error {
		if got := s.streams.Load(); got < want {
			return fmt.Errorf("%d of %d were opened", got, want)
		}
		return nil
	})
}
