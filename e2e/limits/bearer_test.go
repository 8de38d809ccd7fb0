package limits

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/requests/grammar"
)

var (
	bearerTime = flag.Duration("bearer", 0, "how long TestOneBearer sends generated requests; 0 = skip it")
	bearerSeed = flag.Uint64("bearer-seed", 1, "the first seed of TestOneBearer")
	bearerFill = flag.Bool("bearer-fill", false, "TestOneBearer begins with nodes that data has filled")
)

const (
	smallMemory = 256 << 20
	// seedTime is how long requests are generated from each seed.
	seedTime = 10 * time.Second
	// bearerPatience is how long the client of TestOneBearer waits for a response. After that, it sends its
	// next request while the earlier request is still running.
	bearerPatience = 300 * time.Millisecond
	// retryPause is the delay before a rate-limited request is retried. It is much shorter than the
	// Retry-After header asks for.
	retryPause = 50 * time.Millisecond
)

// TestOneBearer checks that the holder of one token cannot disrupt other users. It sends generated requests
// to all nodes of a small cluster, using a token with an access rule and a rate limit. Meanwhile a second
// user's puts must succeed, unless stored data has filled a node, and all these puts must appear in that
// user's stream.
func TestOneBearer(t *testing.T) {
	if *bearerTime == 0 {
		t.Skip("needs -bearer DURATION")
	}
	rules, err := grammar.Load()
	if err != nil {
		t.Fatal(err)
	}
	c := harness.NewProcesses(t, 3, "--sqlite-enabled")
	for _, p := range c.Nodes() {
		p.Key = grammar.APIKey
		p.AddEnv("RUSTKISS_API_KEY="+p.Key, fmt.Sprint("GOMEMLIMIT=", smallMemory))
	}
	c.Start()
	// The test's cleanup compares the event streams of all running nodes, but this test makes the streams too
	// long for that. Kill the nodes first to skip the comparison.
	defer c.KillAll()
	admin := c.Nodes()[0].Client
	user := startSecondUser(t, c.Followers()[0])
	defer user.finish()
	if *bearerFill {
		fillNodes(t, admin)
	}
	b := newBearer(t)
	for seed, start := *bearerSeed, time.Now(); time.Since(start) < *bearerTime && !t.Failed(); seed++ {
		// If the nodes are full, delete data before sending the requests of this seed. Do not delete anything
		// before the first seed, because -bearer-fill has filled the nodes for it on purpose.
		if seed > *bearerSeed && user.refused.Load() {
			t.Logf("making room before seed %d", seed)
			makeRoom(t, admin)
			user.refused.Store(false)
		}
		dropTables(t, admin)
		b.runSeed(c.Nodes(), rules.Generator(seed))
		if len(c.Up()) < len(c.Nodes()) {
			t.Errorf("a node has stopped in seed %d", seed)
		}
	}
	t.Logf("the bearer's responses by status (0 = none in time): %v", b.statuses)
	if !t.Failed() {
		compareChecksums(t, c)
	}
}

// bearer is a client that sends generated requests with the token of the user "ann".
type bearer struct {
	t        *testing.T
	token    string
	scenes   atomic.Int64
	requests sync.WaitGroup

	mu       sync.Mutex // guards statuses and the generator
	statuses map[int]int
}

func newBearer(t *testing.T) *bearer {
	token, err := grammar.Token("ann", access.Rate{Requests: 100, Bytes: 2 << 20})
	if err != nil {
		t.Fatal(err)
	}
	return &bearer{t: t, token: token, statuses: map[int]int{}}
}

// runSeed creates the collections and tables that g needs, and sends the request sequences that g generates
// to all nodes concurrently.
func (b *bearer) runSeed(nodes []*harness.Process, g *grammar.Generator) {
	ctx, cancel := context.WithTimeout(b.t.Context(), seedTime)
	defer cancel()
	b.runSteps(ctx, nodes[0], grammar.APIKey, g.Setup())
	var senders sync.WaitGroup
	for _, p := range nodes {
		senders.Go(func() {
			for ctx.Err() == nil {
				b.mu.Lock()
				steps := g.Scene()
				b.mu.Unlock()
				b.runSteps(ctx, p, b.token, steps)
			}
		})
	}
	senders.Wait()
	b.requests.Wait()
}

// runSteps sends the request of each step to p. It then rolls back any SQL transaction that the steps have
// left open.
func (b *bearer) runSteps(ctx context.Context, p *harness.Process, token string, steps []grammar.Step) {
	session := grammar.Session{Serial: int(b.scenes.Add(1)) * 10_000}
	if slices.ContainsFunc(steps, func(s grammar.Step) bool { return strings.Contains(string(s), "/sql/begin") }) {
		steps = append(steps, `ann POST /v1/sql/rollback {"transaction":"$transaction"}`)
	}
	for _, step := range steps {
		for i := 0; i < step.Times() && ctx.Err() == nil; i++ {
			r := session.Request(step)
			answered := make(chan []byte, 1)
			b.requests.Go(func() { answered <- b.insist(ctx, p, token, r) })
			select {
			case body := <-answered:
				session.Observe(nil, body)
			case <-time.After(bearerPatience):
			}
		}
	}
}

// insist retries a request until the rate limit admits it, and returns the body of the response.
func (b *bearer) insist(ctx context.Context, p *harness.Process, token string, r *grammar.Request) []byte {
	for {
		status, body := b.send(ctx, p, token, r)
		b.mu.Lock()
		b.statuses[status]++
		b.mu.Unlock()
		if status == http.StatusInternalServerError {
			b.t.Errorf("%s %.200s %.1000s: %s", r.Method, r.Path, r.Body, body)
		}
		if status != http.StatusTooManyRequests {
			return body
		}
		time.Sleep(retryPause)
	}
}

// send sends a request once. A stream stays open until ctx ends.
func (b *bearer) send(ctx context.Context, p *harness.Process, token string, r *grammar.Request) (status int, body []byte) {
	req, err := r.HTTP(ctx, p.URL, token)
	if err != nil {
		return http.StatusBadRequest, nil
	}
	res, err := p.HTTP.Do(req)
	if err != nil {
		return 0, nil
	}
	if strings.HasPrefix(res.Header.Get("Content-Type"), "text/event-stream") {
		b.requests.Go(func() { io.Copy(io.Discard, res.Body) })
		return res.StatusCode, nil
	}
	defer res.Body.Close()
	body, _ = io.ReadAll(res.Body)
	return res.StatusCode, body
}

// fillNodes stores documents until the cluster refuses to store more.
func fillNodes(t *testing.T, admin *harness.Client) {
	doc := map[string]string{"text": strings.Repeat("x", 200_000)}
	for i := range 2 * smallMemory / len(doc["text"]) {
		_, err := admin.Do(t.Context(), http.MethodPut, fmt.Sprint("/v1/doc/filling/", i), doc, nil)
		if checkInsufficientStorage(err, "") == nil {
			t.Logf("after %d documents: %v", i, err)
			return
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	t.Fatal("no write was refused")
}

// makeRoom deletes the documents, the vectors and the bearer's keys, and waits until writes succeed.
func makeRoom(t *testing.T, admin *harness.Client) {
	for _, model := range []string{"/v1/doc", "/v1/vector"} {
		var list struct{ Collections []struct{ Collection string } }
		harness.MustDo(t, admin, http.MethodGet, model, nil, &list)
		for _, c := range list.Collections {
			harness.MustDo(t, admin, http.MethodDelete, model+"/"+c.Collection, nil, nil)
		}
	}
	for after := ""; ; {
		var items []harness.Item
		harness.MustDo(t, admin, http.MethodGet, "/v1/state?limit=100&after="+url.QueryEscape(after), nil, &items)
		if len(items) == 0 {
			break
		}
		for _, item := range items {
			if after = item.Key; after != secondKey {
				deletion := map[string]any{"operations": []any{map[string]string{"op": "state.delete", "key": after}}}
				harness.MustDo(t, admin, http.MethodPost, "/v1/tx", deletion, nil)
			}
		}
	}
	clienttest.WaitFor(t, "room for a write", func() error {
		_, _, err := admin.Set(t.Context(), "room", "")
		return err
	})
}

// dropTables drops as many tables and views as it can, so that the next seed starts with a fresh schema.
func dropTables(t *testing.T, admin *harness.Client) {
	const drops = `SELECT printf('PRAGMA foreign_keys=OFF; DROP %s "%w"', type, name) AS sql FROM sqlite_schema
		WHERE type IN ('table', 'view') ORDER BY rootpage`
	var schema struct{ Rows []map[string]any }
	harness.MustDo(t, admin, http.MethodPost, "/v1/sql/query", map[string]any{"sql": drops}, &schema)
	for _, drop := range schema.Rows {
		drop["script"] = true
		admin.Do(t.Context(), http.MethodPost, "/v1/sql/exec", drop, nil)
	}
}

func compareChecksums(t *testing.T, c *harness.Processes) {
	var want harness.Checksum
	harness.MustDo(t, c.Nodes()[0].Client, http.MethodPost, "/v1/cluster/checksum", nil, &want)
	for _, p := range c.Nodes() {
		clienttest.WaitFor(t, "the checksum of "+p.ID, func() error { return harness.CheckChecksum(t.Context(), p.Client, want) })
	}
}
