package reserve

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/search"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node/host"
)

func heap() int64 {
	runtime.GC()
	runtime.GC() // The second garbage collection empties the sync.Pools.
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// filler writes data to a store.
type filler struct {
	*testing.T
	store *fsm.FSM
	index uint64
}

// write applies count records, whose numbers come in random order.
func (f *filler) write(count int, numbered func(i int) record.Record) {
	var records [][]byte
	bytes := 0
	for n, i := range rand.New(rand.NewPCG(1, 1)).Perm(count) {
		records = append(records, numbered(i).Append(nil))
		if bytes += len(records[len(records)-1]); bytes < 16<<10 && n < count-1 {
			continue
		}
		f.index++
		results, err := f.store.Apply(f.index, 1, (&record.Entry{Time: 1767225600000, Records: records}).Append(nil))
		if err != nil {
			f.Fatal(err)
		}
		if result, err := record.DecodeResult(results[0]); err != nil || result.Fault != nil {
			f.Fatalf("a write failed: %v, %v", err, result.Fault)
		}
		records, bytes = nil, 0
	}
}

// keys writes items whose key is format with the item's number.
func (f *filler) keys(format string, count, bytes int, ttl record.Optional) {
	padding := strings.Repeat("x", bytes)
	f.write(count, func(i int) record.Record {
		value := fmt.Appendf(nil, `{"n":%d,"text":"word%d %s"}`, i, i, padding)
		return &record.StatePut{Key: fmt.Appendf(nil, format, i), Value: value, TTL: ttl}
	})
}

// vectors writes the given number of points to each of the collections.
func (f *filler) vectors(collections, points, dim, metaBytes int, ttl record.Optional) {
	f.write(collections, func(i int) record.Record {
		return &record.VectorCreate{Collection: fmt.Append(nil, "c", i), Dim: uint64(dim), Metric: record.Cosine}
	})
	values, padding := make([]float32, dim), strings.Repeat("x", metaBytes)
	f.write(collections*points, func(i int) record.Record {
		for j := range values {
			values[j] = rand.Float32()
		}
		return &record.VectorPut{
			Collection: fmt.Append(nil, "c", i%collections), ID: fmt.Append(nil, "point-", i), TTL: ttl,
			Vector: record.AppendVector(nil, values), Meta: fmt.Appendf(nil, `{"text":%q}`, padding),
		}
	})
	testenv.WaitFor(f, func() (err error) {
		f.store.View(func(v *fsm.View) {
			if r, _ := v.Vectors.Reader("c0", v.Offset, v.Time); r.Info().Unindexed > 0 {
				err = fmt.Errorf("%d points are not indexed", r.Info().Unindexed)
			}
		})
		return err
	})
}

// query builds the indexes for a filter and for a text search of the collection c.
func (f *filler) query() {
	var reader *doc.Reader
	f.store.View(func(v *fsm.View) { reader = v.Docs.Reader("c", v.Offset, v.Time) })
	where, _ := filter.Parse([]byte(`{"n":{"$gt":7}}`))
	text, _ := search.Parse("word7", search.Options{})
	if _, err := reader.Count(f.Context(), where); err != nil {
		f.Fatal(err)
	}
	if _, err := reader.Search(f.Context(), &doc.Search{Text: text, Limit: 1}); err != nil {
		f.Fatal(err)
	}
	if f.store.Cache().Stats().Bytes == 0 {
		f.Fatal("the queries have built no index")
	}
}

// TestDataFollowsTheHeap checks for each data model that the memory which counts as data is what remains of the heap
// when memory is short. It is not parallel, because it measures the heap.
func TestDataFollowsTheHeap(t *testing.T) {
	testenv.Long(t)
	never, hour := record.Optional{}, record.Some(3_600_000)
	for name, fill := range map[string]func(f *filler){
		"small keys":                    func(f *filler) { f.keys("k%d", 100_000, 0, never) },
		"small keys that expire":        func(f *filler) { f.keys("k%d", 100_000, 0, hour) },
		"keys just above a size class":  func(f *filler) { f.keys("k%d", 3000, 4096, never) },
		"keys just above a page":        func(f *filler) { f.keys("k%d", 400, 32<<10, never) },
		"large keys":                    func(f *filler) { f.keys("k%d", 80, 512<<10, never) },
		"many collections of documents": func(f *filler) { f.keys("doc:c%d:1", 15_000, 0, never) },
		"documents with indexes": func(f *filler) {
			f.keys("doc:c:%d", 50_000, 100, never)
			f.query()
		},
		"replaced documents": func(f *filler) {
			f.keys("doc:c:%d", 200, 100<<10, never)
			f.keys("doc:c:%d", 160, 100<<10, never)
		},
		"tombstones": func(f *filler) {
			f.keys("k%d", 60_000, 0, never)
			f.write(60_000, func(i int) record.Record { return &record.StateDelete{Key: fmt.Append(nil, "k", i)} })
		},
		"idempotency keys": func(f *filler) {
			put := (&record.StatePut{Key: []byte("k"), Value: []byte("1")}).Append(nil)
			f.write(50_000, func(i int) record.Record { return &record.Idempotent{Key: fmt.Append(nil, i), Record: put} })
		},
		"vectors with a graph":         func(f *filler) { f.vectors(1, 18_000, 2, 0, never) },
		"vectors that expire":          func(f *filler) { f.vectors(20, 2000, 8, 0, hour) },
		"vectors with metadata":        func(f *filler) { f.vectors(1, 3000, 8, 4096, never) },
		"vectors that can be evicted":  func(f *filler) { f.vectors(2, 3500, 1536, 0, never) },
		"small collections of vectors": func(f *filler) { f.vectors(50, 300, 130, 0, never) },
		"many collections of vectors":  func(f *filler) { f.vectors(1500, 1, 8, 0, never) },
	} {
		t.Run(name, func(t *testing.T) { compareWithHeap(t, fill) })
	}
}

func compareWithHeap(t *testing.T, fill func(f *filler)) {
	store, err := fsm.Open(fsm.Config{
		Dir: t.TempDir(), Events: event.Config{SegmentBytes: 1 << 30, Retention: 1, Ring: 1},
		Vectors: vector.Config{Workers: 2},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	const limit = 1 << 40
	full := host.NewMemory(func() (uint64, uint64) { return limit, limit }, nil)
	r := New(Config{Store: store, Memory: full, Logger: slog.New(slog.DiscardHandler), WaitingBytes: func() uint64 { return 0 }})
	f := &filler{T: t, store: store}
	// settle writes enough to allocate the buffers that do not depend on the data, and to replace their content.
	settle := func() {
		f.write(2000, func(int) record.Record { return &record.StatePut{Key: []byte("-"), Value: make([]byte, 500)} })
	}
	settle()
	before := heap()
	fill(f)
	settle()
	testenv.WaitFor(t, func() error {
		r.caches.balance()
		stored := r.stored(r.sources.scan())
		counted, used := stored.Data+stored.Tables, heap()-before
		const slack = 1 << 20
		if used > counted*11/10+slack || used < counted*4/5 {
			return fmt.Errorf("%d KiB count as data, but the heap has grown by %d KiB", counted>>10, used>>10)
		}
		return nil
	})
}
