package e2e

import (
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"
)

// RoundRobin returns the URL of a proxy that sends each request to the next of the given URLs, until t ends.
func RoundRobin(t testing.TB, urls []string) string {
	var requests atomic.Uint64
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		target, _ := url.Parse(urls[requests.Add(1)%uint64(len(urls))])
		r.SetURL(target)
	}})
	t.Cleanup(proxy.Close)
	return proxy.URL
}
