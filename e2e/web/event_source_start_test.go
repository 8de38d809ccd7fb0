package web

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/browser"
)

// TestEventSourceLosesItsNode checks that a browser's EventSource misses no change if its node is killed
// before the stream has delivered any change, and a document is written before the browser reconnects. It
// opens one stream in Chromium, behind a proxy, for each way of choosing the starting point.
func TestEventSourceLosesItsNode(t *testing.T) {
	t.Parallel()
	browser, c := browser.Start(t), harness.StartProcesses(t, 3)
	leader, followers := c.Roles()
	if _, _, err := followers[0].Set(harness.RequestContext(t), "unselected", "v"); err != nil {
		t.Fatal(err)
	}
	var upstream atomic.Pointer[harness.Process]
	upstream.Store(followers[0])
	page := browser.Open(startStreamProxy(t, &upstream))
	starts := []string{
		"", "since=0", "since=1", "since=oldest", "lastEventId=1",
		"since=now", "since=now&progress=1", "since=now&progress=1&strict=1", "since=now&consistency=linearizable",
		"snapshot=1", "snapshot=1&progress=1", "snapshot=1&limit=5",
	}
	page.Eval(`window.seen = {}`)
	for _, start := range starts {
		page.Eval(fmt.Sprintf(`(start => {
			const source = new EventSource('/v1/stream?collection=c&' + start);
			source.onopen = () => { seen[start] ??= 'open'; };
			source.onmessage = () => { seen[start] += ' message'; };
			source.addEventListener('state_updated', event => { seen[start] += ' ' + JSON.parse(event.data).data.id; });
		})(%q)`, start))
	}
	waitSeen := func(want string) {
		t.Helper()
		clienttest.WaitFor(t, "every stream to have seen: "+want, func() error {
			for _, start := range starts {
				if got := page.Eval(fmt.Sprintf(`String(seen[%q])`, start)); got != want {
					return fmt.Errorf("%q has seen: %s", start, got)
				}
			}
			return nil
		})
	}
	write := func(id string) {
		t.Helper()
		if _, err := leader.Do(harness.RequestContext(t), "PUT", "/v1/doc/c/"+id, struct{}{}, nil); err != nil {
			t.Fatal(err)
		}
	}
	waitSeen("open")
	followers[0].Kill()
	write("meanwhile")
	upstream.Store(leader)
	waitSeen("open meanwhile")
	write("later")
	waitSeen("open meanwhile later")
}

// startStreamProxy returns the URL of an empty page whose origin forwards streams to upstream.
// It speaks HTTP/2, because a browser opens only six HTTP/1 connections to a host.
func startStreamProxy(t *testing.T, upstream *atomic.Pointer[harness.Process]) string {
	mux := http.NewServeMux()
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<!doctype html>") })
	mux.Handle("/v1/stream", harness.ProxyTo(upstream))
	proxy := httptest.NewUnstartedServer(mux)
	proxy.EnableHTTP2 = true
	proxy.StartTLS()
	t.Cleanup(func() {
		proxy.Config.Close()
		proxy.Close()
	})
	return proxy.URL
}
