package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A nodeState is the condition of an imitated node.
type nodeState int

const (
	following nodeState = iota
	behind              // The node is stale.
	lenient             // The node is stale, and a proxy removes Kiss-Max-Stale from its requests.
	wiped               // The node runs an earlier release, and has not joined the cluster.
	frozen
	dead
)

// imitation is a transport that simulates the near node n1, and the distant nodes n2 and n3. n2 leads. The host
// "requests" is a proxy that balances requests, and the host "connections" one that balances connections. The
// cluster commits one event each second.
type imitation struct {
	t     *testing.T
	c     *Client
	began time.Time

	mu         sync.Mutex
	conditions map[string]nodeState
	stoppedAt  map[string]uint64 // the last offset of each node that does not follow
	hidden     bool              // whether the membership is forbidden
	token      string
	turn       int // the position of the proxies among the nodes
	requests   map[string]int
}

// imitate runs test in simulated time, with a client of the given hosts.
func imitate(t *testing.T, test func(*imitation), hosts ...string) {
	synctest.Test(t, func(t *testing.T) {
		m := &imitation{
			t: t, began: time.Now(), token: "token",
			conditions: map[string]nodeState{}, stoppedAt: map[string]uint64{}, requests: map[string]int{},
		}
		cfg := Config{HTTP: &http.Client{Transport: m}, Token: func() (token string) {
			m.locked(func() { token = m.token })
			return token
		}}
		for _, host := range hosts {
			cfg.Endpoints = append(cfg.Endpoints, "http://"+host)
		}
		var err error
		if m.c, err = Open(cfg); err != nil {
			t.Fatal(err)
		}
		defer m.c.Close()
		test(m)
	})
}

func (m *imitation) locked(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

func (m *imitation) head() uint64 { return 100 + uint64(time.Since(m.began)/time.Second) }

func (m *imitation) set(c nodeState, nodes ...string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, node := range nodes {
		m.conditions[node], m.stoppedAt[node] = c, m.head()
	}
}

// state returns the condition and the offset of a node.
func (m *imitation) state(node string) (nodeState, uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch c := m.conditions[node]; c {
	case following:
		return c, m.head()
	case wiped:
		return c, 0
	default:
		return c, m.stoppedAt[node]
	}
}

// count returns the number of requests for a path since the last call.
func (m *imitation) count(path string) (n int) {
	m.locked(func() { n, m.requests[path] = m.requests[path], 0 })
	return n
}

// route returns the node that receives req.
func (m *imitation) route(req *http.Request) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.requests[req.URL.Path]++
	node := "n" + strconv.Itoa(1+m.turn%3)
	if host := req.URL.Host; host != "requests" && host != "connections" {
		return host
	}
	if req.URL.Host == "requests" || req.Header.Get("Connection") == "close" {
		m.turn++
	}
	return node
}

func (m *imitation) RoundTrip(req *http.Request) (*http.Response, error) {
	node, w := m.route(req), httptest.NewRecorder()
	state, offset := m.state(node)
	stale, delay := state == behind || state == lenient, distant
	switch {
	case state == dead:
		return nil, io.ErrUnexpectedEOF
	case state == frozen:
		delay = time.Hour
	case stale && req.URL.Path == "/readyz":
		delay = time.Second
	case req.URL.Host != "n2" && req.URL.Host != "n3":
		delay = nearby
	}
	if !sleep(req.Context(), delay) {
		return nil, req.Context().Err()
	}
	w.Header().Set("Kiss-Node", node)
	w.Header().Set("Kiss-Offset", strconv.FormatUint(offset, 10))
	if state != wiped {
		w.Header().Set("Kiss-Cluster", "c")
	}
	if stale {
		w.Header().Set("Kiss-Stale", "12000")
	}
	if req.URL.Path == streamPath && req.Header.Get("Authorization") != "" {
		res := w.Result()
		res.Body = m.stream(req, node, offset)
		return res, nil
	}
	m.answer(w, req, node, state)
	return w.Result(), nil
}

func (m *imitation) answer(w http.ResponseWriter, req *http.Request, node string, state nodeState) {
	refuse := func(status int, code Code) {
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"error":%q,"message":"m"}`, string(code))
	}
	switch path := req.URL.Path; {
	case path == "/v1/health", path == "/readyz" && state == following:
	case path == "/readyz":
		w.WriteHeader(http.StatusServiceUnavailable)
	case req.Header.Get("Authorization") == "":
		refuse(http.StatusUnauthorized, ErrUnauthorized)
	case path == "/v1/cluster" && m.hidden:
		refuse(http.StatusForbidden, ErrForbidden)
	case path == "/v1/cluster":
		fmt.Fprint(w, `{"cluster":"c","leader":"n2","members":[
			{"id":"n1","url":"http://n1"},{"id":"n2","url":"http://n2"},{"id":"n3","url":"http://n3"}]}`)
	case state == behind && req.Header.Get("Kiss-Max-Stale") == "10000":
		refuse(http.StatusServiceUnavailable, ErrStaleRead)
	case state != following && path == "/v1/state/new":
		refuse(http.StatusNotFound, ErrNotFound)
	case state != following && req.Method == http.MethodPut:
		sleep(req.Context(), 30*time.Second)
		refuse(http.StatusServiceUnavailable, ErrNoLeader)
	case path == "/v1/sql/query":
		fmt.Fprintf(w, "{\"columns\":[\"node\"]}\n[%q]\n", node)
	default:
		fmt.Fprintf(w, `{"value":%q}`, node)
	}
}

// stream returns the body of a stream. A node that does not follow breaks it off after a second.
func (m *imitation) stream(req *http.Request, node string, at uint64) io.ReadCloser {
	if since, err := strconv.ParseUint(req.URL.Query().Get("since"), 10, 64); err == nil {
		at = since
	}
	r, w := io.Pipe()
	go func() {
		defer w.CloseWithError(io.ErrUnexpectedEOF)
		fmt.Fprint(w, "event: hello\ndata: {\"cluster\":\"c\"}\n\n")
		for opened := time.Now(); sleep(req.Context(), 100*time.Millisecond); {
			state, offset := m.state(node)
			if state == frozen {
				continue
			}
			for ; at < offset; at++ {
				fmt.Fprintf(w, "event: state_updated\nid: %d\ndata: {\"offset\":%[1]d,\"data\":{\"key\":\"k\"}}\n\n", at+1)
			}
			fmt.Fprintf(w, "event: progress\ndata: {\"offset\":%d}\n\n", at)
			if state != following && time.Since(opened) >= time.Second {
				return
			}
		}
	}()
	return r
}

// read returns the node that answers a read, and fails the test if the read takes longer than limit.
func (m *imitation) read(key string, limit time.Duration) (node string) {
	m.t.Helper()
	start := time.Now()
	item, err := m.c.Local().Get(m.t.Context(), key)
	if err != nil || item.Decode(&node) != nil || time.Since(start) > limit {
		m.t.Fatalf("a read returned %v after %v", err, time.Since(start))
	}
	return node
}

// use reads ten times a second, and returns the last node that has answered.
func (m *imitation) use(d time.Duration) (node string) {
	m.t.Helper()
	for start := time.Now(); time.Since(start) < d; sleep(m.t.Context(), 100*time.Millisecond) {
		node = m.read("k", time.Second)
	}
	return node
}

// follow opens a stream at the current offset, and checks the order of its events in the background. The
// returned function checks that the stream is current after the given time.
func (m *imitation) follow(c *Client) (currentAfter func(time.Duration)) {
	ctx, cancel := context.WithCancel(m.t.Context())
	var running sync.WaitGroup
	m.t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	last := m.head()
	running.Go(func() {
		for e, err := range c.Stream(ctx, Events{After: Now}) {
			m.locked(func() {
				if ctx.Err() == nil && (err != nil || e.Offset != last+1) {
					m.t.Errorf("after offset %d: offset %d, %v", last, e.Offset, err)
				}
				last = e.Offset
			})
		}
	})
	return func(d time.Duration) {
		m.t.Helper()
		sleep(ctx, d)
		m.mu.Lock()
		defer m.mu.Unlock()
		if last+1 < m.head() {
			m.t.Errorf("the stream is at offset %d of %d", last, m.head())
		}
	}
}

func TestReadsLeaveAStaleNodeAndReturn(t *testing.T) {
	for _, state := range []nodeState{behind, lenient} {
		for _, key := range []string{"k", "new"} {
			imitate(t, func(m *imitation) {
				m.use(5 * time.Second)
				m.set(state, "n1")
				if node := m.read(key, time.Second); node == "n1" {
					m.t.Error("a stale value was returned")
				}
				m.count("/v1/state/k")
				m.read("k", time.Second)
				if n := m.count("/v1/state/k"); n != 1 {
					m.t.Errorf("the next read took %d requests", n)
				}
				m.set(following, "n1")
				if node := m.use(7 * time.Second); node != "n1" {
					m.t.Errorf("%s is used although n1 has recovered", node)
				}
			}, "n1")
		}
	}
}

func TestFirstCallLeavesAStaleEndpoint(t *testing.T) {
	calls := map[string]func(*imitation) (string, error){
		"read": func(m *imitation) (string, error) { return m.read("k", time.Minute), nil },
		"write": func(m *imitation) (string, error) {
			_, err := m.c.Put(m.t.Context(), "k", 1)
			return "", err
		},
		"cursor": func(m *imitation) (node string, err error) {
			for row, err := range m.c.QueryRows(m.t.Context(), "SELECT 1") {
				return node, errors.Join(err, row.Scan(&node))
			}
			return "", io.EOF
		},
	}
	for name, call := range calls {
		for _, host := range []string{"n1", "requests", "connections"} {
			imitate(t, func(m *imitation) {
				m.hidden = host != "n1"
				m.set(behind, "n1")
				if node, err := call(m); node == "n1" || err != nil || time.Since(m.began) > time.Second {
					m.t.Errorf("%s at %s: node %q, %v after %v", name, host, node, err, time.Since(m.began))
				}
			}, host)
		}
	}
}

func TestProxyHidesAStaleNode(t *testing.T) {
	for _, host := range []string{"requests", "connections"} {
		imitate(t, func(m *imitation) {
			m.hidden = true
			m.set(behind, "n1", "n2", "n3")
			m.read("k", time.Second)
			m.set(following, "n3")
			sleep(m.t.Context(), 15*time.Second)
			for range 30 {
				if node := m.read("k", time.Second); node != "n3" {
					m.t.Fatalf("%s: a stale value of %s was returned", host, node)
				}
			}
		}, host)
	}
}

// TestStaleNodeIsTheLastResort checks that at most one read is slow when no node is current.
func TestStaleNodeIsTheLastResort(t *testing.T) {
	for _, others := range []nodeState{behind, frozen, dead} {
		imitate(t, func(m *imitation) {
			m.use(5 * time.Second)
			m.set(behind, "n1")
			m.set(others, "n2", "n3")
			m.read("k", 15*time.Second)
			m.count("/v1/state/k")
			for range 100 {
				m.read("k", 2*nearby)
				sleep(m.t.Context(), time.Second)
			}
			if n := m.count("/v1/state/k"); n != 100 {
				m.t.Errorf("100 reads took %d requests", n)
			}
			m.set(following, "n3")
			if node := m.use(15 * time.Second); node != "n3" {
				m.t.Errorf("%s is used although n3 has recovered", node)
			}
		}, "n1")
	}
}

func TestStartingNodeAnswersWithoutRetries(t *testing.T) {
	imitate(t, func(m *imitation) {
		m.hidden, m.c.core.cfg.RetryFor = true, -1
		m.set(behind, "n1")
		m.read("k", 10*nearby)
	}, "n1")
}

func TestStreamLeavesANodeThatStopsFollowing(t *testing.T) {
	for _, state := range []nodeState{behind, frozen, dead} {
		imitate(t, func(m *imitation) {
			currentAfter := m.follow(m.c.Linearizable())
			currentAfter(time.Minute)
			m.set(state, "n1")
			currentAfter(8 * time.Second)
		}, "n1")
	}
}

func TestStreamFromNowSkipsOldEvents(t *testing.T) {
	for _, state := range []nodeState{behind, wiped} {
		imitate(t, func(m *imitation) {
			m.use(5 * time.Second)
			m.set(state, "n1")
			sleep(m.t.Context(), 5*time.Second)
			m.follow(m.c)(5 * time.Second)
		}, "n1")
	}
}

func TestStreamBacksOffWhileAllNodesAreStale(t *testing.T) {
	for _, others := range []nodeState{behind, frozen, dead} {
		for _, pinned := range []bool{false, true} {
			imitate(t, func(m *imitation) {
				c, recovers := m.c, "n3"
				if pinned {
					c, recovers = c.At("http://n1"), "n1"
				}
				currentAfter := m.follow(c)
				currentAfter(5 * time.Second)
				m.set(behind, "n1")
				m.set(others, "n2", "n3")
				sleep(m.t.Context(), 30*time.Second)
				m.count(streamPath)
				sleep(m.t.Context(), 100*time.Second)
				if n := m.count(streamPath); n < 20 || n > 45 {
					m.t.Errorf("the stream was opened %d times in 100 seconds", n)
				}
				m.set(following, recovers)
				currentAfter(15 * time.Second)
			}, "n1")
		}
	}
}

func TestStreamOutlastsAMissingToken(t *testing.T) {
	imitate(t, func(m *imitation) {
		currentAfter := m.follow(m.c)
		currentAfter(5 * time.Second)
		m.locked(func() { m.token = "" })
		m.set(dead, "n1")
		sleep(m.t.Context(), 2*time.Minute)
		m.locked(func() { m.token = "token" })
		currentAfter(5 * time.Second)
	}, "n1")
}

func TestSessionOutlastsAWipedNode(t *testing.T) {
	imitate(t, func(m *imitation) {
		m.read("k", time.Second)
		m.set(wiped, "n1")
		m.read("k", time.Second)
		if offset := m.c.Offset(); offset != 100 {
			m.t.Errorf("the offset is %d, want 100", offset)
		}
	}, "n1")
}
