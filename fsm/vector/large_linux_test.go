package vector

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/vector/hnsw"
)

// These flags configure BenchmarkLarge. Pass them to go test after -args.
var (
	largeRows     = flag.Int("rows", 20_000, "vectors of BenchmarkLarge")
	largeDim      = flag.Int("dim", 1536, "their dimension")
	largeResident = flag.Int64("resident", 0, "bytes of them that stay in memory; 0 = the default")
)

// BenchmarkLarge builds a collection on disk and searches it, one query after another. It
// reports the anonymous memory of the process, which does not include cached files.
func BenchmarkLarge(b *testing.B) {
	cfg := Config{Dir: b.TempDir(), Resident: *largeResident}
	debug.SetGCPercent(50) // Use the same setting as a node.
	made := newTopics(*largeDim)
	h := newHarness(b, cfg)
	h.create("c", *largeDim, record.Cosine)
	job := &h.collection("c").maintenance.job
	job.Lock() // Keep the maintainer from building graphs.
	rng := rand.New(rand.NewPCG(1, 1))
	start := time.Now()
	for from := 0; from < *largeRows; from += 256 {
		batch := record.VectorPutBatch{Collection: []byte("c")}
		for row := from; row < min(from+256, *largeRows); row++ {
			batch.Items = append(batch.Items, record.VectorPut{
				ID: fmt.Appendf(nil, "point-%08d", row), Vector: record.AppendVector(nil, made.draw(rng)),
			})
		}
		h.entry(func(c *record.Change) { h.s.PutBatch(c, &batch) })
		if last := from+256 >= *largeRows; last || from%(1<<16) == 0 {
			h.buildAtOnce("c", last)
			b.Logf("%d vectors after %.0f s, %d MiB of anonymous memory", h.info("c").Live, time.Since(start).Seconds(), anonymous(b)>>20)
		}
	}
	job.Unlock()
	h.eventually("only the codes of graphs are left", func() bool {
		return !slices.ContainsFunc(h.reader("c").chunks, func(c *chunk) bool { return c.codes.Load() != nil })
	})
	debug.FreeOSMemory()
	b.Logf("at rest %d MiB, of which the collection counts %d", anonymous(b)>>20, h.info("c").Memory>>20)

	set := &benchSet{reader: h.reader("c"), recallQueries: 25}
	for range 500 {
		set.queries = append(set.queries, made.draw(rng))
	}
	b.Run("search", func(b *testing.B) { set.measure(b, func(int) Query { return Query{K: 10} }) })
	b.Run("search from disk", func(b *testing.B) {
		f, err := os.Open(filepath.Join(cfg.Dir, "c", fileName))
		if err != nil {
			b.Fatal(err)
		}
		defer f.Close()
		// Sync the file first, because dirty pages cannot be dropped from the page cache.
		if err := f.Sync(); err != nil {
			b.Fatal(err)
		}
		for i := 0; b.Loop(); i++ {
			b.StopTimer()
			if err := unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED); err != nil {
				b.Fatal(err)
			}
			b.StartTimer()
			q := Query{K: 10, Vector: set.queries[i%len(set.queries)]}
			if _, err := set.reader.Search(context.Background(), &q); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("exact", func(b *testing.B) {
		for i := 0; b.Loop(); i++ {
			q := Query{K: 10, Exact: true, Vector: set.queries[i%len(set.queries)]}
			if _, err := set.reader.Search(context.Background(), &q); err != nil {
				b.Fatal(err)
			}
		}
	})
	set.recallQueries = 1
	h.s.maintainer.close() // Stop the maintainer, which would otherwise evict the vectors again.
	h.readIntoMemory(set.reader)
	b.Run("search in memory", func(b *testing.B) { set.measure(b, func(int) Query { return Query{K: 10} }) })
}

// readIntoMemory reads the vectors that are only in the file into memory again.
func (b *harness) readIntoMemory(r *Reader) {
	b.t.Helper()
	vector := r.Rows()
	for _, c := range r.chunks {
		if c.vectors.Load() != nil {
			continue
		}
		all := make([]float32, len(c.points)*r.stride)
		for i := range c.points {
			first, err := vector(c.first + uint32(i))
			if err != nil {
				b.t.Fatal(err)
			}
			copy(all[i*r.stride:], unsafe.Slice(first, r.stride))
		}
		c.vectors.Store(&all[0])
	}
}

// buildAtOnce builds the graphs that are due without throttling. If last is set, it also
// indexes the remaining rows. It is called with maintenance.job held.
func (b *harness) buildAtOnce(name string, last bool) {
	b.t.Helper()
	c, k := b.collection(name), b.s.maintainer
	for {
		d, r := k.current(c)
		p, later := k.plan(c, r)
		if p == nil && !(later && last) {
			return
		}
		// The build is postponed until the collection has been idle.
		if p == nil {
			time.Sleep(idleAfter)
			continue
		}
		g, err := hnsw.Build(b.t.Context(), hnsw.Params{Dim: r.dim, Metric: r.codeMetric()}, p.prev, p.rows, r, hnsw.Workers{Count: 2})
		if err != nil {
			b.t.Fatal(err)
		}
		d.change(func(old index) index { return old.with(p, g) })
		k.wake()
	}
}

// topicSet draws vectors that resemble text embeddings: they vary around topic centers in a few directions.
type topicSet struct{ centers, directions [][]float32 }

func newTopics(dim int) *topicSet {
	rng := rand.New(rand.NewPCG(2, 2))
	s := &topicSet{}
	for range 200 {
		s.centers = append(s.centers, randomVector(rng, dim))
		s.directions = append(s.directions, randomVector(rng, dim))
	}
	return s
}

func (s *topicSet) draw(rng *rand.Rand) []float32 {
	topic := rng.IntN(len(s.centers))
	v := slices.Clone(s.centers[topic])
	for k := range 20 {
		factor := float32(rng.NormFloat64()) / 3
		for j, x := range s.directions[(topic+7*k)%len(s.directions)] {
			v[j] += factor * x
		}
	}
	for j := range v {
		v[j] += rng.Float32() - 0.5
	}
	return v
}

// anonymous returns the anonymous memory of this process.
func anonymous(tb testing.TB) int64 {
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		tb.Skip("this machine does not report the memory of a process: ", err)
	}
	_, rest, _ := bytes.Cut(status, []byte("RssAnon:"))
	line, _, _ := bytes.Cut(rest, []byte("kB"))
	size, err := strconv.ParseInt(string(bytes.TrimSpace(line)), 10, 64)
	if err != nil {
		tb.Fatal(err)
	}
	return size << 10
}
