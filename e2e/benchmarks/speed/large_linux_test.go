package speed

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/wan"
)

var (
	otherProgram = flag.String("other", "", "the absolute path of another kissvdb binary, which BenchmarkLargeWrites measures too")
	roundTrip    = flag.Duration("round-trip", 0, "the round-trip time between the nodes of BenchmarkLargeWrites")
	megabits     = flag.Int64("megabits", 0, "the bandwidth between the nodes of BenchmarkLargeWrites; 0 is unlimited")
	memoryLimit  = flag.String("memory", "off", "the GOMEMLIMIT of the nodes of BenchmarkLargeWrites")
	viaFollower  = flag.Bool("follower", false, "send the writes of BenchmarkLargeWrites to a follower")
)

// writeLoad is a number of clients, each of which repeats one write without a pause.
type writeLoad struct {
	name    string
	clients int
	bytes   int // the size of the data in each write, without its encoding
	write   func(client int) encodedWrite
}

type encodedWrite struct {
	method, path string
	body         []byte
}

func encodeWrite(method, path string, body any) encodedWrite {
	encoded, _ := json.Marshal(body) // The bodies consist of maps, strings and finite numbers.
	return encodedWrite{method, path, encoded}
}

func putOf(size int) func(int) encodedWrite {
	return func(client int) encodedWrite {
		value := base64.StdEncoding.EncodeToString(randomFile(size / 4 * 3))
		return encodeWrite(http.MethodPut, fmt.Sprint("/v1/state/key-", client), map[string]any{"value": value})
	}
}

const (
	blobBytes = 1 << 20
	// Four clients overwrite 1,024 vectors, which are too few for an index.
	uploadVectors, uploadDimensions = 256, 1536
)

func insertBlob(int) encodedWrite {
	params := []any{map[string][]byte{"blob": randomFile(blobBytes)}}
	return encodeWrite(http.MethodPost, "/v1/sql/exec", map[string]any{"sql": "INSERT INTO files VALUES (?)", "params": params})
}

func upsertVectors(inBase64 bool) func(int) encodedWrite {
	return func(client int) encodedWrite {
		items := make([]map[string]any, uploadVectors)
		for i := range items {
			vector := make([]float32, uploadDimensions)
			for j := range vector {
				vector[j] = float32(rand.NormFloat64())
			}
			items[i] = map[string]any{"id": fmt.Sprint(client, "-", i)}
			if inBase64 {
				items[i]["vector_b64"], _ = binary.Append(nil, binary.LittleEndian, vector) // It accepts any []float32.
			} else {
				items[i]["vector"] = vector
			}
		}
		return encodeWrite(http.MethodPost, "/v1/vector/bulk/upsert_batch", map[string]any{"items": items})
	}
}

// BenchmarkLargeWrites measures what writes of several kinds cost three nodes, and how long small puts take beside them.
// With -other, a cluster of that binary takes turns, and the units of its results begin with "other-".
func BenchmarkLargeWrites(b *testing.B) {
	for _, load := range []writeLoad{
		{"small", 64, 256, putOf(256)},
		{"puts", 32, 100_000, putOf(100_000)},
		{"blobs", 4, blobBytes, insertBlob},
		{"vectors", 4, 4 * uploadVectors * uploadDimensions, upsertVectors(true)},
		{"numbers", 4, 4 * uploadVectors * uploadDimensions, upsertVectors(false)},
	} {
		b.Run(load.name, load.measure)
	}
}

func (l writeLoad) measure(b *testing.B) {
	writes := make([]encodedWrite, l.clients)
	for i := range writes {
		writes[i] = l.write(i)
	}
	clusters := map[string]*loadedCluster{"": startLoadedCluster(b, harness.Program(b))}
	if *otherProgram != "" {
		clusters["other-"] = startLoadedCluster(b, *otherProgram)
	}
	// Short turns, in a random order, expose both clusters to the same changes in the speed of the machine.
	const turns = 4
	for range turns {
		for _, c := range clusters {
			c.load(b, writes, *duration/turns)
		}
	}
	b.ReportMetric(0, "ns/op")
	for prefix, c := range clusters {
		c.report(b, prefix, l.bytes)
	}
}

// loadedCluster adds up the results of a cluster's turns.
type loadedCluster struct {
	*harness.Processes
	target    *harness.Process
	startCPU  time.Duration
	startTerm uint64

	elapsed time.Duration
	writes  atomic.Int64
	puts    []time.Duration // the latencies of the small puts
}

func startLoadedCluster(b *testing.B, program string) *loadedCluster {
	c := &loadedCluster{Processes: harness.NewProcesses(b, 3, "--sqlite-enabled")}
	for _, p := range c.Nodes() {
		p.SetProgram(program)
		p.SetEnv("GOMEMLIMIT=" + *memoryLimit)
	}
	if *roundTrip > 0 || *megabits > 0 {
		c.Separate(wan.Shape{RoundTrip: *roundTrip, BitsPerSecond: *megabits * 1e6})
	}
	c.Start()
	b.Cleanup(c.KillAll)
	if c.target = c.Leader(); *viaFollower {
		c.target = c.Followers()[0]
	}
	c.send(b, encodeWrite(http.MethodPost, "/v1/sql/exec", map[string]any{"sql": "CREATE TABLE files (body BLOB)"}))
	c.send(b, encodeWrite(http.MethodPost, "/v1/vector/bulk", map[string]any{"dim": uploadDimensions, "metric": "cosine"}))
	c.startCPU, c.startTerm = c.cpuTime(), c.term(b)
	return c
}

func (c *loadedCluster) term(b *testing.B) uint64 {
	view, err := c.target.Cluster(b.Context())
	failOn(b, err)
	return view.Term
}

func (c *loadedCluster) cpuTime() (total time.Duration) {
	for _, p := range c.Nodes() {
		total += cpuTime(p)
	}
	return total
}

// load repeats each of the writes for the duration d, and sends small puts beside them.
func (c *loadedCluster) load(b *testing.B, writes []encodedWrite, d time.Duration) {
	var bystander sync.WaitGroup
	defer bystander.Wait()
	bystander.Go(func() { c.puts = append(c.puts, c.timeSmallPuts(b, d)...) })
	began := time.Now()
	repeatInParallel(len(writes), d, func(client int) {
		c.send(b, writes[client])
		c.writes.Add(1)
	})
	c.elapsed += time.Since(began)
}

// timeSmallPuts sends a small put every 20 ms for the duration d, and returns the latencies. No put waits for the previous
// one, because the quick phases would otherwise have more samples.
func (c *loadedCluster) timeSmallPuts(b *testing.B, d time.Duration) []time.Duration {
	const interval = 20 * time.Millisecond
	put, pace := encodeWrite(http.MethodPut, "/v1/state/small", map[string]any{"value": 1}), time.Tick(interval)
	latencies := make([]time.Duration, max(d/interval, 1))
	var puts sync.WaitGroup
	for i := range latencies {
		<-pace
		puts.Go(func() {
			began := time.Now()
			c.send(b, put)
			latencies[i] = time.Since(began)
		})
	}
	puts.Wait()
	return latencies
}

// send sends a write, which must succeed.
func (c *loadedCluster) send(b *testing.B, w encodedWrite) {
	req, err := http.NewRequestWithContext(b.Context(), w.method, c.target.URL+w.path, bytes.NewReader(w.body))
	if err != nil {
		b.Error(err)
		return
	}
	req.Header.Set("Content-Type", "application/json")
	res, err := c.target.HTTP.Do(req)
	if err != nil {
		b.Error(err)
		return
	}
	defer res.Body.Close()
	if body, err := io.ReadAll(res.Body); err != nil || res.StatusCode != http.StatusOK {
		b.Errorf("%s %s: status %d, %.200s, %v", w.method, w.path, res.StatusCode, body, err)
	}
}

// report reports the results, given the size of a write. The processor time includes the work between the turns.
func (c *loadedCluster) report(b *testing.B, prefix string, bytes int) {
	mebibytes := float64(c.writes.Load()) * float64(bytes) / (1 << 20)
	slices.Sort(c.puts)
	b.ReportMetric(mebibytes/c.elapsed.Seconds(), prefix+"MiB/s")
	b.ReportMetric((c.cpuTime()-c.startCPU).Seconds()*1000/mebibytes, prefix+"cpu-ms/MiB")
	b.ReportMetric(c.puts[len(c.puts)/2].Seconds()*1000, prefix+"put-p50-ms")
	b.ReportMetric(c.puts[len(c.puts)*95/100].Seconds()*1000, prefix+"put-p95-ms")
	b.ReportMetric(peakMebibytes(c.Processes), prefix+"peak-MiB")
	b.ReportMetric(float64(c.term(b)-c.startTerm), prefix+"elections")
}
