package clients_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api"
)

type object = map[string]any

// A crowd is a set of concurrent calls, together with the replies that they would get if they were made
// separately.
type crowd struct{ calls, replies []any }

func (c *crowd) add(call string, args, reply object) {
	c.calls = append(c.calls, object{"call": call, "args": args})
	c.replies = append(c.replies, reply)
}

// crowdSize is the number of keys, and also of documents, that one set of concurrent calls reads or writes.
const crowdSize = 12

// items returns a set of concurrent calls that get or put crowdSize keys and as many documents. Their keys
// and ids are derived from name.
func items(verb, name string) *crowd {
	c := &crowd{}
	for i := range crowdSize {
		id := fmt.Sprintf(`ñ/"%d`, i)
		value := []any{nil, "<text>", 1.5, object{"owner": "ann", "list": []any{true}}}[i%4]
		key, doc := object{"key": name + id}, object{"collection": name, "id": id}
		keyResult := object{"key": name + id, "value": value, "revision": 1.0}
		docResult := object{"id": id, "doc": value, "revision": 1.0, "expires_at_ms": nil}
		keyReply, docReply := object{"result": keyResult}, object{"result": docResult}
		switch verb {
		case "put":
			key["value"], key["ttl_ms"], doc["doc"] = value, 3_600_000, value
			delete(keyResult, "value")
		case "delete":
			keyReply, docReply = object{"result": true}, object{"result": true}
		case "miss":
			keyReply, docReply = object{"error": "not_found"}, object{"error": "not_found"}
		}
		call := strings.Replace(verb, "miss", "get", 1)
		c.add(call, key, keyReply)
		c.add("doc."+call, doc, docReply)
	}
	return c
}

// A sharing is an interceptor that makes a client combine concurrent calls into one request. It holds back
// the requests that carry a single call until a request with several calls arrives.
type sharing struct {
	t *testing.T
	// first handles the first combined request. If it is nil, the request is forwarded.
	first  interceptor
	shared chan struct{}

	mu     sync.Mutex
	bodies map[string]string // the request bodies, by idempotency key
}

func isShared(r *http.Request) bool {
	return r.URL.Path == "/v1/tx" || r.URL.Path == "/v1/state/batch_get"
}

func (s *sharing) intercept(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
	if !isShared(r) {
		if strings.HasPrefix(r.URL.Path, "/v1/state/") || strings.HasPrefix(r.URL.Path, "/v1/doc/") {
			select {
			case <-s.shared:
			case <-r.Context().Done():
			}
		}
		gateway.ServeHTTP(w, r)
		return
	}
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	key := r.Header.Get("Idempotency-Key")
	s.mu.Lock()
	isFirst := len(s.bodies) == 0
	if before, ok := s.bodies[key]; ok && key != "" && before != string(body) {
		s.t.Errorf("%s is repeated as %s", before, body)
	}
	s.bodies[key] = string(body)
	s.mu.Unlock()
	if isFirst {
		defer close(s.shared)
	}
	if isFirst && s.first != nil {
		s.first(w, r, gateway)
	} else {
		gateway.ServeHTTP(w, r)
	}
}

// together makes the calls in c concurrently, and checks that the client combines some of them into one
// request.
func (s *suite) together(t *testing.T, c *crowd, first interceptor) {
	t.Helper()
	watcher := &sharing{t: t, first: first, shared: make(chan struct{}), bodies: map[string]string{}}
	s.nodes.locked(func() { s.nodes.intercept = watcher.intercept })
	defer s.nodes.locked(func() { s.nodes.intercept = nil })
	must(t, s.call(&step{Call: "together", Args: object{"calls": c.calls}, Want: c.replies}))
}

var combinedCases = map[string]func(*testing.T, *suite){
	"each call has its own result": func(t *testing.T, s *suite) {
		for _, verb := range []string{"miss", "put", "get", "delete", "miss"} {
			s.together(t, items(verb, "own"), nil)
		}
	},
	"bad calls fail alone": func(t *testing.T, s *suite) {
		invalid := object{"error": "invalid_argument", "operation": nil}
		puts, gets := items("put", "bad"), items("get", "bad")
		puts.add("put", object{"key": "docidx:a", "value": 1}, invalid)
		puts.add("put", object{"key": "bad", "value": 1, "if_revision": 7}, object{"error": "revision_mismatch"})
		puts.add("doc.delete", object{"collection": "a:b", "id": "1"}, invalid)
		gets.add("get", object{"key": strings.Repeat("k", 513)}, invalid)
		gets.add("doc.get", object{"collection": "bad", "id": strings.Repeat("i", 129)}, invalid)
		gets.add("doc.get", object{"collection": "a:b", "id": "1"}, invalid)
		s.together(t, puts, nil)
		s.together(t, gets, nil)
	},
	"rules and a rate apply to each call": func(t *testing.T, s *suite) {
		must(t, s.call(&step{Call: "doc.put", Args: object{"collection": "owned", "id": "b", "doc": object{"owner": "bob"}}}))
		rule := object{"resource": "doc/owned", "allow": []any{"read", "create"}, "where": object{"owner": "ann"}}
		token := object{"write": []any{"state/ruled*", "doc/ruled"}, "rules": []any{rule}, "rate": object{"requests": 20}}
		must(t, s.call(&step{Call: "token", Args: object{"token": token}}))
		puts, gets := items("put", "ruled"), items("get", "ruled")
		puts.add("doc.put", object{"collection": "owned", "id": "c", "doc": object{"owner": "bob"}}, object{"error": "forbidden"})
		gets.add("doc.get", object{"collection": "owned", "id": "b"}, object{"error": "not_found"})
		gets.add("get", object{"key": "other"}, object{"error": "forbidden"})
		s.together(t, puts, nil)
		s.together(t, gets, nil)
	},
	"a node without batch_get is asked for each key": func(t *testing.T, s *suite) {
		s.together(t, items("put", "old"), nil)
		s.together(t, items("get", "old"), func(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
			// Imitate a node of version 0.3, which lacks the batch_get route and treats "batch_get" in the
			// path as the name of a key.
			r.URL.Path = "/v1/state/key"
			gateway.ServeHTTP(w, r)
		})
	},
	"combining can be turned off": func(t *testing.T, s *suite) {
		must(t, s.call(&step{Call: "open", Args: object{"combine": false}}))
		s.nodes.locked(func() {
			s.nodes.intercept = func(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
				if isShared(r) {
					t.Errorf("%s is called", r.URL.Path)
				}
				gateway.ServeHTTP(w, r)
			}
		})
		defer s.nodes.locked(func() { s.nodes.intercept = nil })
		puts := items("put", "off")
		must(t, s.call(&step{Call: "together", Args: object{"calls": puts.calls}, Want: puts.replies}))
	},
}

// TestCombinedCalls checks for each client that calls that are combined into one request behave like
// separate calls. It uses a single node, because a client leaves a slow node for another node, and then has to report a
// refused write as an unknown outcome.
func TestCombinedCalls(t *testing.T) {
	t.Parallel()
	for _, d := range drivers {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			s := &suite{t: t, nodes: startGateways(t, 1, patientNode)}
			s.start(d)
			for name, run := range combinedCases {
				must(t, s.call(&step{Call: "open"}))
				if !t.Run(name, func(t *testing.T) { run(t, s) }) {
					return
				}
			}
		})
	}
}

// patientNode keeps requests from timing out on a busy machine.
func patientNode(cfg *api.Config) { cfg.RequestTimeout = time.Minute }

// TestCombinedWritesOverFailover checks that combined writes take effect once if the leader dies with the response.
func TestCombinedWritesOverFailover(t *testing.T) {
	t.Parallel()
	for _, d := range sampledDrivers() {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			s := &suite{t: t, nodes: startGateways(t, 3)}
			s.start(d)
			must(t, s.call(&step{Call: "open"}))
			leader := s.nodes.cluster.Leader()
			s.together(t, items("put", "once"), func(_ http.ResponseWriter, r *http.Request, gateway http.Handler) {
				gateway.ServeHTTP(httptest.NewRecorder(), r)
				leader.Kill()
				panic(http.ErrAbortHandler)
			})
			s.together(t, items("get", "once"), nil)
		})
	}
}
