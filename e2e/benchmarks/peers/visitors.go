package main

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

const (
	apiKey    = "the-key-of-a-benchmark-on-loopback"
	publicSet = "public"
	queryPath = "/v1/sql/query"
	callRow   = `{"sql":"CALL row"}`

	followers = 2000

	flooders      = 1000
	floodCost     = 100 * time.Millisecond
	floodPatience = 2 * time.Second
	userRate      = 200 // the calls per second of the user beside a flood

	memoryCallers = 16
)

// publicSettings lets visitors call publicSet at the default rate, and makes the load generator a trusted proxy.
func publicSettings() []string {
	return []string{"KISSVDB_API_KEY=" + apiKey, "PUBLIC_SQL_SET=" + publicSet, "TRUSTED_PROXIES=127.0.0.1"}
}

func createStatements() []request {
	add := func(name, sql string) request {
		return post("/v1/sql/exec", `{"sql":"INSERT INTO kissvdb_statements VALUES (?, ?, ?)","params":[%q,%q,%q]}`,
			publicSet, name, sql)
	}
	return []request{
		post("/v1/sql/exec", `{"sql":"CREATE TABLE kissvdb_statements (set_name, name, sql, PRIMARY KEY (set_name, name))"}`),
		add("row", "SELECT name FROM items WHERE id = 1"),
		add("joined", liveTable.joinText("0", fmt.Sprint(joinedRows))),
		add("costly", strings.Replace(sumOfSteps, "?", ":steps", 1)),
	}
}

func bearer(credential string) header { return header{"Authorization", "Bearer " + credential} }

// visitor returns the header by which a proxy reports the i-th of 16 million addresses.
func visitor(i int) header {
	return header{"X-Forwarded-For", netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)}).String()}
}

// user returns the header of the i-th user, who has the default of PUBLIC_RATE.
func user(i int) header {
	return signedIn(fmt.Sprint(i), map[string]int{"requests": 20, "bytes": 1_000_000, "streams": 20})
}

func signedIn(subject string, rate map[string]int) header {
	claims := jwt.MapClaims{
		"sub": subject, "exp": time.Now().Add(time.Hour).Unix(), "sql": map[string]string{"set": publicSet}, "rate": rate,
	}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(apiKey))
	if err != nil {
		panic(err) // The key and the form of the claims are constant.
	}
	return bearer(token)
}

// measureVisitors compares visitors with tokens. It measures memory only once, because that takes longest.
func measureVisitors(ctx context.Context, dir string) error {
	joined := func(*node) (func(int) string, error) {
		return func(int) string { return `{"sql":"CALL joined"}` }, nil
	}
	if err := runLiveTrials(ctx, dir, "Visitors", []liveLoad{
		{name: "follow-visitors", viewers: followers, writeRate: viewedWriteRate, queries: joined, senders: visitor},
		{name: "follow-tokens", viewers: followers, writeRate: viewedWriteRate, queries: joined, senders: user},
	}); err != nil {
		return err
	}
	token := user(0)
	oneToken := func(int) header { return token }
	floods := []publicTrial{
		{"steady-flood-visitors", flood{senders: visitor}.measure},
		{"steady-flood-tokens", flood{senders: oneToken}.measure},
		{"eager-flood-visitors", flood{senders: visitor, eager: true}.measure},
		{"eager-flood-tokens", flood{senders: oneToken, eager: true}.measure},
	}
	for _, t := range append(slices.Repeat(floods, *count), publicTrial{"memory", measureAddresses}) {
		if !selected(t.name) {
			continue
		}
		result, err := onNewNode(ctx, *program, dir, true, func(n *node) (string, error) { return t.measure(ctx, n) })
		if err != nil {
			return fmt.Errorf("%s: %w", t.name, err)
		}
		fmt.Fprintf(os.Stdout, "BenchmarkVisitors/%s 1 %s\n", t.name, result)
	}
	return nil
}

// A publicTrial measures a node that has publicSettings. It returns values and units in the format of Go benchmarks.
type publicTrial struct {
	name    string
	measure func(context.Context, *node) (string, error)
}

// A flood calls a costly query far more often than the node can answer.
type flood struct {
	senders func(i int) header
	// eager makes each sender call again as soon as it has a response. Otherwise each calls once a second.
	eager bool
}

// measure times the calls of a signed-in user beside the flood. It returns an error unless they all succeed.
func (f flood) measure(ctx context.Context, n *node) (string, error) {
	steps, err := n.stepsOfCost(floodCost)
	if err != nil {
		return "", err
	}
	costly := post(queryPath, `{"sql":"CALL costly","params":{"steps":%d}}`, steps)
	requests := series(flooders, func(i int) request { return costly.with(f.senders(i)) })
	load := newCallers([]*node{n.as(header{})}, requests, floodPatience)
	reader := n.as(signedIn("reader", map[string]int{"requests": 10 * userRate}))
	reads := newCallers([]*node{reader}, []request{post(queryPath, callRow)}, timeout)

	began := time.Now()
	start := began.Add(warmUp)
	end := start.Add(*loadTime * 2 / 3)
	load.cutoff = end
	if f.eager {
		load.patience = longPatience
		load.loop(ctx, flooders, end)
	} else {
		load.arrive(ctx, flooders, began, end)
	}
	reads.arrive(ctx, userRate, began, end)
	cores, err := busyCores(n.cmd.Process.Pid, start, end)
	read, flooded := reads.wait().sentSince(start), load.wait()
	flooded.printSeconds("flood", began)
	return fmt.Sprintf("%.2f p50-ms %.2f p99-ms %.2f node-cores %d succeeded %d refused %d abandoned",
			read.percentile(50, latency), read.percentile(99, latency), cores,
			flooded.count(succeeded), flooded.count(refused), flooded.count(abandoned)),
		cmp.Or(read.firstError(refused), read.firstError(abandoned), read.firstError(failed), flooded.firstError(failed), err)
}

// measureAddresses reports how much the node's resident memory grows by calls from -keys addresses. Before them, a tenth
// as many calls with one token fill the room that the node leaves for garbage.
func measureAddresses(ctx context.Context, n *node) (string, error) {
	busy := signedIn("busy", map[string]int{"requests": 1_000_000})
	tokenEnd, tokenPeak, err := growthBy(ctx, n, *keys/10, func(int) header { return busy })
	if err != nil {
		return "", err
	}
	end, peak, err := growthBy(ctx, n, *keys, visitor)
	return fmt.Sprintf("%d token-MiB %d token-peak-MiB %d MiB %d peak-MiB", tokenEnd, tokenPeak, end, peak), err
}

// growthBy makes cheap calls, and returns by how many MiB the node's resident memory has grown at their end and at its
// peak. It returns an error unless all calls succeed.
func growthBy(ctx context.Context, n *node, calls int, senders func(i int) header) (end, peak int, _ error) {
	before, err := n.residentBytes()
	if err != nil {
		return 0, 0, err
	}
	stopWatching := (&cluster{nodes: []*node{n}}).watchMemory()
	to, row := n.as(header{}), post(queryPath, callRow)
	pool := newCallers(nil, nil, 0)
	errs := make([]error, memoryCallers)
	for caller := range memoryCallers {
		pool.running.Go(func() {
			for i := caller; i < calls && errs[caller] == nil && ctx.Err() == nil; i += memoryCallers {
				_, errs[caller] = pool.send(to, row.with(senders(i)), time.Now().Add(timeout))
			}
		})
	}
	pool.wait()
	peak = stopWatching()
	after, err := n.residentBytes()
	return after>>20 - before>>20, max(peak, after>>20) - before>>20, cmp.Or(append(errs, err, ctx.Err())...)
}
