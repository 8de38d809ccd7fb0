package clients_test

import (
	"context"
	"errors"
	"iter"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
)

// A tokenCache returns its first token until the client reports that token as refused.
type tokenCache struct {
	mu      sync.Mutex
	tokens  []string
	refused []string
}

func (c *tokenCache) set(tokens ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tokens = tokens
}

func (c *tokenCache) token() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.tokens[0]
}

func (c *tokenCache) drop(token string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refused = append(c.refused, token)
	if len(c.tokens) > 1 && c.tokens[0] == token {
		c.tokens = c.tokens[1:]
	}
}

// openWithTokens returns a Go client that gets its tokens from a cache.
func openWithTokens(t *testing.T, nodes *gateways, tokens ...string) (*client.Client, *tokenCache) {
	cache := &tokenCache{tokens: tokens}
	return open(t, client.Config{Token: cache.token, OnRefused: cache.drop}, "http://"+nodes.all[0].address), cache
}

// invalid returns a token with the same claims, and a signature that nodes refuse.
func invalid(token string) string { return token + "AAAA" }

// firstError returns the error of the first iteration.
func firstError[T any](items iter.Seq2[T, error]) error {
	for _, err := range items {
		return err
	}
	return nil
}

func errorOf[T any](_ T, err error) error { return err }

func TestRefusedToken(t *testing.T) {
	t.Parallel()
	nodes, ctx := startGateways(t, 1), testContext(t)
	ann, bob := userToken(t, 0, 0), userToken(t, 2, 0)
	a, b, c := invalid(userToken(t, 0, 1)), invalid(userToken(t, 0, 2)), invalid(userToken(t, 0, 3))
	lacking := signToken(t, `{"sub":"ann","sql":{"params":{"_user":0},"statements":{"other":"SELECT 1"}}}`)
	admin, _ := openWithTokens(t, nodes, casesKey)
	must(t, errorOf(admin.Exec(ctx, "CREATE TABLE notes(user, meant, round)")))
	note := client.Named{"meant": 0, "round": 0}
	for name, call := range map[string]func(*client.Client) error{
		"put":   func(c *client.Client) error { return errorOf(c.Put(ctx, "k", 1)) },
		"view":  func(c *client.Client) error { return firstError(c.View(ctx, client.Events{KeyPrefix: "k"})) },
		"query": func(c *client.Client) error { return errorOf(c.Query(ctx, "CALL me")) },
		"exec":  func(c *client.Client) error { return errorOf(c.Exec(ctx, "CALL add", note)) },
		"rows":  func(c *client.Client) error { return firstError(c.QueryRows(ctx, "CALL me")) },
		"live":  func(c *client.Client) error { return firstError(c.LiveQuery(ctx, "CALL me")) },
	} {
		t.Run(name, func(t *testing.T) {
			check := func(want error, refusals int, tokens ...string) {
				t.Helper()
				db, cache := openWithTokens(t, nodes, tokens...)
				mustBe(t, call(db), want)
				if !slices.Equal(cache.refused, tokens[:refusals]) {
					t.Errorf("%d tokens were reported, want the first %d", len(cache.refused), refusals)
				}
			}
			check(nil, 2, a, b, ann)
			check(client.ErrUnauthorized, 3, a, b, c, ann)
			check(client.ErrUnauthorized, 1, a)
			check(client.ErrUnauthorized, 1, a, bob)
			check(client.ErrUnauthorized, 1, a, "")
			check(client.ErrUnauthorized, 0, "", ann)
			if name == "put" {
				check(client.ErrForbidden, 0, lacking, ann)
			} else if name != "view" {
				check(nil, 1, lacking, ann)
				check(client.ErrForbidden, 1, lacking, bob)
			}
		})
	}
}

// TestOpenStreamAcceptsAnotherUser also checks that each connection may replace its token twice.
func TestOpenStreamAcceptsAnotherUser(t *testing.T) {
	t.Parallel()
	nodes := startGateways(t, 1)
	c, cache := openWithTokens(t, nodes, userToken(t, 0, 0))
	next, stop := iter.Pull2(c.LiveQuery(testContext(t), "CALL me"))
	defer stop()
	for user := range 3 {
		if user > 0 {
			cache.set(invalid(userToken(t, 0, 1)), invalid(userToken(t, 0, 2)), userToken(t, user, 0))
			nodes.fault(t, "expire", "")
		}
		live, err, _ := next()
		must(t, err)
		var rows []struct{ User int }
		must(t, live.Decode(&rows))
		if rows[0].User != user {
			t.Fatalf("the rows are %v, want user %d", rows, user)
		}
	}
}

// TestOperationKeepsItsUser lets Bob sign in during the first request of Ann's operation.
func TestOperationKeepsItsUser(t *testing.T) {
	t.Parallel()
	nodes, ctx := startGateways(t, 1), testContext(t)
	ann, bob := userToken(t, 0, 0), userToken(t, 2, 0)
	c, cache := openWithTokens(t, nodes, ann)
	must(t, errorOf(c.Queue("jobs").Push(ctx, 1, 0)))
	intercept := func(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
		if !isBackground(r) {
			cache.set(bob)
			if bearerOf(r) != ann {
				t.Errorf("%s %s lacks Ann's token", r.Method, r.URL.Path)
			}
		}
		gateway.ServeHTTP(w, r)
	}
	nodes.locked(func() { nodes.intercept = intercept })
	job, err := c.Queue("jobs").Claim(ctx, time.Hour)
	must(t, err)
	must(t, errors.Join(job.Extend(ctx, time.Hour), job.Ack(ctx)))
}

// TestWorkerChangesItsUserBetweenJobs changes the user once while the worker waits, and once during a job.
func TestWorkerChangesItsUserBetweenJobs(t *testing.T) {
	t.Parallel()
	nodes := startGateways(t, 1)
	ctx, cancel := context.WithCancel(testContext(t))
	defer cancel()
	tokens := []string{casesKey, userToken(t, 0, 0), userToken(t, 2, 0)}
	c, cache := openWithTokens(t, nodes, tokens...)
	node := nodes.cluster.Leader().URL
	jobs := open(t, client.Config{APIKey: casesKey}, node).At(node).Queue("jobs")
	var users []int
	intercept := func(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
		if r.URL.Path == "/v1/stream" {
			must(t, errors.Join(errorOf(jobs.Push(ctx, 1, 0)), errorOf(jobs.Push(ctx, 2, 0))))
			r.Header.Del("Authorization")
		} else if !isBackground(r) {
			nodes.locked(func() { users = append(users, slices.Index(tokens, bearerOf(r))) })
		}
		gateway.ServeHTTP(w, r)
	}
	nodes.locked(func() { nodes.intercept = intercept })
	mustBe(t, c.Queue("jobs").Work(ctx, time.Hour, func(context.Context, *client.Job) error {
		if cache.token() == tokens[2] {
			cancel()
		}
		cache.set(tokens[2])
		return nil
	}), context.Canceled)
	nodes.locked(func() {
		if want := []int{0, 1, 1, 2, 2}; !slices.Equal(users, want) {
			t.Errorf("the claims and acknowledgments have the users %v, want %v", users, want)
		}
	})
}

// TestRepeatedCommitStaysInDoubt checks that a refusal never hides that an earlier Commit may have taken effect.
func TestRepeatedCommitStaysInDoubt(t *testing.T) {
	t.Parallel()
	nodes, ctx := startGateways(t, 1), testContext(t)
	first := signToken(t, `{"sub":"ann","write":["sql"]}`)
	c, cache := openWithTokens(t, nodes, first, signToken(t, `{"sub":"ann","write":["*"]}`))
	tx, err := c.Begin(ctx, client.SQLTxOptions{Timeout: time.Minute})
	must(t, err)
	mustExec(t, tx, "CREATE TABLE t(n)")
	var lose sync.Once
	intercept := func(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
		if !isBackground(r) && bearerOf(r) == first {
			lose.Do(func() {
				gateway.ServeHTTP(httptest.NewRecorder(), r)
				panic(http.ErrAbortHandler)
			})
			r.Header.Del("Authorization")
		}
		gateway.ServeHTTP(w, r)
	}
	nodes.locked(func() { nodes.intercept = intercept })
	mustBe(t, tx.Commit(ctx), client.ErrUnknownOutcome)
	mustBe(t, tx.Commit(ctx), client.ErrUnknownOutcome)
	cache.set(signToken(t, `{"sub":"ann","jti":"2","write":["sql"]}`))
	must(t, tx.Commit(ctx))
}
