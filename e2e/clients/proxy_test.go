package clients_test

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
)

// A proxy forwards connections to a node and cuts them in mid-response.
type proxy struct {
	url    string
	target string
	// budget returns the number of response bytes that the next connection may carry. A negative number
	// means no limit.
	budget func() int64
	cuts   atomic.Int64
	wg     sync.WaitGroup
}

// newProxy starts a proxy for the API at url.
func newProxy(t *testing.T, url string, budget func() int64) *proxy {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	p := &proxy{url: "http://" + l.Addr().String(), target: strings.TrimPrefix(url, "http://"), budget: budget}
	p.wg.Go(func() {
		for {
			downstream, err := l.Accept()
			if err != nil {
				return
			}
			p.wg.Go(func() { p.forward(downstream) })
		}
	})
	t.Cleanup(func() {
		l.Close()
		p.wg.Wait()
	})
	return p
}

func (p *proxy) forward(downstream net.Conn) {
	defer downstream.Close()
	upstream, err := net.Dial("tcp", p.target)
	if err != nil {
		return
	}
	defer upstream.Close()
	p.wg.Go(func() {
		_, _ = io.Copy(upstream, downstream)
		upstream.Close()
	})
	limit := p.budget()
	if limit < 0 {
		_, _ = io.Copy(downstream, upstream)
		return
	}
	if _, err := io.CopyN(downstream, upstream, limit); err == nil {
		p.cuts.Add(1)
		if limit%2 == 0 {
			// End half of the cut connections with a TCP reset.
			_ = downstream.(*net.TCPConn).SetLinger(0)
		}
	}
}

// throughProxies returns a client of the cluster that reaches every node only
// through a proxy.
func throughProxies(t *testing.T, cluster *clienttest.Cluster, budget func() int64) (*client.Client, []*proxy) {
	var proxies []*proxy
	var urls []string
	for _, m := range cluster.Members() {
		p := newProxy(t, m.URL, budget)
		proxies, urls = append(proxies, p), append(urls, p.url)
	}
	// The nodes also advertise their own URLs, which must stay unreachable.
	c, err := client.Open(client.Config{Endpoints: urls, HTTP: &http.Client{Transport: &allowlist{Transport: http.Transport{IdleConnTimeout: time.Second}, urls: urls}}})
	must(t, err)
	t.Cleanup(c.Close)
	return c, proxies
}

// An allowlist is a transport that reaches only the given URLs.
type allowlist struct {
	http.Transport
	urls []string
}

func (o *allowlist) RoundTrip(r *http.Request) (*http.Response, error) {
	if !slices.Contains(o.urls, "http://"+r.URL.Host) {
		return nil, fmt.Errorf("%s is out of reach", r.URL.Host)
	}
	return o.Transport.RoundTrip(r)
}

func cuts(proxies []*proxy) (n int64) {
	for _, p := range proxies {
		n += p.cuts.Load()
	}
	return n
}

// between returns a function that returns random numbers in [lo, hi).
func between(lo, hi int64) func() int64 {
	return func() int64 { return lo + rand.Int64N(hi-lo) }
}
