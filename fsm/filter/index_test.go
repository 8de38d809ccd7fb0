package filter

import (
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/cache"
)

// sample returns a document of about 100 bytes. Across rows, "id" is unique, "group" has 100 distinct
// values, and "flag" has two.
func sample(row uint32) string {
	return fmt.Sprintf(`{"id":%d,"group":"g%02d","flag":%v,"score":%d.25,"tags":["t%d","t%d"],"author":{"name":"n%d"},"lang":"en"}`,
		row, row%100, row%2 == 0, row*7919%100000, row%50, row%7, row%1000)
}

func samples(n int) []string {
	docs := make([]string, n)
	for i := range docs {
		docs[i] = sample(uint32(i))
	}
	return docs
}

// NewIndex returns an index without a memory limit.
func NewIndex() *Index { return &Index{} }

// from returns a Source over docs in which all ids are empty.
func from(docs []string) Source {
	return func(row uint32) (_, _ string) { return "", docs[row] }
}

// TestIndexReadsOnce checks that a column reads each row once and in order, whatever row counts the queries
// pass.
func TestIndexReadsOnce(t *testing.T) {
	t.Parallel()
	docs := samples(1000)
	x := NewIndex()
	next := uint32(0)
	doc := func(row uint32) (_, _ string) {
		if row != next {
			t.Fatalf("asks for row %d, not %d", row, next)
		}
		next++
		return "", docs[row]
	}
	f, other := mustParse(t, `{"group":"g07"}`), mustParse(t, `{"group":{"$ne":"g07"}}`)
	for _, n := range []uint32{0, 10, 500, 20, 1000, 999} {
		if got, want := x.Rows(nil, f, n, doc).Count(), int(n+92)/100; got != want {
			t.Errorf("%d of %d rows, not %d", got, n, want)
		}
		if got, want := x.Rows(nil, other, n, doc).Count(), int(n)-int(n+92)/100; got != want {
			t.Errorf("%d of %d other rows, not %d", got, n, want)
		}
	}
	if next != 1000 {
		t.Errorf("read %d rows", next)
	}
}

// TestIndexManyRows checks that Index.Rows agrees with Filter.Match for values that occur in one, a few or
// very many rows, also when a query covers fewer rows than have been indexed.
func TestIndexManyRows(t *testing.T) {
	t.Parallel()
	rows := uint32(70_000) // more rows than fit in one container of a roaring bitmap
	if testing.Short() {
		rows = 10_000
	}
	docs := samples(int(rows))
	x := NewIndex()
	for _, filter := range []string{
		`{"flag":true}`, `{"flag":{"$ne":true}}`, `{"lang":"en"}`, `{"lang":{"$exists":true}}`, `{}`, `{"lang":{"$gt":"en"}}`,
		`{"group":"g42"}`, `{"group":{"$in":["g01","g99","none"]}}`, `{"group":{"$gte":"g50"}}`,
		`{"id":7777}`, `{"id":{"$gte":1000,"$lt":60000}}`, `{"score":{"$lt":500}}`,
		`{"$text":"G42"}`, `{"$text":"t3 n1*"}`, `{"author":{"$text":"n17"}}`, `{"tags":{"$contains":"t3"}}`, `{"tags":["t3","t3"]}`, `{"author.name":"n17"}`, `{"author":{"name":"n17"}}`,
		`{"$or":[{"flag":true,"group":{"$lt":"g10"}},{"$not":{"id":{"$gt":5}}}]}`,
	} {
		f := mustParse(t, filter)
		want := Bitmap(nil).sized(rows)
		for row := range rows {
			if f.Match("", docs[row]) {
				want.Set(row)
			}
		}
		var got Bitmap
		for _, n := range []uint32{rows, 3001, 1, 63, 64, 65} {
			got = x.Rows(got, f, n, from(docs))
			below := slices.Clone(want[:(n+63)/64])
			below.trim(n)
			if !slices.Equal(got, below) {
				t.Fatalf("%s below %d: %d rows, not %d", filter, n, got.Count(), below.Count())
			}
		}
	}
}

// TestIndexConcurrent queries an index from many goroutines while rows are added.
func TestIndexConcurrent(t *testing.T) {
	t.Parallel()
	docs := samples(3000)
	x := NewIndex()
	var wg sync.WaitGroup
	for g := range 8 {
		wg.Go(func() {
			var rows Bitmap
			for n := uint32(g); n < uint32(len(docs)); n += 97 {
				group := n % 100
				f := mustParse(t, fmt.Sprintf(`{"group":"g%02d","id":{"$lt":%d},"tags":{"$exists":true}}`, group, n/2))
				rows = x.Rows(rows, f, n, from(docs))
				want := 0
				for row := range n / 2 {
					if row%100 == group {
						want++
					}
				}
				if rows.Count() != want {
					t.Errorf("below %d: %d rows, not %d", n, rows.Count(), want)
				}
				if x.Bytes() < 0 {
					t.Error("negative bytes")
				}
			}
		})
	}
	wg.Wait()
}

// TestIndexWithinLimit filters on more fields than the cache can index, including one field whose index
// alone is too large. Rows that are not indexed must be scanned, no index must be built twice, and the
// indexes that did fit must still reduce the number of scanned rows.
func TestIndexWithinLimit(t *testing.T) {
	t.Parallel()
	const rows, limit = 10_000, 600 << 10
	docs, c := samples(rows), cache.New()
	c.SetLimit(limit)
	x := &Index{Cache: c}
	for range 2 {
		for _, filter := range []string{
			`{"group":"g07"}`, `{"id":{"$gte":50,"$ne":9000}}`, `{"$not":{"id":{"$lt":9000}}}`, `{"$text":"n17"}`,
			`{"$or":[{"score":{"$lt":500}},{"$not":{"group":{"$ne":"g01"},"tags":{"$contains":"t1"}}}]}`,
		} {
			f := mustParse(t, filter)
			got := x.Rows(nil, f, rows, from(docs))
			for row := range uint32(rows) {
				if got.Contains(row) != f.Match("", docs[row]) {
					t.Fatalf("%s: row %d is wrong", filter, row)
				}
			}
		}
	}
	if s := c.Stats(); s.Bytes > limit || s.Bytes != x.Bytes() || s.Refusals == 0 {
		t.Errorf("the index takes %d bytes: %+v", x.Bytes(), s)
	}
	x = &Index{Cache: cache.New()}
	x.Rows(nil, mustParse(t, `{"group":"g07"}`), rows, from(docs))
	x.Cache.SetLimit(x.Bytes())
	read := 0
	x.Rows(nil, mustParse(t, `{"group":"g07","flag":false}`), rows, func(row uint32) (_, _ string) { read++; return "", docs[row] })
	if read != rows/100 {
		t.Errorf("read %d rows for a group of %d", read, rows/100)
	}
}

// TestIndexPanic checks that an index still gives correct results after its Source has panicked in the
// middle of a query.
func TestIndexPanic(t *testing.T) {
	t.Parallel()
	docs := samples(100)
	x := NewIndex()
	f := mustParse(t, `{"tags":{"$contains":"t3"}}`)
	func() {
		defer func() { _ = recover() }()
		x.Rows(nil, f, 100, func(row uint32) (_, _ string) {
			if row == 50 {
				panic("no document")
			}
			return "", docs[row]
		})
	}()
	want := 0
	for _, doc := range docs {
		if f.Match("", doc) {
			want++
		}
	}
	if got := x.Rows(nil, f, 100, from(docs)).Count(); got != want {
		t.Errorf("%d rows, not %d", got, want)
	}
}

// TestIndexBytes compares Index.Bytes with the growth of the heap. It also indexes values inside large
// documents, which the index must not keep in memory.
func TestIndexBytes(t *testing.T) {
	x := NewIndex()
	if x.Bytes() != 0 {
		t.Errorf("an index that was not asked takes %d bytes", x.Bytes())
	}
	const rows = 20_000
	padding := strings.Repeat(" ", 1000)
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // The second collection frees the contents of sync.Pools.
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	for _, filter := range []string{`{"id":1}`, `{"group":1}`, `{"flag":1}`, `{"author.name":1}`, `{"tags":{"$contains":1}}`, `{"$text":"n1"}`} {
		f := mustParse(t, filter)
		before, counted := heap(), x.Bytes()
		x.Rows(nil, f, rows, func(row uint32) (_, _ string) { return "", sample(row) + padding })
		took, reported := heap()-before, x.Bytes()-counted
		t.Logf("%s: heap %d, reported %d", filter, took, reported)
		if reported < took*4/5-20_000 || reported > took*3/2+bitmapRowBytes*rows {
			t.Errorf("a column of %s took %d bytes, and reports %d", filter, took, reported)
		}
	}
	runtime.KeepAlive(x)
}

func BenchmarkMatch(b *testing.B) {
	doc := sample(77777)
	for _, filter := range []string{`{"id":1}`, `{"lang":"en"}`, `{"group":"g77","flag":false,"lang":"en"}`, `{"score":{"$gt":0.5}}`, `{"author.name":"n777"}`, `{"tags":{"$contains":"t0"}}`, `{"author":{"name":"n777"}}`} {
		f := mustParse(b, filter)
		b.Run(filter, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				f.Match("", doc)
			}
		})
	}
}

func BenchmarkParse(b *testing.B) {
	raw := []byte(`{"lang":"en","score":{"$gte":1,"$lt":2.5},"$or":[{"a":1},{"tags":{"$contains":"x"}}]}`)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := Parse(raw); err != nil {
			b.Fatal(err)
		}
	}
}

const benchRows = 100_000

// BenchmarkColumn measures the cost per row of the first filter on a path.
func BenchmarkColumn(b *testing.B) {
	docs := samples(benchRows)
	for _, filter := range []string{`{"id":1}`, `{"group":"g07"}`, `{"flag":true}`, `{"lang":"en"}`, `{"author.name":"n1"}`, `{"tags":{"$contains":"t1"}}`, `{"tags":["t1"]}`, `{"missing":1}`, `{}`} {
		f := mustParse(b, filter)
		b.Run(filter, func(b *testing.B) {
			b.ReportAllocs()
			bytes := int64(0)
			for b.Loop() {
				x := NewIndex()
				x.Rows(nil, f, benchRows, from(docs))
				bytes = x.Bytes()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/benchRows, "ns/row")
			b.ReportMetric(float64(bytes)/benchRows, "bytes/row")
		})
	}
}

// BenchmarkRows queries an index that already covers all rows.
func BenchmarkRows(b *testing.B) {
	docs := samples(benchRows)
	x := NewIndex()
	var dst Bitmap
	for _, filter := range []string{
		`{"id":1}`, `{"group":"g07"}`, `{"group":{"$ne":"g07"}}`, `{"flag":true}`, `{"group":{"$in":["g01","g02","g03"]}}`, `{"group":"g07","flag":false}`,
		`{"group":{"$lt":"g50"}}`, `{"id":{"$lt":1000}}`, `{"id":{"$lt":90000}}`, `{"score":{"$gte":100.5,"$lt":90000}}`, `{"tags":{"$contains":"t1"}}`, `{}`,
	} {
		f := mustParse(b, filter)
		rows := x.Rows(nil, f, benchRows, from(docs)).Count()
		b.Run(filter+"="+strconv.Itoa(rows), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				dst = x.Rows(dst, f, benchRows, from(docs))
			}
		})
	}
}
