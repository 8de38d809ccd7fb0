package client

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
)

// An ending is how an attempt ends: with an error, or else with a response.
type ending struct {
	err        error
	status     int
	node, body string
}

// A heldGroup is a test client that has combined two puts, of the document c/stale and of the key "stays",
// into one request. It is also its own HTTP transport, so that the test decides how each attempt of that
// request ends.
type heldGroup struct {
	*Client
	attempts chan heldRequest
	endings  chan ending
	leave    func() error // cancels the put of the document, and returns its error
	stays    chan error
}

func holdGroup(t *testing.T) *heldGroup {
	g := &heldGroup{attempts: make(chan heldRequest), endings: make(chan ending), stays: make(chan error, 1)}
	var err error
	g.Client, err = Open(Config{Endpoints: []string{"http://node"}, HTTP: &http.Client{Transport: g}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(g.Close)
	for range maxWrites {
		go func() { _, _ = g.Put(t.Context(), "ahead", 1) }()
	}
	synctest.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	left := make(chan error, 1)
	go func() { left <- errorOf(g.Documents("c").Put(ctx, "stale", 1)) }()
	go func() { g.stays <- errorOf(g.Put(t.Context(), "stays", 1)) }()
	g.leave = func() error {
		cancel()
		return <-left
	}
	return g
}

func errorOf[T any](_ T, err error) error { return err }

func (g *heldGroup) RoundTrip(r *http.Request) (*http.Response, error) {
	var body []byte
	if r.Body != nil {
		body, _ = io.ReadAll(r.Body)
	}
	e := succeeded(1)
	if r.URL.Path == "/v1/state/ahead" {
		<-r.Context().Done()
	} else if strings.Contains(string(body), "stays") {
		g.attempts <- heldRequest{Request: r, body: string(body)}
		e = <-g.endings
	}
	if e.err != nil {
		return nil, e.err
	}
	header := http.Header{"Kiss-Node": {e.node}}
	return &http.Response{StatusCode: e.status, Header: header, Body: io.NopCloser(strings.NewReader(e.body))}, nil
}

// end finishes the attempt in flight with e, and waits until the client is blocked again.
func (g *heldGroup) end(e ending) {
	g.endings <- e
	synctest.Wait()
}

func succeeded(calls int) ending {
	return ending{status: 200, node: "n1", body: `{"results":[{}` + strings.Repeat(",{}", calls-1) + `]}`}
}

func rateLimited() ending { return ending{status: 429, node: "n1", body: `{"error":"rate_limited"}`} }

func (r heldRequest) key() string { return map[string][]string(r.Header)["idempotency-key"][0] }

func TestGroupWithoutEffectDropsReturnedCalls(t *testing.T) {
	for name, refusal := range map[string]ending{
		"rate":      rateLimited(),
		"no leader": {status: 503, node: "n1", body: `{"error":"no_leader"}`},
		"down":      {err: &net.OpError{Op: "dial", Err: errors.New("connection refused")}},
	} {
		for _, inFlight := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				g := holdGroup(t)
				first := <-g.attempts
				g.end(refusal)
				// The first retry is sent at once. Wait for it, because only later retries have a delay during
				// which the put can be canceled.
				<-g.attempts
				var err error
				if inFlight {
					err = g.leave()
					g.end(refusal)
				} else {
					g.end(refusal)
					err = g.leave()
				}
				if !errors.Is(err, context.Canceled) || errors.Is(err, ErrUnknownOutcome) != inFlight {
					t.Errorf("%s, in flight %v: the call returns %v", name, inFlight, err)
				}
				_, err = g.Documents("c").Put(t.Context(), "stale", 2)
				if last := <-g.attempts; strings.Contains(last.body, "stale") || last.key() == first.key() {
					t.Errorf("%s: the group is repeated with its key, or as %s", name, last.body)
				}
				g.end(succeeded(1))
				if err := errors.Join(err, <-g.stays); err != nil {
					t.Errorf("%s: %v", name, err)
				}
			})
		}
	}
}

func TestLaterWritesWaitForAGroupInDoubt(t *testing.T) {
	for name, doubt := range map[string]ending{
		"lost":    {err: io.ErrUnexpectedEOF},
		"timeout": {status: 504, node: "n1", body: `{"error":"timeout"}`},
		"proxy":   {status: 503},
	} {
		synctest.Test(t, func(t *testing.T) {
			g, ctx := holdGroup(t), t.Context()
			first := <-g.attempts
			g.end(doubt)
			<-g.attempts
			g.end(rateLimited())
			if err := g.leave(); !errors.Is(err, ErrUnknownOutcome) {
				t.Errorf("%s: the call returns %v", name, err)
			}

			const writes = 5
			later := make(chan error, writes)
			tx := map[string]any{"operations": []txState{{Op: "doc.delete", Collection: "c", ID: "stale"}}}
			go func() { later <- errorOf(g.Documents("c").Put(ctx, "stale", 2)) }()
			go func() { later <- errorOf(g.Session(0).Delete(ctx, "doc:c:stale")) }()
			go func() { later <- errorOf(g.Touch(ctx, "doc:c:stale", maxBackoff)) }()
			go func() { later <- g.Call(ctx, http.MethodPost, "/v1/doc/c/update", nil, nil) }()
			go func() { later <- g.Call(ctx, http.MethodPost, "/v1/tx", tx, nil) }()
			if last := <-g.attempts; last.body != first.body || last.key() != first.key() {
				t.Errorf("%s: the group is repeated with another key, or as %s", name, last.body)
			}
			if _, err := g.Documents("c").Put(ctx, "other", 1); err != nil {
				t.Errorf("%s: a write to another key returns %v", name, err)
			}
			brief, cancel := context.WithTimeout(ctx, maxBackoff)
			defer cancel()
			if _, err := g.Documents("c").Put(brief, "stale", 3); err == nil || errors.Is(err, ErrUnknownOutcome) {
				t.Errorf("%s: a write that ends while it waits returns %v", name, err)
			}
			if len(later) > 0 {
				t.Errorf("%s: %d writes have overtaken the group", name, len(later))
			}
			g.end(succeeded(2))
			for range writes {
				if err := <-later; err != nil {
					t.Errorf("%s: %v", name, err)
				}
			}
		})
	}
}
