package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/e2e/check"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node/embedding/embeddingtest"
)

const (
	// providerAddress is where the provider of embeddings listens in the simulated network.
	providerAddress = "127.0.0.1:9999"

	articles     = 12
	articlesPath = "/v1/doc/" + check.Articles + "/"
	embedPath    = "/v1/embed/" + check.Articles
	// A passage has room for one paragraph of an article, but not for two.
	passageBytes = 24
)

// startProvider serves a provider of embeddings for the rest of the simulation.
func (s *simulator) startProvider() (*embeddingtest.Provider, error) {
	listener, err := s.outside.Listen("tcp", providerAddress)
	if err != nil {
		return nil, err
	}
	provider := embeddingtest.New(check.PassageDimensions)
	provider.Fail(embeddingtest.Faults{Poison: check.Poison})
	go http.Serve(listener, provider)
	return provider, nil
}

// librarian is a client that changes articles, asks questions about them, and operates their embedding.
type librarian struct {
	*worker
	provider *embeddingtest.Provider
	isSet    bool // whether this client has stored a setting since it last dropped one
	// lastFailure is when a request of this client to change the setting has last failed.
	lastFailure time.Time
}

func (r *run) newLibrarian() *librarian {
	return &librarian{worker: r.cluster.newWorker(r.nextID(), r.Seed, r.Workload), provider: r.Provider}
}

// startLibrarians starts the clients of the embedded collection, if the run has a provider.
func (r *run) startLibrarians(ctx context.Context, working *sync.WaitGroup) {
	if r.Provider == nil {
		return
	}
	repeat := func(pause time.Duration, step func(context.Context) error) {
		working.Go(func() {
			for going := true; going; going = task.Sleep(ctx, pause) {
				once, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
				r.fail(unlessCausedByFault(step(once)))
				cancel()
			}
		})
	}
	repeat(400*time.Millisecond, r.newLibrarian().edit)
	repeat(300*time.Millisecond, r.newLibrarian().ask)
	repeat(700*time.Millisecond, r.newLibrarian().pollStatus)
	repeat(3*time.Second, r.newLibrarian().operate)
}

// unlessCausedByFault returns err if a correct cluster never responds with it.
func unlessCausedByFault(err error) error {
	if failure, ok := errors.AsType[*harness.Failure](err); ok {
		_, err = outcomeOf(failure.Status, err)
		return err
	}
	return nil
}

func (l *librarian) tenant() string { return choose(l.random, "ann", "bob") }

func (l *librarian) title() string { return choose(l.random, "", "Care", "Repairs", "Spare parts") }

func (l *librarian) paragraph() string {
	return fmt.Sprintf("About %s %d.", choose(l.random, "pumps", "valves", "filters", "motors"), l.random.IntN(3))
}

// edit deletes an article, moves it to another tenant, changes its title, or writes it, sometimes with an expiry.
func (l *librarian) edit(ctx context.Context) (err error) {
	path := fmt.Sprint(articlesPath, l.random.IntN(articles))
	article := check.Article{Tenant: l.tenant(), Title: l.title()}
	for range l.random.IntN(6) {
		article.Paragraphs = append(article.Paragraphs, l.paragraph())
	}
	if l.random.IntN(15) == 0 {
		article.Paragraphs = append(article.Paragraphs, "About a "+check.Poison)
	}
	switch l.random.IntN(7) {
	case 0:
		_, err = l.ledger.node().Do(ctx, http.MethodDelete, path, nil, nil)
	case 1, 2:
		_, err = l.ledger.node().Do(ctx, http.MethodPatch, path, map[string]string{"tenant": article.Tenant}, nil)
	case 3:
		_, err = l.ledger.node().Do(ctx, http.MethodPatch, path, map[string]string{"title": article.Title}, nil)
	default:
		_, err = l.ledger.node().Do(ctx, http.MethodPut, path+choose(l.random, "", "", "?ttl_ms=2000"), article, nil)
	}
	return err
}

// ask records the answer to a question, which a filter, the rule of a token or a gate may limit to one tenant.
func (l *librarian) ask(ctx context.Context) (err error) {
	node, answer := *l.ledger.node(), &check.Answer{Question: l.title() + " " + l.paragraph()}
	body := map[string]any{
		"text": answer.Question, "limit": 20, "per_document": 3, "language": choose(l.random, "", "english"),
	}
	switch l.random.IntN(4) {
	case 0:
		answer.Tenant = l.tenant()
		body["filter"] = map[string]string{"tenant": answer.Tenant}
	case 1:
		answer.Tenant = l.tenant()
		node.Key = tenantToken(answer.Tenant)
	case 2:
		answer.Tenant = l.tenant()
		node.Header = http.Header{"Kiss-Min-Offset": {fmt.Sprint(prepared)}}
		if node.Key, err = setToken(answer.Tenant, time.Hour); err != nil {
			return err
		}
	}
	op := check.Op{Client: l.id, Call: l.history.Now(), Outcome: check.Done, Read: &check.Read{Answer: answer}}
	if op.Offset, err = node.Do(ctx, http.MethodPost, articlesPath+"ask", body, answer); err == nil {
		l.history.Add(op)
	}
	return err
}

func tenantToken(tenant string) string {
	where := fmt.Appendf(nil, `{"tenant":%q}`, tenant)
	claims := access.Claims{Rules: []access.Rule{{Resource: "doc/*", Allow: []string{"read"}, Where: where}}}
	claims.ExpiresAt = jwt.NewNumericDate(time.Now().Add(time.Hour))
	token, _ := access.Sign(apiKey, claims) // Without a token, the question fails the run.
	return token
}

// pollStatus asks one node for its offset, and records if another node is ready for that offset.
func (l *librarian) pollStatus(ctx context.Context) error {
	offset, err := l.ledger.lastNodeOffset(ctx)
	path := fmt.Sprint(embedPath, "?min_offset=", offset)
	node := l.ledger.node()
	if err != nil {
		return err
	}
	var status map[string]any
	op := check.Op{Client: l.id, Call: l.history.Now(), Outcome: check.Done, Read: &check.Read{Ready: true, AtLeast: offset}}
	if op.Offset, err = node.Do(ctx, http.MethodGet, path, nil, &status); err != nil {
		return err
	}
	if status["ready"] != true {
		return fmt.Errorf("the status is %v", status)
	}
	l.history.Add(op)
	return nil
}

// operate sometimes changes the setting, and then decides how the provider behaves until the next call.
func (l *librarian) operate(ctx context.Context) (err error) {
	l.provider.Fail(embeddingtest.Faults{Poison: check.Poison})
	switch pick := l.random.IntN(20); {
	case pick < 4 || !l.isSet:
		err = l.set(ctx)
		l.isSet = err == nil
	case pick == 4:
		_, err = l.ledger.node().Do(ctx, http.MethodPost, embedPath+"/retry", nil, nil)
	case pick == 5:
		_, err = l.ledger.node().Do(ctx, http.MethodDelete, embedPath, nil, nil)
		l.isSet = false
	}
	faults := providerFaults(l.random)
	if err != nil {
		l.lastFailure = time.Now()
	}
	// A paused node may still carry out a failed request, whose probe would then adopt the other model.
	faults.OtherModel = faults.OtherModel && time.Since(l.lastFailure) > longestFault
	l.provider.Fail(faults)
	return err
}

func (l *librarian) set(ctx context.Context) error {
	_, err := l.ledger.node().Do(ctx, http.MethodPut, embedPath, map[string]any{
		"model": choose(l.random, check.Models...), "max_passages": choose(l.random, 10, 20),
		"fields": []string{"body"}, "filter_fields": []string{"tenant"}, "passage_bytes": passageBytes,
		"title_field": choose(l.random, "", "title", "title"),
	}, nil)
	return err
}

// providerFaults returns a healthy provider half of the time.
func providerFaults(r *rand.Rand) (f embeddingtest.Faults) {
	if r.IntN(2) == 0 {
		f = choose(r, []embeddingtest.Faults{
			{Status: choose(r, 400, 401, 500, 503)},
			{Status: 500, Every: 2 + r.IntN(3)},
			{Status: 429, Header: http.Header{"Retry-After": {"1"}}},
			{Hang: true}, {Delay: time.Second}, {MaxInputs: 3}, {OtherModel: true}, {ZeroVector: true}, {Short: true},
		}...)
	}
	f.Poison, f.Refusal = check.Poison, choose(r, 400, 413, 500)
	return f
}

// finishEmbedding checks that the embedding becomes ready after the faults, and that dropping it leaves nothing.
func (r *run) finishEmbedding() error {
	if r.Provider == nil {
		return nil
	}
	l := r.newLibrarian()
	l.provider.Fail(embeddingtest.Faults{Poison: check.Poison})
	err := eventually(recoveryTimeout, "the embedding to be ready", func(ctx context.Context) error {
		err := l.pollStatus(ctx)
		if refusedAs(err, "not_found") {
			return errors.Join(err, l.set(ctx))
		}
		return err
	})
	return errors.Join(err, eventually(recoveryTimeout, "the embedding to be dropped", l.drop))
}

func (l *librarian) drop(ctx context.Context) error {
	node := l.ledger.node()
	if _, err := node.Do(ctx, http.MethodDelete, embedPath, nil, nil); err != nil {
		return err
	}
	for _, path := range []string{"/v1/state?prefix=" + access.ReservedPrefix, "/v1/vector"} {
		var list json.RawMessage
		if _, err := node.Do(ctx, http.MethodGet, path, nil, &list); err != nil {
			return err
		}
		if bytes.Contains(list, []byte(access.ReservedPrefix)) {
			return fmt.Errorf("%s still has %s", path, list)
		}
	}
	return nil
}
