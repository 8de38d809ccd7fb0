package client_test

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"strings"
	"sync"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/internal/ports"
	"github.com/kissvdb/kissvdb/node"
)

// fronts are what a client sees of a cluster. They know which node has answered, and can
// lose an answer.
type fronts struct {
	cluster *clienttest.Cluster
	all     []*front

	mu        sync.Mutex
	answered  *front // the last request, streams and questions about the cluster left out
	streaming *front // the last stream
	lose      bool   // the next answer to a write
	asked     bool   // the client was told who belongs to the cluster
	version   string // "old" or "updating": what the nodes pretend to be
	cut       bool   // the next stream that has an event of a transaction, after that event
	expire    func() // ends the last stream as if its token had expired
}

// front is a reverse proxy before a node. While the node is down, so is the front.
type front struct {
	*fronts
	member  *clienttest.Member
	address string
	server  *http.Server // nil = down
	alone   bool         // cut off from the other nodes
}

func newFronts(t *testing.T, n int) *fronts {
	f := &fronts{}
	for _, address := range ports.Addresses(t, n) {
		f.all = append(f.all, &front{fronts: f, address: address})
	}
	t.Cleanup(func() {
		for _, front := range f.all {
			front.close()
		}
	})
	return f
}

// configure makes the nodes tell clients the URLs of their fronts.
func (f *fronts) configure(cfg *node.Config) {
	cfg.URL = f.urls()[cfg.ID[1]-'1']
	cfg.SQL.Open = true
}

func (f *fronts) urls() []string {
	var urls []string
	for _, front := range f.all {
		urls = append(urls, "http://"+front.address)
	}
	return urls
}

// endpoints returns the URLs that a case means.
func (f *fronts) endpoints(t *testing.T, which any) []string {
	switch which {
	case "one":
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

// forget begins anew for a client that has asked nothing yet.
func (f *fronts) forget() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.asked = false
}

// open lets clients reach the node.
func (f *front) open(t *testing.T) {
	t.Helper()
	l, err := net.Listen("tcp", f.address)
	must(t, err)
	silent := log.New(io.Discard, "", 0)
	proxy := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", strings.TrimPrefix(f.member.URL, "http://")
		},
		FlushInterval:  -1,
		ModifyResponse: f.saw,
		ErrorHandler:   func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
		ErrorLog:       silent,
	}
	f.server = &http.Server{ErrorLog: silent, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if f.refuses(w, r) {
			return
		}
		proxy.ServeHTTP(w, r)
		if r.URL.Path == "/v1/cluster" {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.asked = true
		}
	})}
	go func(s *http.Server) { _ = s.Serve(l) }(f.server)
}

// refuses answers a request with keep_ttl as a cluster with a node of version 0.2 does.
func (f *front) refuses(w http.ResponseWriter, r *http.Request) bool {
	f.mu.Lock()
	version := f.version
	f.mu.Unlock()
	if version == "" {
		return false
	}
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	if !strings.Contains(r.URL.RawQuery+string(body), "keep_ttl") {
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

// relay passes the events of a stream on, with the faults of the case.
func (f *front) relay(from io.ReadCloser, to *io.PipeWriter) {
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

// close refuses and breaks all connections.
func (f *front) close() {
	if f.server != nil {
		f.server.Close()
		f.server = nil
	}
}

// saw notes who answers. An error breaks the connection instead.
func (f *front) saw(res *http.Response) error {
	path := res.Request.URL.Path
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case path == "/v1/stream":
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
		return errors.New("the answer is lost")
	}
	return nil
}

// fault does what a step of a case says.
func (f *fronts) fault(t *testing.T, fault, node string) {
	t.Helper()
	switch fault {
	case "lose":
		f.locked(func() { f.lose = true })
	case "cut":
		f.locked(func() { f.cut = true })
	case "old", "updating":
		f.locked(func() { f.version = fault })
	case "expire":
		var expire func()
		f.locked(func() { expire = f.expire })
		expire()
	case "restart":
		f.locked(func() { f.version, f.cut = "", false })
		f.restart(t)
	case "none":
		clienttest.WaitFor(t, "the client to ask for the members", func() error {
			f.mu.Lock()
			defer f.mu.Unlock()
			if !f.asked {
				return errors.New("it has not")
			}
			return nil
		})
	case "pause":
		f.find(t, node).member.Pause()
	case "isolate":
		front := f.find(t, node)
		f.cluster.Partition(front.member)
		front.alone = true
	case "stop":
		front := f.find(t, node)
		front.member.Stop()
		front.close()
	case "kill":
		front := f.find(t, node)
		front.member.Kill()
		front.close()
	default:
		t.Fatalf("no such fault: %q", fault)
	}
}

func (f *fronts) locked(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

func (f *fronts) restart(t *testing.T) {
	for _, front := range f.all {
		front.member.Resume()
		front.alone = false
		if !front.member.Running() {
			front.member.Restart()
			front.open(t)
		}
	}
	f.cluster.Leader()
	f.cluster.WaitReady()
	for _, m := range f.cluster.Members() {
		clienttest.WaitFor(t, m.ID+" to reach all", func() error {
			view, err := m.Node.Cluster(t.Context())
			for _, other := range view.Members {
				if !other.Reachable { // it would tell clients no URL
					err = errors.Join(err, fmt.Errorf("%s is out of reach", other.ID))
				}
			}
			return err
		})
	}
}

// find returns the node that a step of a case means.
func (f *fronts) find(t *testing.T, node string) *front {
	t.Helper()
	var leader *clienttest.Member
	if node == "leader" {
		leader = f.cluster.Leader()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, front := range f.all {
		if node == "answered" && front == f.answered || node == "streaming" && front == f.streaming ||
			node == "leader" && front.member == leader || node == "any" && front.member.Running() && !front.alone {
			return front
		}
	}
	t.Fatalf("no node is %q", node)
	return nil
}
