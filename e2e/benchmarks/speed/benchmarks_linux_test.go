package speed

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"runtime/debug"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/bench"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

// These benchmarks are for docs/BENCHMARKS.md, and e2e/benchmarks runs them. Their size
// depends on -duration and -keys, not on b.N: use -benchtime 1x.
var duration = flag.Duration("duration", 2*time.Second, "how long a benchmark applies a load")

// indexTimeout is how long a benchmark waits for a node to index its vectors. On a slow machine, that takes longer
// than the minute for which tests wait.
const indexTimeout = 10 * time.Minute

// benchConfig returns the configuration of a workload that is sent to the leader.
func benchConfig(op string, clients int, urls ...string) bench.Config {
	return bench.Config{
		Endpoints: urls, Op: op, To: bench.ToLeader, Clients: clients,
		WarmUp: 500 * time.Millisecond, Duration: *duration, Keys: *keys, ValueBytes: 256,
		Vectors: bench.Vectors{Collection: "bench", Dim: backupDim, Batch: 256, Base64: true, Settle: indexTimeout, K: 10, Selectivity: 1},
	}
}

// runBench runs a workload, and fails b if any request fails.
func runBench(b *testing.B, cfg bench.Config) *bench.Report {
	b.Helper()
	r, err := bench.Run(b.Context(), cfg)
	if err != nil || r.Failed+r.Missed+r.Missing+r.Doubled > 0 {
		b.Fatalf("%+v: %v", r, err)
	}
	return r
}

// benchLoad runs a load as a sub-benchmark.
func benchLoad(b *testing.B, name string, cfg bench.Config) {
	b.Run(name, func(b *testing.B) {
		r := runBench(b, cfg)
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(float64(r.Done)/r.Elapsed.Seconds(), "done/s")
		b.ReportMetric(r.P50.Seconds()*1000, "p50-ms")
		b.ReportMetric(r.P99.Seconds()*1000, "p99-ms")
		if r.Vectors > 0 {
			b.ReportMetric(float64(r.Vectors)/r.Elapsed.Seconds(), "vectors/s")
		}
		if r.Search != nil {
			b.ReportMetric(r.Search.Recall, "recall")
		}
	})
}

// indexVectors writes the vectors of cfg and waits until they are indexed.
func indexVectors(b *testing.B, cfg bench.Config) {
	cfg.WarmUp, cfg.Duration = 0, 0
	runBench(b, cfg)
}

// startForBenchmark starts a cluster of n nodes. The cleanup of a test cluster normally compares the data of
// all nodes. This cluster skips that comparison, because it would take too long.
func startForBenchmark(b *testing.B, n int) *harness.Processes {
	c := harness.StartProcesses(b, n, "--sqlite-enabled")
	b.Cleanup(c.KillAll)
	return c
}

func BenchmarkSQL(b *testing.B) {
	urls := startForBenchmark(b, 3).URLs()
	selects := benchConfig(bench.OpSQLSelect, 64, urls...)
	selects.To = bench.ToAll
	tx := benchConfig(bench.OpTx, 1, urls...)
	tx.Vectors.Dim = 8
	benchLoad(b, "select", selects)
	benchLoad(b, "insert", benchConfig(bench.OpSQLInsert, 64, urls...))
	benchLoad(b, "transaction", tx)
}

func BenchmarkStreams(b *testing.B) {
	urls := startForBenchmark(b, 1).URLs()
	for _, streams := range []int{1, 500} {
		cfg := benchConfig(bench.OpStream, streams, urls...)
		cfg.Rate = 200
		benchLoad(b, fmt.Sprint("streams=", streams), cfg)
	}
}

// BenchmarkVectors uses the vectors of the glove100 data set. It measures searches on a single node, and
// writes on a cluster of three nodes.
func BenchmarkVectors(b *testing.B) {
	dir := os.Getenv("KISSVDB_VECTOR_DATA")
	if dir == "" {
		b.Skip("KISSVDB_VECTOR_DATA is not set")
	}
	one := startForBenchmark(b, 1)
	cfg := benchConfig(bench.OpSearch, 8, one.URLs()...)
	cfg.Vectors.Data = filepath.Join(dir, "glove100")
	indexVectors(b, cfg)
	cfg.Vectors.SkipLoad = true
	benchLoad(b, "search", cfg)
	for _, cfg.Vectors.Selectivity = range []float64{0.1, 0.01} {
		benchLoad(b, fmt.Sprint("filter=", cfg.Vectors.Selectivity), cfg)
	}
	one.KillAll()

	cfg.Op, cfg.Endpoints = bench.OpIngest, startForBenchmark(b, 3).URLs()
	benchLoad(b, "write", cfg)
}

// BenchmarkMemory reports how much resident memory an item takes. It writes two equally large sets of items
// to a node in this process. Only the growth during the second set is measured, so that the node's fixed
// buffers are not counted.
func BenchmarkMemory(b *testing.B) {
	const batch = 100
	value := map[string]string{"d": harness.RandomText(256 - len(`{"d":""}`))}
	for _, kind := range []struct {
		name    string
		items   int
		prepare func(m *harness.Member, id string) map[string]any
	}{
		{"keys", 2 * *keys, func(_ *harness.Member, id string) map[string]any {
			return map[string]any{"op": "state.put", "key": id, "value": value}
		}},
		{"documents", 2 * *keys, func(_ *harness.Member, id string) map[string]any {
			return map[string]any{"op": "doc.put", "collection": "c", "id": id, "doc": value}
		}},
		{"vectors", 2 * *keys, func(_ *harness.Member, id string) map[string]any {
			return map[string]any{"op": "vector.upsert", "collection": "c", "id": id, "vector": embedding()}
		}},
		{"collections", *keys / 50, func(m *harness.Member, id string) map[string]any {
			post(m, "/v1/vector/"+id, map[string]any{"dim": 2, "metric": "dot"})
			return map[string]any{"op": "vector.upsert", "collection": id, "id": id, "vector": []int{1, 2}}
		}},
	} {
		b.Run(kind.name, func(b *testing.B) {
			c := harness.Start(b, 1)
			m := c.Leader()
			// Stop the node at the end, so that the cluster's cleanup, which compares all running nodes,
			// does not read its whole event stream.
			defer m.Stop()
			post(m, "/v1/vector/c", map[string]any{"dim": backupDim, "metric": "dot"})
			var resident [2]int64
			for half := range resident {
				for first := 0; first < kind.items; first += batch {
					var operations []map[string]any
					for i := first; i < min(first+batch, kind.items); i++ {
						operations = append(operations, kind.prepare(m, fmt.Sprintf("item-%d-%08d", half, i)))
					}
					post(m, "/v1/tx", map[string]any{"operations": operations})
				}
				awaitIndex(b, m, "c")
				debug.FreeOSMemory()
				// It takes a second garbage collection to empty the sync.Pools.
				debug.FreeOSMemory()
				resident[half] = harness.ProcCounter(os.Getpid(), "status", "RssAnon") << 10
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(resident[1]-resident[0])/float64(kind.items), "B/item")
		})
	}
}

// awaitIndex waits until m has indexed all vectors of the collection.
func awaitIndex(b *testing.B, m *harness.Member, collection string) {
	b.Helper()
	deadline := time.Now().Add(indexTimeout)
	for d := m.Describe(collection); d.Unindexed > 0; d = m.Describe(collection) {
		if time.Now().After(deadline) {
			b.Fatalf("waited %s for the index: %+v", indexTimeout, d)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// embedding returns a random vector that varies in only a few directions, as text embeddings do.
func embedding() []float32 {
	const directions = 16
	v := make([]float32, backupDim)
	for i := range v {
		v[i] = float32(rand.NormFloat64())
		if i >= directions {
			v[i] = v[i%directions] + v[i]/10
		}
	}
	return v
}

func post(m *harness.Member, path string, body any) {
	m.T().Helper()
	_, err := m.Do(m.T().Context(), http.MethodPost, path, body, nil)
	m.Must(err)
}

// BenchmarkRecovery measures the ways in which a node gets its data back.
func BenchmarkRecovery(b *testing.B) {
	c := startForBenchmark(b, 1)
	p := c.Nodes()[0]
	d := fillKeysAndRows(b, p)
	vectors := benchConfig(bench.OpSearch, 8, p.URL)
	vectors.Keys /= 5
	indexVectors(b, vectors)
	awaitSnapshot(p)

	backups, restored := filepath.Join(d.dir, "backups"), filepath.Join(d.dir, "restored")
	replica := c.AddReplica("n2")
	// step runs a sub-benchmark that calls reset() and then measures how long do() takes.
	step := func(name string, reset func() error, do func(), bytes func() int64) {
		b.Run(name, func(b *testing.B) {
			if err := reset(); err != nil {
				b.Fatal(err)
			}
			unix.Sync()
			b.ResetTimer()
			do()
			b.StopTimer()
			b.ReportMetric(float64(bytes())/1e6, "MB")
		})
	}
	step("backup", func() error { return os.RemoveAll(backups) },
		func() { d.run("backup", backups+"/") }, func() int64 { return dirSize(backups) })
	step("restore", func() error { return os.RemoveAll(restored) },
		func() { d.run("restore", backups, "--data-dir", restored) }, func() int64 { return dirSize(restored) })
	step("start", func() error { p.Kill(); return nil }, func() { startUntilRead(p) }, func() int64 { return bytesWritten(p) })
	step("copy", replica.Wipe, func() { startUntilRead(replica) }, func() int64 { return bytesWritten(replica) })
}

func bytesWritten(p *harness.Process) int64 { return harness.ProcCounter(p.PID(), "io", "write_bytes") }
