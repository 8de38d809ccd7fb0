package clients_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/internal/ports"
)

// A fakeNode is an HTTP server with scripted responses.
type fakeNode struct {
	*httptest.Server
	mu       sync.Mutex
	keysSeen []string // Idempotency-Key of every request to /v1/state
}

// newFakeNode starts a server that presents itself as node id, or as no node if id is
// empty. It is ready unless healthy returns false. handle serves each request to
// /v1/state, numbered from 0.
func newFakeNode(t *testing.T, id string, healthy func(*http.Request) bool, handle func(n int, w http.ResponseWriter, r *http.Request)) *fakeNode {
	s := &fakeNode{}
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // otherwise the server does not notice a client that disconnects
		if id != "" {
			w.Header().Set("Kiss-Node", id)
		}
		if !strings.HasPrefix(r.URL.Path, "/v1/state") {
			if healthy != nil && !healthy(r) {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
			fmt.Fprintf(w, `{"cluster":"c","node":%q,"leader":null,"members":[]}`, id)
			return
		}
		s.mu.Lock()
		n := len(s.keysSeen)
		s.keysSeen = append(s.keysSeen, r.Header.Get("Idempotency-Key"))
		s.mu.Unlock()
		handle(n, w, r)
	}))
	t.Cleanup(s.Close)
	return s
}

func (s *fakeNode) requests() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.keysSeen)
}

func ok(_ int, w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"key":"k","revision":1}`) }

// refuse writes an error response.
func refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, `{"error":%q,"message":"no","leader":"http://n2"}`, code)
}

func open(t *testing.T, cfg client.Config, urls ...string) *client.Client {
	cfg.Endpoints = urls
	c, err := client.Open(cfg)
	must(t, err)
	t.Cleanup(c.Close)
	return c
}

func TestEndpoints(t *testing.T) {
	t.Parallel()
	hang := func(r *http.Request) bool { <-r.Context().Done(); return false }
	silent := func(_ int, _ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
	page := func(_ int, w http.ResponseWriter, _ *http.Request) { http.Error(w, "<html>", http.StatusNotFound) }
	reset := func(_ int, _ http.ResponseWriter, _ *http.Request) { panic(http.ErrAbortHandler) }
	for name, bad := range map[string]func(*testing.T) string{
		"dead":   func(t *testing.T) string { return "http://" + ports.Addresses(t, 1)[0] },
		"silent": func(t *testing.T) string { return newFakeNode(t, "n2", hang, silent).URL },
		"resets": func(t *testing.T) string { return newFakeNode(t, "n2", nil, reset).URL },
		"wrong":  func(t *testing.T) string { return newFakeNode(t, "", nil, page).URL },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			good := newFakeNode(t, "n1", nil, ok)
			c := open(t, client.Config{}, bad(t), good.URL, bad(t))
			for range 6 {
				if _, err := c.Get(testContext(t), "k"); err != nil {
					t.Errorf("read: %v", err)
				}
				if _, err := c.Put(testContext(t), "k", 1); err != nil {
					t.Errorf("write: %v", err)
				}
			}
			if n := len(good.requests()); n != 12 {
				t.Errorf("the node that works had %d requests, want 12", n)
			}
		})
	}
}

// TestSlowNodeIsAwaited checks that the client waits for a slow response as long as the
// node passes its probes.
func TestSlowNodeIsAwaited(t *testing.T) {
	t.Parallel()
	slowNode := func(id string) *fakeNode {
		// The node responds only after its third /readyz probe. The client sends the first probe when it
		// discovers the node, and the next two while it waits for the response. The third probe thus shows
		// that the client kept waiting after the second instead of failing over.
		var probes atomic.Int64
		probed := make(chan struct{})
		healthy := func(r *http.Request) bool {
			if r.URL.Path == "/readyz" && probes.Add(1) == 3 {
				close(probed)
			}
			return true
		}
		return newFakeNode(t, id, healthy, func(n int, w http.ResponseWriter, r *http.Request) {
			select {
			case <-probed:
				ok(n, w, r)
			case <-r.Context().Done():
			}
		})
	}
	one, two := slowNode("n1"), slowNode("n2")
	_, err := open(t, client.Config{}, one.URL, two.URL).Put(testContext(t), "k", 1)
	must(t, err)
	if n := len(one.requests()) + len(two.requests()); n != 1 {
		t.Errorf("%d requests for one write", n)
	}
}

func TestMisconfiguredEndpointsFailFast(t *testing.T) {
	t.Parallel()
	notNode := newFakeNode(t, "", nil, func(_ int, w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "{}") })
	secure := httptest.NewUnstartedServer(http.NotFoundHandler())
	secure.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	secure.StartTLS()
	t.Cleanup(secure.Close)
	for _, url := range []string{notNode.URL, secure.URL, strings.Replace(notNode.URL, "http", "https", 1)} {
		start := time.Now()
		if _, err := open(t, client.Config{}, url).Put(testContext(t), "k", 1); err == nil || time.Since(start) > 20*time.Second {
			t.Errorf("%s: %v after %v", url, err, time.Since(start))
		}
	}
	if _, err := open(t, client.Config{}, secure.URL).Put(testContext(t), "k", 1); err == nil || !strings.Contains(err.Error(), "Config.TLS") {
		t.Errorf("a certificate of a stranger: %v", err)
	}
	for _, urls := range [][]string{nil, {""}, {"127.0.0.1:9917"}, {"ftp://host"}, {"http://host?x=1"}} {
		if _, err := client.Open(client.Config{Endpoints: urls}); err == nil {
			t.Errorf("endpoints %q were taken", urls)
		}
	}
}

// TestWaitForNodes checks that, with WaitForNodes, a call succeeds even if the node refuses the first five
// connections.
func TestWaitForNodes(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, "n1", nil, ok)
	var dials atomic.Int64
	late := &http.Transport{DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		// Fail more dials than a call without WaitForNodes would attempt.
		if dials.Add(1) <= 5 {
			return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}}
	defer late.CloseIdleConnections()
	c := open(t, client.Config{WaitForNodes: true, HTTP: &http.Client{Transport: late}}, node.URL)
	_, err := c.At(node.URL).Put(testContext(t), "k", 1)
	must(t, err)
}

// TestRetriedErrors checks which errors a call retries, and that the retries use the same idempotency key.
func TestRetriedErrors(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		status  int
		code    string // empty if the response does not come from a node
		minWait time.Duration
	}{
		{http.StatusServiceUnavailable, "overloaded", time.Second},
		{http.StatusServiceUnavailable, "no_leader", time.Second},
		{http.StatusTooManyRequests, "", time.Second},
		{http.StatusBadGateway, "", 0},
		{http.StatusGatewayTimeout, "timeout", 0},
		{http.StatusInsufficientStorage, "insufficient_storage", 0},
	} {
		t.Run(fmt.Sprint(test.status, test.code), func(t *testing.T) {
			t.Parallel()
			s := newFakeNode(t, "n1", nil, func(n int, w http.ResponseWriter, r *http.Request) {
				switch {
				case n == 2:
					ok(n, w, r)
				case test.code == "":
					w.Header().Del("Kiss-Node")
					w.Header().Set("Retry-After", "1")
					w.WriteHeader(test.status)
				default:
					if test.status == http.StatusServiceUnavailable {
						w.Header().Set("Retry-After", "1")
					}
					refuse(w, test.status, test.code)
				}
			})
			start := time.Now()
			_, err := open(t, client.Config{}, s.URL).Put(testContext(t), "k", 1)
			must(t, err)
			if took := time.Since(start); took < test.minWait {
				t.Errorf("Retry-After was not waited for: %v", took)
			}
			keys := s.requests()
			if len(keys) != 3 || len(keys[0]) != 36 || keys[0][14] != '7' || keys[1] != keys[0] || keys[2] != keys[0] {
				t.Errorf("keys: %q", keys)
			}
		})
	}
}

// TestFinalErrors checks that errors such as invalid_argument and not_found are returned to the caller
// without a retry.
func TestFinalErrors(t *testing.T) {
	t.Parallel()
	for status, code := range map[int]client.Code{
		http.StatusBadRequest: client.ErrInvalidArgument, http.StatusUnauthorized: client.ErrUnauthorized, http.StatusNotFound: client.ErrNotFound,
		http.StatusConflict: client.ErrRevisionMismatch, http.StatusUnprocessableEntity: client.ErrIdempotencyMismatch,
	} {
		s := newFakeNode(t, "n1", nil, func(_ int, w http.ResponseWriter, _ *http.Request) { refuse(w, status, string(code)) })
		_, err := open(t, client.Config{}, s.URL).Put(testContext(t), "k", 1)
		var refused *client.Error
		if !errors.Is(err, code) || !errors.As(err, &refused) || refused.Status != status || refused.Message != "no" || refused.Leader != "http://n2" || len(s.requests()) != 1 {
			t.Errorf("%d %s: %v after %d requests", status, code, err, len(s.requests()))
		}
	}
}

// TestUnknownOutcome checks that a write without a response is distinguished from one
// that did not take effect.
func TestUnknownOutcome(t *testing.T) {
	t.Parallel()
	silent := newFakeNode(t, "n1", nil, func(_ int, _ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel()
	_, err := open(t, client.Config{}, silent.URL).Put(ctx, "k", 1)
	if !errors.Is(err, client.ErrUnknownOutcome) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("sent, not answered: %v", err)
	}
	dead := "http://" + ports.Addresses(t, 1)[0]
	_, err = open(t, client.Config{RetryFor: time.Second, WaitForNodes: true}, dead).Put(testContext(t), "k", 1)
	if err == nil || errors.Is(err, client.ErrUnknownOutcome) || !strings.Contains(err.Error(), "attempt") {
		t.Errorf("never sent: %v", err)
	}
	var killed *fakeNode
	killed = newFakeNode(t, "n1", nil, func(n int, w http.ResponseWriter, r *http.Request) {
		if n == 0 {
			ok(n, w, r)
			return
		}
		killed.Listener.Close()
		panic(http.ErrAbortHandler) // closes the connection
	})
	c := open(t, client.Config{RetryFor: 100 * time.Millisecond}, killed.URL)
	_, err = c.Put(testContext(t), "k", 1)
	must(t, err)
	if _, err = c.Put(testContext(t), "k", 2); !errors.Is(err, client.ErrUnknownOutcome) {
		t.Errorf("sent to a node that was killed: %v", err)
	}
	once := newFakeNode(t, "n1", nil, func(_ int, w http.ResponseWriter, _ *http.Request) { refuse(w, 503, "overloaded") })
	_, err = open(t, client.Config{RetryFor: -1}, once.URL).Put(testContext(t), "k", 1)
	if !errors.Is(err, client.ErrOverloaded) || errors.Is(err, client.ErrUnknownOutcome) || len(once.requests()) != 1 {
		t.Errorf("without retries: %v after %d requests", err, len(once.requests()))
	}
}

// TestClockBehind checks that a client with a slow clock adopts the nodes' time for its
// idempotency keys, instead of having every write refused as expired.
func TestClockBehind(t *testing.T) {
	t.Parallel()
	later := time.Now().Add(48 * time.Hour)
	s := newFakeNode(t, "n1", nil, func(n int, w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Date", later.UTC().Format(http.TimeFormat))
		var ms int64
		key := strings.ReplaceAll(r.Header.Get("Idempotency-Key"), "-", "")
		if _, err := fmt.Sscanf(key[:12], "%x", &ms); err != nil || later.Sub(time.UnixMilli(ms)) > time.Hour {
			refuse(w, http.StatusUnprocessableEntity, "idempotency_expired")
			return
		}
		ok(n, w, r)
	})
	c := open(t, client.Config{}, s.URL).At(s.URL)
	for range 2 {
		_, err := c.Put(testContext(t), "k", 1)
		must(t, err)
	}
	if n := len(s.requests()); n != 3 {
		t.Errorf("%d requests for two writes, want 3", n)
	}
	if _, err := c.WithKey("0188b6c0-0000-7000-8000-000000000000").Put(testContext(t), "k", 1); !errors.Is(err, client.ErrIdempotencyExpired) {
		t.Errorf("an old key of the caller: %v", err)
	}
}

// TestRedirectIsNotFollowed guards against net/http turning a redirected PUT into a GET,
// whose response would look like success.
func TestRedirectIsNotFollowed(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, "n1", nil, ok)
	moved := newFakeNode(t, "n2", nil, func(_ int, w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, node.URL+r.URL.Path, http.StatusMovedPermanently)
	})
	for _, custom := range []*http.Client{nil, {}} {
		if item, err := open(t, client.Config{HTTP: custom}, moved.URL).Put(testContext(t), "k", 1); err == nil || len(node.requests()) > 0 {
			t.Errorf("a write that was sent elsewhere: %+v, %v", item, err)
		}
	}
}

// TestReplacedCluster checks that a client does not wait for the offsets of a cluster
// that has been replaced, such as a restarted in-memory node.
func TestReplacedCluster(t *testing.T) {
	t.Parallel()
	s := newFakeNode(t, "n1", nil, func(n int, w http.ResponseWriter, r *http.Request) {
		cluster, at := "old", "1000"
		if n > 0 {
			cluster, at = "new", "3"
		}
		w.Header().Set("Kiss-Cluster", cluster)
		w.Header().Set("Kiss-Offset", at)
		if minWait := r.Header.Get("Kiss-Min-Offset"); n > 0 && minWait != "3" {
			refuse(w, http.StatusServiceUnavailable, "stale_read")
			return
		}
		ok(n, w, r)
	})
	c := open(t, client.Config{}, s.URL)
	for range 2 {
		_, err := c.Get(testContext(t), "k")
		must(t, err)
	}
	if n := len(s.requests()); n != 3 || c.Offset() != 3 {
		t.Errorf("%d requests for two reads, offset %d", n, c.Offset())
	}
}

func TestCloseLeaksNoGoroutines(t *testing.T) {
	s := newFakeNode(t, "n1", nil, ok)
	// The shared node starts goroutines when it becomes the leader, which it has done once it takes a write.
	first := open(t, client.Config{}, url)
	_, err := first.Put(testContext(t), "leak", 0)
	must(t, err)
	first.Close()
	before := runtime.NumGoroutine()
	for range 10 {
		c, err := client.Open(client.Config{Endpoints: []string{s.URL}})
		must(t, err)
		_, err = c.Get(testContext(t), "k")
		must(t, err)
		node := c.At(url)
		_, err = node.Put(testContext(t), "leak", 1)
		must(t, err)
		for _, err := range node.Stream(testContext(t), client.Events{}) {
			must(t, err)
			break
		}
		c.Close()
	}
	clienttest.WaitFor(t, "the goroutines to end", func() error {
		if n := runtime.NumGoroutine(); n > before+2 {
			return fmt.Errorf("%d goroutines, %d before", n, before)
		}
		return nil
	})
}
