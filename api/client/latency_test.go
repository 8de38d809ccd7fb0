package client

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const (
	nearby  = time.Millisecond
	distant = 350 * time.Millisecond
)

// regions is a transport that simulates two near nodes, n1 and n2, and their distant leader n3.
type regions struct {
	t *testing.T
	c *Client

	mu       sync.Mutex
	latency  map[string]time.Duration
	work     map[string]time.Duration // how long a node takes for a call
	refusals map[string]Code
	unready  string         // the node that fails its probes
	calls    map[string]int // the number of calls that each node has received
	pings    int
}

// inRegions runs test in simulated time, with a client whose configured endpoints are n1 and n2.
func inRegions(t *testing.T, test func(*regions)) { inRegionsAt(t, test, "http://n1", "http://n2") }

func inRegionsAt(t *testing.T, test func(*regions), endpoints ...string) {
	synctest.Test(t, func(t *testing.T) {
		r := &regions{t: t, latency: map[string]time.Duration{"n1": nearby, "n2": 3 * nearby, "n3": distant}}
		var err error
		if r.c, err = Open(Config{Endpoints: endpoints, APIKey: "key", HTTP: &http.Client{Transport: r}}); err != nil {
			t.Fatal(err)
		}
		defer r.c.Close()
		if calls := r.count(2000, r.get); calls["n3"] > 0 {
			t.Fatalf("the first reads went to %v", calls)
		}
		test(r)
	})
}

func (r *regions) RoundTrip(req *http.Request) (*http.Response, error) {
	node, w := req.URL.Host, httptest.NewRecorder()
	w.Header().Set("Kiss-Node", node)
	w.Header().Set("Kiss-Cluster", "c")
	r.mu.Lock()
	delay := r.latency[node]
	switch req.URL.Path {
	case "/v1/health":
		r.pings++
		if req.Header.Get("Authorization") != "" {
			r.t.Error("a ping counts toward the rate of the token")
		}
	case "/readyz":
		delay = 2*delay + distant // A probe opens a connection, and the node consults a quorum.
		if node == r.unready {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	case "/v1/cluster":
		fmt.Fprint(w, `{"cluster":"c","leader":"n3","members":[{"id":"n2","url":"http://n2"},{"id":"n3","url":"http://n3"}]}`)
	case livePath:
		r.calls[node]++
		fmt.Fprint(w, strings.Repeat("event: result\n"+`data: {"offset":1,"results":[{"rows":[]}]}`+"\n\n", 2))
	case "/v1/cluster/leader":
		r.unready = node
		fallthrough
	default:
		r.calls[node]++
		delay += r.work[node]
		if r.refusals[node] != "" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprintf(w, `{"error":%q,"message":"m","transaction":"0%s"}`, string(r.refusals[node]), strings.Repeat("f", 16))
	}
	r.mu.Unlock()
	if !sleep(req.Context(), delay) {
		return nil, req.Context().Err()
	}
	return w.Result(), nil
}

func (r *regions) change(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

func (r *regions) get() error {
	_, err := r.c.Get(r.t.Context(), "k")
	return err
}

// count repeats a call every 10 ms, and returns the number of requests by node.
func (r *regions) count(times int, call func() error) map[string]int {
	r.calls = map[string]int{}
	for range times {
		if err := call(); err != nil {
			r.t.Fatal(err)
		}
		sleep(r.t.Context(), 10*time.Millisecond)
	}
	return r.calls
}

func (r *regions) want(times int, call func() error, want map[string]int) {
	r.t.Helper()
	if got := r.count(times, call); !maps.Equal(got, want) {
		r.t.Errorf("the requests went to %v, want %v", got, want)
	}
}

func TestSlowCallsLeaveANodeNear(t *testing.T) {
	inRegions(t, func(r *regions) {
		r.work = map[string]time.Duration{"n1": 2 * time.Second}
		r.want(100, r.get, map[string]int{"n1": 50, "n2": 50})
	})
}

func TestReadsStayOnTheOnlyEndpointWhileItIsNear(t *testing.T) {
	inRegionsAt(t, func(r *regions) {
		r.want(100, r.get, map[string]int{"n1": 100})
		r.change(func() { r.latency["n1"], r.latency["n3"] = distant, nearby })
		for start := time.Now(); time.Since(start) < 30*time.Second; {
			r.count(1, r.get)
		}
		r.want(100, r.get, map[string]int{"n2": 50, "n3": 50})
	}, "http://n1")
}

func TestSlowLiveLoopStaysOnItsNode(t *testing.T) {
	inRegionsAt(t, func(r *regions) {
		next, stop := iter.Pull2(r.c.LiveQuery(r.t.Context(), "SELECT 1"))
		defer stop()
		r.want(12, func() error {
			sleep(r.t.Context(), 2*maxLiveLag)
			_, err, _ := next()
			return err
		}, map[string]int{"n1": 12})
	}, "http://n1")
}

func TestReadsFollowLatency(t *testing.T) {
	inRegions(t, func(r *regions) {
		r.change(func() { r.latency["n1"], r.latency["n3"] = distant, nearby })
		for start := time.Now(); time.Since(start) < 30*time.Second; {
			r.count(1, r.get)
		}
		r.want(100, r.get, map[string]int{"n2": 50, "n3": 50})
	})
}

func TestReadsFailOverToADistantNode(t *testing.T) {
	for _, code := range []Code{ErrOverloaded, ErrStaleRead} {
		inRegions(t, func(r *regions) {
			r.refusals = map[string]Code{"n1": code, "n2": code}
			r.count(10, r.get)
		})
	}
}

func TestSlowWriteStaysOnADistantLeader(t *testing.T) {
	inRegions(t, func(r *regions) {
		r.work = map[string]time.Duration{"n3": 5 * time.Second}
		r.want(3, func() error {
			_, err := r.c.Put(r.t.Context(), "k", 1)
			return err
		}, map[string]int{"n3": 3})
	})
}

// TestMoveLeaderWaitsForAnUnreadyNode checks that the client keeps waiting for its response while the transfer of
// leadership makes the node unready. The client must still give up if the node never responds.
func TestMoveLeaderWaitsForAnUnreadyNode(t *testing.T) {
	for work, want := range map[time.Duration]error{3 * time.Second: nil, time.Hour: ErrUnknownOutcome} {
		inRegions(t, func(r *regions) {
			r.work = map[string]time.Duration{"n3": work}
			if err := r.c.MoveLeader(r.t.Context(), "n1"); !errors.Is(err, want) {
				r.t.Errorf("with a response after %v: %v, want %v", work, err, want)
			}
		})
	}
}

func TestManagementAvoidsFrozenNodes(t *testing.T) {
	inRegions(t, func(r *regions) {
		r.change(func() { r.latency["n2"], r.latency["n3"] = time.Hour, time.Hour })
		r.want(1, func() error { return r.c.RemoveMember(r.t.Context(), "n3") }, map[string]int{"n1": 1})
	})
}

func TestTransactionStaysOnOneNearNode(t *testing.T) {
	inRegions(t, func(r *regions) {
		transact := func() error {
			return r.c.Transact(r.t.Context(), SQLTxOptions{}, func(tx *SQLTx) error { return tx.Ping(r.t.Context()) })
		}
		r.want(2, transact, map[string]int{"n1": 6})
		r.change(func() { r.latency["n3"] = nearby })
		r.count(1000, r.get)
		r.want(2, transact, map[string]int{"n3": 6})
	})
}

func TestLuckyPingExcludesNoNode(t *testing.T) {
	n := newNodes([]string{"http://n1", "http://n2"})
	for i, pings := range [][]int{{40, 1, 30}, {25, 50, 35}} {
		for _, took := range pings {
			n.notePing(n.all[i], time.Duration(took)*time.Millisecond, false)
		}
	}
	if !n.all[1].isNear(n.nearLimit(rankCurrent)) {
		t.Error("n2 counts as distant")
	}
}

func TestIdleClientSendsNoPings(t *testing.T) {
	inRegions(t, func(r *regions) {
		sleep(r.t.Context(), time.Minute)
		r.change(func() { r.pings = 0 })
		sleep(r.t.Context(), time.Hour)
		r.change(func() {
			if r.pings > 0 {
				r.t.Errorf("it has sent %d", r.pings)
			}
		})
	})
}
