package speed

import (
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

// slowRequests measures how much an expensive request, such as a large UPDATE, delays other clients. It sends
// such requests to the leader of a cluster, and measures the latency of concurrent puts.
type slowRequests struct {
	b       *testing.B
	nodes   []*harness.Process
	leader  *harness.Process
	filling time.Duration // the duration of the slowest call of fill
	puts    atomic.Uint64 // the number of calls of put
	// foreign counts the events in the cluster's stream, excluding the events that slowRequests.put has
	// caused. Each call of slowRequests.put updates the count.
	foreign atomic.Uint64
	// await, if not nil, is called after each put to the leader, and its duration counts toward the put's
	// latency.
	await func(offset uint64)
}

// BenchmarkBeside reports the highest latency of a put while a slow request runs.
func BenchmarkBeside(b *testing.B) {
	c := startForBenchmark(b, 3)
	s := &slowRequests{b: b, nodes: c.Nodes(), leader: c.Leader()}
	run := func(name string, prepare, load func()) {
		b.Run(name, func(b *testing.B) {
			s.b = b
			prepare()
			start := time.Now()
			b.ReportMetric(s.longestPut(load).Seconds()*1000, "max-ms")
			b.ReportMetric(float64(time.Since(start)), "ns/op")
			s.await = nil
		})
	}
	exec := func(sql string) func() { return func() { s.post("/v1/sql/exec", map[string]any{"sql": sql}, nil) } }
	exec("CREATE TABLE t (id INTEGER PRIMARY KEY, value TEXT)")()
	exec(fmt.Sprintf("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) "+
		"INSERT INTO t SELECT i, hex(randomblob(128)) FROM n", *keys/2))()

	run("nothing", func() {}, func() { time.Sleep(*duration) })
	run("runaway", func() {}, s.runaway)
	run("update", func() {}, exec("UPDATE t SET value = hex(randomblob(128))"))
	run("index", exec("DROP INDEX IF EXISTS by_value"), exec("CREATE INDEX by_value ON t (value)"))
	run("transaction", func() {}, func() {
		id := s.begin()
		s.post("/v1/sql/exec", map[string]any{"transaction": id, "sql": "UPDATE t SET value = '' WHERE id = 1"}, nil)
		time.Sleep(*duration)
		s.post("/v1/sql/commit", map[string]any{"transaction": id}, nil)
	})

	fill := func() { s.fill("doc:people:", *keys, time.Time{}) }
	run("first-update", fill, func() { s.buildIndex("people") })
	run("delete-one", fill, func() { s.delete(http.MethodPost, "/delete", map[string]any{"filter": map[string]any{"n": 7}}, 1) })
	run("delete-many", fill, func() {
		s.delete(http.MethodPost, "/delete", map[string]any{"filter": map[string]any{"digit": 7}}, *keys/10)
	})
	run("drop", fill, func() { s.delete(http.MethodDelete, "", nil, *keys) })

	// expired is the value that s.foreign reaches once all keys have been written and have expired.
	var expired uint64
	run("expiry", func() {
		due := time.Now().Add(time.Second + 3*max(s.filling, time.Duration(*keys)*10*time.Microsecond)/2)
		expired = s.put(s.leader) + 2*uint64(*keys)
		s.fill("lease:", *keys, due)
		if time.Now().After(due) {
			s.b.Fatal("keys have expired before all were written: the machine is too busy")
		}
		time.Sleep(time.Until(due) - 100*time.Millisecond)
	}, func() {
		clienttest.WaitFor(s.b, "the expiry", func() error {
			if s.foreign.Load() < expired {
				return harness.ErrNotYet
			}
			return nil
		})
	})

	run("many-updates", sync.OnceFunc(func() { s.fill("doc:teams:", *keys/2, time.Time{}) }), s.manyUpdates)
	run("heavy-update", s.putArray, s.heavyUpdate)
	run("heavy-streams", s.openHeavyStreams, func() {
		s.putArray()
		time.Sleep(*duration)
	})
	fillLarge := sync.OnceFunc(func() { s.fill("doc:large:", 10**keys, time.Time{}) })
	run("large-scan", fillLarge, func() {
		s.post("/v1/doc/large/update", map[string]any{"filter": map[string]any{"n": map[string]any{"$lt": 0}}, "unset": "digit"}, nil)
	})
	run("large-index", fillLarge, func() { s.buildIndex("large") })
}

// longestPut runs load while a client sends puts to each node in turn, and returns the highest latency of
// these puts.
func (s *slowRequests) longestPut(load func()) (longest time.Duration) {
	var (
		done   atomic.Bool
		client sync.WaitGroup
	)
	for _, p := range s.nodes {
		// Make sure that the node has caught up and that a connection is open.
		s.put(p)
	}
	client.Go(func() {
		for last := false; !last && !s.b.Failed(); {
			// After load() has returned, send one more put to each node, because the followers may still be
			// busy.
			last = done.Load()
			for _, p := range s.nodes {
				start := time.Now()
				s.put(p)
				longest = max(longest, time.Since(start))
			}
		}
	})
	// Stop the client even if load fails the benchmark.
	defer client.Wait()
	defer done.Store(true)
	load()
	done.Store(true)
	client.Wait()
	return longest
}

// put writes the key "probe" through the node p. It then updates and returns s.foreign, which is the number
// of events so far that were not caused by this method.
func (s *slowRequests) put(p *harness.Process) uint64 {
	_, offset, err := p.Set(s.b.Context(), "probe", "1")
	if err != nil {
		s.b.Error(err)
	}
	if err == nil && s.await != nil && p == s.leader {
		s.await(offset)
	}
	s.foreign.Store(offset - s.puts.Add(1))
	return s.foreign.Load()
}

func (s *slowRequests) post(path string, body, out any) {
	s.b.Helper()
	if _, err := s.leader.Do(s.b.Context(), http.MethodPost, path, body, out); err != nil {
		s.b.Fatal(err)
	}
}

func (s *slowRequests) begin() (id string) {
	var begun struct{ Transaction string }
	s.post("/v1/sql/begin", map[string]any{"timeout_ms": 60_000}, &begun)
	return begun.Transaction
}

// runaway runs an endless SQL statement, which the node must abort.
func (s *slowRequests) runaway() {
	_, err := s.leader.Exec(s.b, "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) INSERT INTO t (value) SELECT max(i) FROM n")
	if f := (*harness.Failure)(nil); !errors.As(err, &f) || f.Code != "sqlite_error" {
		s.b.Fatalf("the statement was not interrupted: %v", err)
	}
}

// fill writes n keys with values of 200 bytes. The keys expire at the given time. If that time is zero, they
// never expire.
func (s *slowRequests) fill(prefix string, n int, due time.Time) {
	const batch = 250
	start, text := time.Now(), harness.RandomText(170)
	for first := 0; first < n; first += batch {
		var puts []map[string]any
		for i := first; i < min(first+batch, n); i++ {
			put := map[string]any{"key": fmt.Sprintf("%s%08d", prefix, i), "value": map[string]any{"n": i, "digit": i % 10, "text": text}}
			if !due.IsZero() {
				put["ttl_ms"] = max(time.Until(due).Milliseconds(), 1)
			}
			puts = append(puts, put)
		}
		s.post("/v1/state/batch_put", map[string]any{"operations": puts}, nil)
	}
	s.filling = max(s.filling, time.Since(start))
}

func (s *slowRequests) delete(method, path string, body any, want int) {
	var res struct{ Deleted int }
	if _, err := s.leader.Do(s.b.Context(), method, "/v1/doc/people"+path, body, &res); err != nil || res.Deleted != want {
		s.b.Fatalf("%d documents deleted, want %d: %v", res.Deleted, want, err)
	}
}
