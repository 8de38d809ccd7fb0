package speed

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"golang.org/x/sync/errgroup"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/corpus"
	"github.com/kissvdb/kissvdb/e2e/harness/sets"
	"github.com/kissvdb/kissvdb/internal/task"
)

const (
	gatedTeams = 10
	// createGates gives each of 1,000 users, and all visitors, two teams.
	createGates = sets.CreateTable + `CREATE TABLE members (user TEXT, team INTEGER, PRIMARY KEY (user, team));
		INSERT INTO members SELECT u.value, t.value FROM generate_series(1, 1000) u, generate_series(1, 2) t;
		INSERT INTO kissvdb_statements VALUES
			('app', 'may_read', 'SELECT json_object(''team'', json_object(''$in'', json_group_array(team))) AS filter
				FROM members WHERE user = :_sub AND :resource = ''doc/help'' HAVING count(*)'),
			('site', 'may_read', 'SELECT ''{"team":{"$in":[1,2]}}'' AS filter')`
)

// gateBench is a node with the gated collection "help", which has a tenth of -keys texts and is embedded.
type gateBench struct {
	*harness.Process
	questions []string
}

// BenchmarkGates compares a gate with a token's rule, and a flood of visitors with a flood of one token.
func BenchmarkGates(b *testing.B) {
	g := startGateBench(b)
	b.Run("cost", g.compareCost)
	flooder := g.user(b, "2", access.Claims{
		SQL: access.SQLClaim{Set: "app"}, Rate: access.Rate{Requests: 20, Bytes: 1e6, Streams: 20},
	})
	for _, flood := range []struct {
		name  string
		pause time.Duration
	}{{"steady", time.Second}, {"eager", 0}} {
		b.Run(flood.name+"-visitors", func(b *testing.B) { g.measureFlood(b, flood.pause, g.visitor) })
		b.Run(flood.name+"-token", func(b *testing.B) { g.measureFlood(b, flood.pause, func(int) harness.Client { return flooder }) })
	}
}

func startGateBench(b *testing.B) *gateBench {
	_, providerURL := harness.ServeProvider(b, askDimensions)
	nodes := harness.NewProcesses(b, 1, "--sqlite-enabled", "--api-key", harness.APIKey, "--embed-url", providerURL,
		"--gated-collections", "help", "--public-sql-set", "site", "--trusted-proxies", "127.0.0.1")
	g := &gateBench{Process: nodes.Nodes()[0]}
	g.Key = harness.APIKey
	nodes.Start()
	b.Cleanup(nodes.KillAll)
	db, err := client.Open(client.Config{Endpoints: nodes.URLs(), APIKey: harness.APIKey})
	failOn(b, err)
	defer db.Close()
	_, err = db.Script(b.Context(), createGates, nil)
	failOn(b, err)
	help, texts := db.Documents("help"), corpus.NewGenerator()
	var puts errgroup.Group
	puts.SetLimit(32)
	for i := range *keys / 10 {
		doc := map[string]any{"team": i % gatedTeams, "body": texts.Text(i)}
		puts.Go(func() error {
			_, err := help.Put(b.Context(), fmt.Sprint(i), doc)
			return err
		})
	}
	failOn(b, puts.Wait())
	_, err = help.SetEmbedding(b.Context(), client.Embedding{Model: askModel, Fields: []string{"body"}, FilterFields: []string{"team"}})
	failOn(b, err)
	_, err = help.WaitForEmbedding(b.Context(), nil)
	failOn(b, err)
	for i := range 300 {
		g.questions = append(g.questions, texts.Question(i))
	}
	// These requests build the indexes of words.
	failOn(b, errors.Join(g.send(b.Context(), g.Client, "search"), g.send(b.Context(), g.Client, "ask"), g.send(b.Context(), new(g.visitor(0)), "ask")))
	return g
}

// user returns a client with a token of the given subject.
func (g *gateBench) user(b *testing.B, subject string, claims access.Claims) harness.Client {
	claims.Subject, claims.ExpiresAt = subject, jwt.NewNumericDate(time.Now().Add(time.Hour))
	token, err := access.Sign(harness.APIKey, claims)
	failOn(b, err)
	return harness.Client{URL: g.URL, Key: token, HTTP: g.HTTP}
}

func (g *gateBench) visitor(i int) harness.Client {
	return harness.Client{URL: g.URL, HTTP: g.HTTP, Header: http.Header{"X-Forwarded-For": {fmt.Sprintf("10.0.%d.%d", i/256, i%256)}}}
}

// send sends any of the questions to the route search or ask.
func (g *gateBench) send(ctx context.Context, c *harness.Client, route string) error {
	body := map[string]any{"text": g.questions[rand.IntN(len(g.questions))], "limit": 5}
	_, err := c.Do(ctx, http.MethodPost, "/v1/doc/help/"+route, body, nil)
	return err
}

// compareCost reports the node's processor time for a search through a gate, and with the same rule in a token.
func (g *gateBench) compareCost(b *testing.B) {
	rule, err := access.ParseRule(`doc/help read {"team":{"$in":[1,2]}}`)
	failOn(b, err)
	users := []harness.Client{
		g.user(b, "1", access.Claims{SQL: access.SQLClaim{Set: "app"}}), g.user(b, "1", access.Claims{Rules: []access.Rule{rule}}),
	}
	costs := make([]callCost, len(users))
	const turns = 10
	for turn := range turns * len(users) {
		user, cost := &users[turn%len(users)], &costs[turn%len(users)]
		before := cpuTime(g.Process)
		repeatInParallel(8, 2**duration/turns, func(int) {
			if err := g.send(b.Context(), user, "search"); err != nil {
				b.Error(err)
			}
			cost.calls.Add(1)
		})
		cost.cpu += cpuTime(g.Process) - before
	}
	b.ReportMetric(costs[0].microseconds(), "gate-us")
	b.ReportMetric(costs[1].microseconds(), "rule-us")
}

// measureFlood times the searches of a signed-in user, while each of 1,000 senders searches or asks after each pause.
func (g *gateBench) measureFlood(b *testing.B, pause time.Duration, sender func(i int) harness.Client) {
	const senders = 1000
	connections := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: senders}}
	defer connections.CloseIdleConnections()
	ctx, stop := context.WithCancel(b.Context())
	var (
		flood    sync.WaitGroup
		answered atomic.Int64
	)
	defer flood.Wait()
	defer stop()
	for i := range senders {
		c := sender(i)
		c.HTTP = connections
		flood.Go(func() {
			for wait := pause * time.Duration(i) / senders; task.Sleep(ctx, wait); wait = pause {
				if g.send(ctx, &c, []string{"search", "ask"}[i%2]) == nil {
					answered.Add(1)
				}
			}
		})
	}
	task.Sleep(ctx, *duration)
	user := g.user(b, "1", access.Claims{SQL: access.SQLClaim{Set: "app"}, Rate: access.Rate{Requests: 1000}})
	var took samples
	pace, before := time.Tick(10*time.Millisecond), answered.Load()
	repeatInParallel(1, 4**duration, func(int) {
		<-pace
		took.time(b, func() error { return g.send(ctx, &user, "search") })
	})
	b.ReportMetric(took.quantile(0.5), "p50-ms")
	b.ReportMetric(took.quantile(0.99), "p99-ms")
	b.ReportMetric(float64(answered.Load()-before)/(4**duration).Seconds(), "answered/s")
}
