package clients_test

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/internal/ports"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
)

// gateways are the reverse proxies through which a client reaches a cluster. They record
// which node responded, and inject the faults of the cases.
type gateways struct {
	cluster *clienttest.Cluster
	all     []*gateway

	mu sync.Mutex
	// answered is the gateway that served the last request, not counting streams and discovery.
	answered *gateway
	// streaming is the gateway that served the last stream.
	streaming *gateway
	// lose, if set, makes the gateways drop the response to the next write.
	lose bool
	// discovered is set once the client has fetched the list of members.
	discovered bool
	// opened is when the current client was opened.
	opened time.Time
	// version makes the gateways refuse requests that use newer features. With "old" they respond like an
	// old node, and with "updating" like a new node whose cluster still has an old member. It is normally
	// empty.
	version string
	// outdated is the number of gateways, counted from the first, whose nodes seem to lack live queries.
	outdated int
	// cut makes the gateway break the next stream just after it has forwarded one event of a transaction.
	cut bool
	// more is the number of upcoming responses to a delete by filter that the gateway alters to claim that
	// further matching items remain.
	more int
	// expire ends the last stream as if its token had expired.
	expire    func()
	intercept interceptor
}

// An interceptor receives a request before the gateway does. It can respond itself, or pass the request on to
// the gateway.
type interceptor func(w http.ResponseWriter, r *http.Request, gateway http.Handler)

// A gateway is the reverse proxy of one node. It is down whenever its node is down.
type gateway struct {
	*gateways
	member   *clienttest.Member
	address  string
	server   *http.Server // nil while the gateway is down
	isolated bool         // whether the node is partitioned from the other nodes
}

func newGateways(t *testing.T, n int) *gateways {
	f := &gateways{}
	for _, address := range ports.Addresses(t, n) {
		f.all = append(f.all, &gateway{gateways: f, address: address})
	}
	t.Cleanup(func() {
		for _, gateway := range f.all {
			gateway.close()
		}
	})
	return f
}

// configure makes the nodes advertise the URLs of their gateways.
func (f *gateways) configure(cfg *node.Config) {
	cfg.URL = f.urls()[cfg.ID[1]-'1']
	cfg.SQL.Open = true
}

func (f *gateways) urls() []string {
	var urls []string
	for _, gateway := range f.all {
		urls = append(urls, "http://"+gateway.address)
	}
	return urls
}

// endpoints returns the URLs with which a client is opened. The second parameter is the value of "endpoints"
// in cases.json, such as "one" or "closed". By default, the result has the URLs of all gateways.
func (f *gateways) endpoints(t *testing.T, which any) []string {
	switch which {
	case "one":
		clienttest.WaitFor(t, "the first node to know all members", func() error {
			view, err := f.all[0].member.Node.Members.Cluster(t.Context())
			for i := 0; err == nil && i < len(view.Members); i++ {
				if m := view.Members[i]; !m.Reachable {
					err = fmt.Errorf("%s is not reachable", m.ID)
				}
			}
			return err
		})
		return f.urls()[:1]
	case "closed":
		addresses := ports.Addresses(t, 2)
		return []string{"http://" + addresses[0], "http://" + addresses[1]}
	case "peer":
		return []string{"http://" + f.all[0].member.Config.PeerAddress}
	case "stalled":
		l, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		t.Cleanup(func() { l.Close() })
		return []string{"http://" + l.Addr().String()}
	}
	return f.urls()
}

// reset prepares for a new client.
func (f *gateways) reset() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.discovered, f.opened = false, time.Now()
}

// open starts serving.
func (f *gateway) open(t *testing.T) {
	t.Helper()
	l, err := net.Listen("tcp", f.address)
	must(t, err)
	silent := log.New(io.Discard, "", 0)
	proxy := testenv.WithWholeBody(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", strings.TrimPrefix(f.member.URL, "http://")
			f.locked(func() {
				if r.In.URL.Path == "/v1/sql/live" && slices.Index(f.all, f) < f.outdated {
					r.Out.URL.Path = "/v1/sql/unknown"
				}
			})
		},
		FlushInterval:  -1,
		ModifyResponse: f.observe,
		ErrorHandler:   func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
		ErrorLog:       silent,
	})
	f.server = &http.Server{ErrorLog: silent, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if f.refuseAsOld(w, r) {
			return
		}
		var intercept interceptor
		if f.locked(func() { intercept = f.intercept }); intercept != nil {
			intercept(w, r, proxy)
			return
		}
		arrived := time.Now()
		proxy.ServeHTTP(w, r)
		if r.URL.Path == "/v1/cluster" {
			f.mu.Lock()
			defer f.mu.Unlock()
			// Ignore requests that the previous client has sent.
			f.discovered = f.discovered || arrived.After(f.opened)
		}
	})}
	go func(s *http.Server) { _ = s.Serve(l) }(f.server)
}

// refuseAsOld imitates a cluster that has a node of version 0.2. It refuses a request that uses keep_ttl,
// or that has include_vector at the top level of its body. It reports whether it has refused the request.
func (f *gateway) refuseAsOld(w http.ResponseWriter, r *http.Request) bool {
	f.mu.Lock()
	version := f.version
	f.mu.Unlock()
	if version == "" {
		return false
	}
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	var members map[string]json.RawMessage
	_ = json.Unmarshal(body, &members) // a body need not be an object
	if !strings.Contains(r.URL.RawQuery+string(body), "keep_ttl") && members["include_vector"] == nil {
		return false
	}
	w.Header().Set("Kiss-Node", f.member.ID)
	w.Header().Set("Kiss-Cluster", f.member.Node.ClusterID())
	if version == "old" {
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprint(w, `{"error":"invalid_argument","message":"unknown member","retryable":false}`)
	} else {
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprint(w, `{"error":"overloaded","message":"update n3 first","retryable":true}`)
	}
	return true
}

// relay forwards the events of a stream, injecting the faults of the case.
func (f *gateway) relay(from io.ReadCloser, to *io.PipeWriter) {
	defer from.Close()
	var frame string
	for lines := bufio.NewReader(from); ; {
		line, err := lines.ReadString('\n')
		if frame += line; err == nil && line != "\n" {
			continue
		}
		f.mu.Lock()
		hidden := f.version == "old" && strings.HasPrefix(frame, "event: progress")
		cut := f.cut && strings.Contains(frame, `"tx":[`)
		f.cut = f.cut && !cut
		f.mu.Unlock()
		if err == nil && !hidden {
			_, err = io.WriteString(to, frame)
		}
		if frame = ""; err != nil || cut {
			to.CloseWithError(io.ErrUnexpectedEOF)
			return
		}
	}
}

// close stops serving and breaks all connections.
func (f *gateway) close() {
	if f.server != nil {
		f.server.Close()
		f.server = nil
	}
}

// observe records which node responded. It returns an error to make the proxy break the connection.
func (f *gateway) observe(res *http.Response) error {
	path := res.Request.URL.Path
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case path == "/v1/stream", path == "/v1/sql/live":
		f.streaming = f
		if res.StatusCode == http.StatusOK {
			relayed, to := io.Pipe()
			go f.relay(res.Body, to)
			res.Body = relayed
			f.expire = func() {
				_, _ = io.WriteString(to, "event: expired\ndata: {}\n\n")
				to.Close()
			}
		}
		return nil
	case path == "/v1/cluster", !strings.HasPrefix(path, "/v1/"):
		return nil
	}
	f.answered = f
	if f.lose && res.Request.Header.Get("Idempotency-Key") != "" {
		f.lose = false
		return errors.New("the response is lost")
	}
	if f.more > 0 && strings.Contains(path, "/delete") {
		return f.reportMore(res)
	}
	return nil
}

// reportMore alters the response to a delete by filter that removed something, so that it claims that
// further matching items remain. A node responds that way when it stops after deleting 10,000 items. f.mu
// must be held.
func (f *gateway) reportMore(res *http.Response) error {
	body, err := io.ReadAll(res.Body)
	res.Body.Close()
	var result struct{ Deleted int }
	if json.Unmarshal(body, &result) == nil && result.Deleted > 0 {
		f.more--
		body = fmt.Appendf(nil, `{"deleted":%d,"more":true}`, result.Deleted)
	}
	res.Body = io.NopCloser(bytes.NewReader(body))
	res.Header.Set("Content-Length", strconv.Itoa(len(body)))
	return err
}

// fault injects the fault that a step names.
func (f *gateways) fault(t *testing.T, fault, node string) {
	t.Helper()
	switch fault {
	case "lose":
		f.locked(func() { f.lose = true })
	case "cut":
		f.locked(func() { f.cut = true })
	case "more":
		// The count is finite, so that a client that wrongly loops fails the test instead of hanging.
		f.locked(func() { f.more = 10 })
	case "old", "updating":
		f.locked(func() { f.version = fault })
	case "outdate":
		f.locked(func() { f.outdated++ })
	case "expire":
		var expire func()
		f.locked(func() { expire = f.expire })
		expire()
	case "restart":
		f.locked(func() { f.version, f.cut, f.more, f.outdated = "", false, 0, 0 })
		f.restart(t)
	case "none":
		clienttest.WaitFor(t, "the client to ask for the members", func() error {
			f.mu.Lock()
			defer f.mu.Unlock()
			if !f.discovered {
				return errors.New("it has not")
			}
			return nil
		})
	case "apply":
		for _, m := range f.cluster.Running() {
			must(t, errorOf(open(t, client.Config{APIKey: casesKey}, m.URL).At(m.URL).Linearizable().Query(t.Context(), "SELECT 1")))
		}
	case "pause":
		f.find(t, node).member.Pause()
	case "isolate":
		gateway := f.find(t, node)
		f.cluster.Partition(gateway.member)
		gateway.isolated = true
	case "stop":
		gateway := f.find(t, node)
		gateway.member.Stop()
		gateway.close()
	case "kill":
		gateway := f.find(t, node)
		gateway.member.Kill()
		gateway.close()
	default:
		t.Fatalf("no such fault: %q", fault)
	}
}

func (f *gateways) locked(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

func (f *gateways) restart(t *testing.T) {
	for _, gateway := range f.all {
		gateway.member.Resume()
		gateway.isolated = false
		if !gateway.member.Running() {
			gateway.member.Restart()
			gateway.open(t)
		}
	}
	f.cluster.Leader()
	f.cluster.WaitReady()
	for _, m := range f.cluster.Members() {
		clienttest.WaitFor(t, m.ID+" to reach all", func() error {
			view, err := m.Node.Members.Cluster(t.Context())
			for _, other := range view.Members {
				// Wait for the member, because clients are not told the URL of an unreachable member.
				if !other.Reachable {
					err = errors.Join(err, fmt.Errorf("%s is out of reach", other.ID))
				}
			}
			return err
		})
	}
}

// find returns the gateway of the node that a step in cases.json refers to. The parameter node is "leader",
// "answered", "streaming" or "any".
func (f *gateways) find(t *testing.T, node string) *gateway {
	t.Helper()
	var leader *clienttest.Member
	if node == "leader" {
		leader = f.cluster.Leader()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, gateway := range f.all {
		if node == "answered" && gateway == f.answered || node == "streaming" && gateway == f.streaming ||
			node == "leader" && gateway.member == leader || node == "any" && gateway.member.Running() && !gateway.isolated {
			return gateway
		}
	}
	t.Fatalf("no node is %q", node)
	return nil
}
