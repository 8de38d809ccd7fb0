package sqlite

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/sets"
	"github.com/kissvdb/kissvdb/internal/task"
)

var gateSeeds = flag.Uint64("gate-seeds", 1, "the number of seeds of TestGatesAgainstRules")

const (
	// visitor is the user who sends no credential.
	visitor = "visitor"
	// stepsPerKill is the number of writes from one kill to the next. The node is down during the middle third.
	stepsPerKill = 180
	batchGet     = "POST /v1/state/batch_get"
)

// gatedReads holds the method, the path and the body of each request that a gate opens.
var gatedReads = []string{
	`GET /v1/doc/help/article0`,
	`GET /v1/doc/help/note1`,
	batchGet + ` {"keys":["doc:help:article1","doc:help:article2","doc:help:note0","doc:help:note2","doc:help:none"]}`,
	`POST /v1/doc/help/find {"filter":{"step":{"$gt":0}},"sort":["-step"],"limit":4,"count":true}`,
	`POST /v1/doc/help/search {"text":"pump valve","match":"any","facets":["team"],"highlight":true}`,
	`POST /v1/doc/help/search {"text":"quincy"}`,
	`POST /v1/doc/help/ask {"text":"Which pump leaks?","limit":4}`,
}

// TestGatesAgainstRules reads through a gate while memberships, documents and the gate's text change, and nodes are killed.
// It then repeats the writes on a single node, and requires each response to be the one that a token with the rule at the
// offset of that response gets there.
func TestGatesAgainstRules(t *testing.T) {
	t.Parallel()
	for seed := range *gateSeeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			kills := int(1 + seed%4)
			steps := generateGateSteps(rand.New(rand.NewPCG(seed, 0)), kills*stepsPerKill)
			responses := runGateSteps(t, seed, steps)
			compareWithRules(t, steps, responses)
		})
	}
}

// startGated starts n nodes that have applied the first step, and have embedded the collection "help".
func startGated(t *testing.T, n int, first *gateStep) *harness.Processes {
	_, provider := harness.ServeProvider(t, 16)
	c := harness.NewProcesses(t, n, "--sqlite-enabled", "--embed-url", provider, "--gated-collections", "help",
		"--public-sql-set", "site", "--public-rate", `{"requests":100000}`, "--public-questions", "100000")
	for _, p := range c.Nodes() {
		p.Key = harness.APIKey
		p.AddEnv("RUSTKISS_API_KEY=" + harness.APIKey)
	}
	c.Start()
	leader := c.Leader().Client
	harness.ExecScript(t, leader, sets.CreateTable+"CREATE TABLE members (user, team, PRIMARY KEY (user, team))")
	first.write(t, c, "first")
	setting := object{"model": "m", "fields": []string{"body"}, "filter_fields": []string{"team"}}
	harness.MustDo(t, leader, http.MethodPut, "/v1/embed/help", setting, nil)
	for _, p := range c.Nodes() {
		clienttest.WaitFor(t, "the embedding on "+p.ID, func() error {
			var status struct{ Ready bool }
			if _, err := p.Do(t.Context(), http.MethodGet, "/v1/embed/help", nil, &status); err != nil || status.Ready {
				return err
			}
			return harness.ErrNotYet
		})
	}
	return c
}

// write applies s exactly once, and returns its offset.
func (s *gateStep) write(t *testing.T, c *harness.Processes, key string) (offset uint64) {
	t.Helper()
	clienttest.WaitFor(t, "the write "+key, func() (err error) {
		client := *c.Up()[0].Client
		client.Header = http.Header{"Idempotency-Key": {key}}
		offset, err = client.Do(harness.RequestContext(t), http.MethodPost, "/v1/tx", object{"operations": s.operations}, nil)
		return err
	})
	return offset
}

// gatedResponse is the outcome of one of gatedReads.
type gatedResponse struct {
	user, request string
	offset        uint64
	status        int
	body          string // empty unless the status is 200
	message       string // the reason of a refusal
}

// sendRead sends one of gatedReads. It fails if the node has not answered from its data, or the provider was too slow.
func sendRead(ctx context.Context, client harness.Client, token, request string) (r gatedResponse, err error) {
	var (
		parts = strings.SplitN(request, " ", 3)
		in    any
		out   json.RawMessage
	)
	if len(parts) == 3 {
		in = json.RawMessage(parts[2])
	}
	client.Key = token
	r.offset, err = client.Do(ctx, parts[0], parts[1], in, &out)
	r.request, r.status, r.body = request, http.StatusOK, string(out)
	if f, ok := errors.AsType[*harness.Failure](err); ok && f.Status != http.StatusServiceUnavailable && f.Status != http.StatusTooManyRequests {
		r.status, r.message, err = f.Status, f.Message, nil
	}
	if strings.Contains(r.body, `"semantic":false`) {
		err = errors.New("the question has no vector")
	}
	return r, err
}

// signGateToken returns the token of user with the given claims. A visitor has none.
func signGateToken(t *testing.T, user string, claims access.Claims) string {
	if user == visitor {
		return ""
	}
	claims.Subject, claims.ExpiresAt = user, jwt.NewNumericDate(time.Now().Add(time.Hour))
	token, err := access.Sign(harness.APIKey, claims)
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// runGateSteps applies steps to a cluster, beside readers and kills. It returns the responses by the step that they follow.
func runGateSteps(t *testing.T, seed uint64, steps []*gateStep) map[int][]gatedResponse {
	c := startGated(t, 3, steps[0])
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var (
		clients   []harness.Client
		readers   sync.WaitGroup
		responses = make([][]gatedResponse, len(gateUsers))
	)
	for _, p := range c.Nodes() {
		client := *p.Client
		// After a restart, the node must not answer from before the embedding.
		client.Header = http.Header{"Kiss-Min-Offset": {fmt.Sprint(p.Offset(t))}}
		clients = append(clients, client)
	}
	for i, user := range gateUsers {
		token, rng := signGateToken(t, user, access.Claims{SQL: access.SQLClaim{Set: "app"}}), rand.New(rand.NewPCG(seed, uint64(i+2)))
		readers.Go(func() { responses[i] = readUntilDone(ctx, clients, rng, user, token) })
	}
	rng, offsets := rand.New(rand.NewPCG(seed, 1)), []uint64{0}
	var victim *harness.Process
	for i := 1; i < len(steps); i++ {
		switch i % stepsPerKill {
		case stepsPerKill / 3:
			victim = choose(rng, c.Leader(), choose(rng, c.Nodes()...))
			victim.Kill()
		case stepsPerKill * 2 / 3:
			victim.Start()
		case stepsPerKill * 5 / 6:
			c.WaitReady()
		}
		offsets = append(offsets, steps[i].write(t, c, fmt.Sprint("step", i)))
	}
	stop()
	readers.Wait()
	byStep := map[int][]gatedResponse{}
	for _, r := range slices.Concat(responses...) {
		if r.offset == 0 {
			t.Fatalf("a response has no offset: %+v", r)
		}
		next, _ := slices.BinarySearch(offsets, r.offset+1)
		byStep[next-1] = append(byStep[next-1], r)
	}
	return byStep
}

// readUntilDone sends random reads to random nodes until ctx ends.
func readUntilDone(ctx context.Context, nodes []harness.Client, rng *rand.Rand, user, token string) (all []gatedResponse) {
	for ctx.Err() == nil {
		r, err := sendRead(ctx, choose(rng, nodes...), token, choose(rng, gatedReads...))
		if err != nil {
			task.Sleep(ctx, time.Millisecond)
			continue
		}
		r.user = user
		all = append(all, r)
	}
	return all
}

// compareWithRules applies steps to a new node, and checks the responses that follow each of them.
func compareWithRules(t *testing.T, steps []*gateStep, responses map[int][]gatedResponse) {
	twin, statuses := startGated(t, 1, steps[0]), map[int]int{}
	for i, step := range steps {
		if i > 0 {
			step.write(t, twin, fmt.Sprint("step", i))
		}
		wanted := map[[2]string]gatedResponse{}
		for _, got := range responses[i] {
			key := [2]string{got.user, got.request}
			if _, known := wanted[key]; !known {
				wanted[key] = step.expect(t, twin.Nodes()[0].Client, got.user, got.request)
			}
			if want := wanted[key]; got.status != want.status || got.body != want.body {
				t.Fatalf("the gate differs from the rule %q of %s at offset %d, after step %d:\n%s\ngot  %d %s\nwant %d %s",
					step.rules[got.user], got.user, got.offset, i, got.request, got.status, got.body+got.message, want.status, want.body)
			}
			statuses[got.status]++
		}
	}
	t.Logf("responses by status: %v", statuses)
	if statuses[http.StatusOK] == 0 || statuses[http.StatusForbidden] == 0 {
		t.Errorf("the reads had only the statuses %v", slices.Sorted(maps.Keys(statuses)))
	}
}

// expect returns the response that user must get after s, which is the last step that twin has applied.
func (s *gateStep) expect(t *testing.T, twin *harness.Client, user, request string) (want gatedResponse) {
	var claims access.Claims
	switch rule := s.rules[user]; rule {
	case mistakenRule:
		return gatedResponse{status: http.StatusBadRequest}
	case noRule:
		claims.Read = []string{"doc/other"}
	default:
		claims.Rules = []access.Rule{{Resource: "doc/help", Allow: []string{"read"}, Where: []byte(rule)}}
	}
	token := signGateToken(t, "twin", claims)
	clienttest.WaitFor(t, request, func() (err error) {
		want, err = sendRead(harness.RequestContext(t), *twin, token, request)
		return err
	})
	if user == visitor && want.status == http.StatusForbidden && !strings.HasPrefix(request, batchGet) {
		want.status = http.StatusUnauthorized
	}
	return want
}
