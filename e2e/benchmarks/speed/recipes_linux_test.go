package speed

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/corpus"
)

// benchClient returns a Go client of a cluster.
func benchClient(b *testing.B, nodes *harness.Processes, key string) *client.Client {
	c, err := client.Open(client.Config{Endpoints: nodes.URLs(), APIKey: key})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(c.Close)
	// Collect garbage rarely, because the client shares the CPUs with the nodes.
	before := debug.SetGCPercent(1000)
	b.Cleanup(func() { debug.SetGCPercent(before) })
	return c
}

// benchRate runs work in the given number of goroutines for -duration after a warm-up, and reports how
// often per second they call done. When its context is canceled, work must return the context's error.
func benchRate(b *testing.B, metric string, workers int, work func(ctx context.Context, done func()) error) {
	ctx, cancel := context.WithCancel(b.Context())
	var count atomic.Int64
	var running sync.WaitGroup
	for range workers {
		running.Go(func() {
			if err := work(ctx, func() { count.Add(1) }); !errors.Is(err, context.Canceled) {
				b.Error(err)
			}
		})
	}
	time.Sleep(500 * time.Millisecond)
	first, start := count.Load(), time.Now()
	time.Sleep(*duration)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(count.Load()-first)/time.Since(start).Seconds(), metric)
	cancel()
	running.Wait()
}

// benchCalls runs a sub-benchmark in which the workers invoke call repeatedly, and reports the calls per
// second.
func benchCalls[T any](b *testing.B, name string, workers int, call func(context.Context) (T, error)) {
	b.Run(name, func(b *testing.B) {
		benchRate(b, "done/s", workers, func(ctx context.Context, done func()) error {
			for ; ctx.Err() == nil; done() {
				if _, err := call(b.Context()); err != nil {
					return err
				}
			}
			return ctx.Err()
		})
	})
}

// commitEach calls add for each i from 0 to n-1, and commits the added operations in batches.
func commitEach(ctx context.Context, c *client.Client, n int, add func(tx *client.Tx, i int)) error {
	const batch = 250
	for first := 0; first < n; first += batch {
		var tx client.Tx
		for i := first; i < min(first+batch, n); i++ {
			add(&tx, i)
		}
		if err := c.Commit(ctx, &tx); err != nil {
			return err
		}
	}
	return nil
}

// BenchmarkContention measures a counter and a queue that many workers use at once. As a baseline, it also
// measures puts to random keys. All requests go through the Go client.
func BenchmarkContention(b *testing.B) {
	c := benchClient(b, startForBenchmark(b, 3), "")
	value := harness.RandomText(256)
	benchCalls(b, "put", 64, func(ctx context.Context) (client.Item, error) {
		return c.Put(ctx, fmt.Sprint("key:", rand.IntN(*keys)), value)
	})
	benchCalls(b, "add", 64, func(ctx context.Context) (client.Counter, error) { return c.Add(ctx, "counter", 1) })
	b.Run("wake", func(b *testing.B) { benchWake(b, c) })
	short, long := max(*keys/100, 500), max(*keys, 500)
	b.Run("alone", func(b *testing.B) { benchQueue(b, c, "short", short, value) })
	// Measure the long queue and the short queue alternately, so that the nodes hold the same data during
	// both measurements.
	b.Run("both", func(b *testing.B) {
		benchQueue(b, c, "long", long, value)
		benchQueue(b, c, "short", short, value)
	})
}

// benchQueue measures the throughput of 32 workers while a producer keeps the given number of jobs waiting
// in the queue.
func benchQueue(b *testing.B, c *client.Client, name string, waiting int, payload string) {
	const refill = 100
	push := func(n int) error {
		return commitEach(b.Context(), c, n, func(tx *client.Tx, _ int) { tx.Push(name, payload, 0) })
	}
	// Count the jobs that the previous run has left.
	left, err := c.Documents(name).Count(b.Context(), nil)
	if err := errors.Join(err, push(waiting-left)); err != nil {
		b.Fatal(err)
	}
	var handled atomic.Int64
	benchRate(b, name+"/s", 32, func(ctx context.Context, done func()) error {
		return c.Queue(name).Work(ctx, time.Minute, func(context.Context, *client.Job) error {
			if done(); handled.Add(1)%refill == 0 {
				if err := push(refill); err != nil {
					b.Error(err)
				}
			}
			return nil
		})
	})
}

// benchWake measures the time from the start of a push until a waiting worker has the job.
func benchWake(b *testing.B, c *client.Client) {
	ctx, cancel := context.WithCancel(b.Context())
	queue, claimed := c.Queue("idle"), make(chan time.Time, 1)
	var worker sync.WaitGroup
	defer worker.Wait()
	defer cancel()
	worker.Go(func() {
		defer close(claimed)
		if err := queue.Work(ctx, time.Minute, func(context.Context, *client.Job) error {
			claimed <- time.Now()
			return nil
		}); !errors.Is(err, context.Canceled) {
			b.Error(err)
		}
	})
	var waits []time.Duration
	for end := time.Now().Add(*duration); time.Now().Before(end); {
		// Give the worker time to start waiting again.
		time.Sleep(10 * time.Millisecond)
		start := time.Now()
		if _, err := queue.Push(ctx, 1, 0); err != nil {
			b.Fatal(err)
		}
		waits = append(waits, (<-claimed).Sub(start))
	}
	slices.Sort(waits)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(waits[len(waits)/2].Seconds()*1000, "p50-ms")
	b.ReportMetric(waits[len(waits)*99/100].Seconds()*1000, "p99-ms")
}

// BenchmarkLeases keeps many leases alive while it kills the leader. A lease is a key with a TTL, which the
// benchmark renews every second with a separate request. The number of leases is a tenth of the -keys flag.
func BenchmarkLeases(b *testing.B) {
	const ttl, clients, beforeKill = 5 * time.Second, 250, 2 * time.Second
	nodes := startForBenchmark(b, 3)
	c, leases := benchClient(b, nodes, ""), *keys/10
	key := func(i int) string { return fmt.Sprint("lease:", i) }
	if err := commitEach(b.Context(), c, leases, func(tx *client.Tx, i int) { tx.Put(key(i), i, client.TTL(ttl)) }); err != nil {
		b.Fatal(err)
	}
	var renewals atomic.Int64
	var running sync.WaitGroup
	start := time.Now()
	end := start.Add(beforeKill + ttl + 2*time.Second)
	for first := range min(clients, leases) {
		running.Go(func() {
			second := time.NewTicker(time.Second)
			defer second.Stop()
			for ; time.Now().Before(end); <-second.C {
				for i := first; i < leases; i += clients {
					if _, err := c.Touch(b.Context(), key(i), ttl); err == nil {
						renewals.Add(1)
					} else if !errors.Is(err, client.ErrNotFound) {
						b.Error(err)
					}
				}
			}
		})
	}
	time.Sleep(beforeKill)
	nodes.Leader().Kill()
	running.Wait()
	rate, lost := float64(renewals.Load())/time.Since(start).Seconds(), leases
	for _, err := range c.Linearizable().List(b.Context(), "lease:") {
		if lost--; err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(rate, "done/s")
	b.ReportMetric(float64(lost), "lost")
}

// BenchmarkRules measures the cost of access rules. It sends the same reads with two tokens: one may read
// the whole collection, and the other has a rule that selects a tenth of it. Both get the same results.
func BenchmarkRules(b *testing.B) {
	const key, owners = "0123456789abcdef0123456789abcdef", 10
	nodes := harness.StartKeyed(b, key)
	b.Cleanup(nodes.KillAll)
	texts := corpus.NewGenerator()
	if err := commitEach(b.Context(), benchClient(b, nodes, key), *keys, func(tx *client.Tx, i int) {
		tx.PutDocument("notes", fmt.Sprint(i), map[string]any{"owner": i % owners, "topic": i / owners % 100, "text": texts.Text(i)})
	}); err != nil {
		b.Fatal(err)
	}
	notes := func(grant string) client.Documents {
		var claims access.Claims
		err := json.Unmarshal([]byte(grant), &claims)
		claims.ExpiresAt = jwt.NewNumericDate(time.Now().Add(time.Hour))
		token, signErr := access.Sign(key, claims)
		if err := errors.Join(err, signErr); err != nil {
			b.Fatal(err)
		}
		return benchClient(b, nodes, token).Documents("notes")
	}
	whole, ruled := notes(`{"read":["doc/notes"]}`), notes(`{"rules":[{"resource":"doc/notes","allow":["read"],"where":{"owner":0}}]}`)
	questions := make([]string, 1000)
	for i := range questions {
		questions[i] = texts.Question(i)
	}
	compare := func(name string, read func(context.Context, client.Documents) (any, error)) {
		// Warm up, so that each node builds its indexes.
		for range 2 * len(nodes.Nodes()) {
			if _, err := read(b.Context(), whole); err != nil {
				b.Fatal(err)
			}
		}
		benchCalls(b, name+"/whole", 16, func(ctx context.Context) (any, error) { return read(ctx, whole) })
		benchCalls(b, name+"/rule", 16, func(ctx context.Context) (any, error) { return read(ctx, ruled) })
	}
	compare("get", func(ctx context.Context, d client.Documents) (any, error) {
		return d.Get(ctx, fmt.Sprint(rand.IntN(*keys/owners)*owners))
	})
	compare("find", func(ctx context.Context, d client.Documents) (_ any, err error) {
		for _, err = range d.Find(ctx, client.Filter{"owner": 0, "topic": rand.IntN(100)}, client.Limit(20)) {
			continue
		}
		return nil, err
	})
	compare("search", func(ctx context.Context, d client.Documents) (any, error) {
		return d.Search(ctx, client.TextSearch{Text: questions[rand.IntN(len(questions))], Filter: client.Filter{"owner": 0}, Limit: 10})
	})
}
