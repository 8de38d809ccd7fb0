package doc_test

import (
	"context"
	"fmt"
	"reflect"
	"runtime"
	"runtime/metrics"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/cache"
	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/search"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/resources"
)

// TestWordsOnSeveralCores checks that a read builds the same indexes and has the same result on one core and on several.
func TestWordsOnSeveralCores(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2 * resources.Cores())) // A node has spare processors too.
	if resources.BulkCores() < 2 {
		t.Skip("this machine has only one core")
	}
	store, change := state.New(), record.Change{}
	for i := range 13_000 {
		value := fmt.Appendf(nil, `{"title":"t%d","text":"w%d w%d w%d"}`, i%701, i%7, i%101, i%1009)
		change.Reset(1, change.Offset)
		store.Put(&change, &record.StatePut{Key: fmt.Append(nil, "doc:c:", i), Value: value})
		store.Commit(func(_, _ *state.Item) {})
	}
	for name, read := range wordReads(t) {
		run := func(c *cache.Cache) (result any, bytes int64) {
			r := doc.New(store, c).Reader("c", change.Offset, change.Time)
			defer runtime.KeepAlive(r) // The indexes leave the cache when r is garbage collected.
			result, err := read(t.Context(), r)
			if err != nil {
				t.Fatal(err)
			}
			return result, c.Stats().Bytes
		}
		small := cache.New()
		small.SetLimit(100 << 20) // This is enough for the indexes, but not for two builds at once.
		want, wantBytes := run(small)
		before := goroutinesCreated()
		got, bytes := run(cache.New())
		if goroutinesCreated() < before+2 {
			t.Errorf("%s has built its indexes on one core", name)
		}
		if !reflect.DeepEqual(got, want) || bytes != wantBytes {
			t.Errorf("%s: %v with %d bytes of indexes, want %v with %d", name, got, bytes, want, wantBytes)
		}
	}
}

func goroutinesCreated() uint64 {
	sample := []metrics.Sample{{Name: "/sched/goroutines-created:goroutines"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

type wordRead func(context.Context, *doc.Reader) (any, error)

func wordReads(t *testing.T) map[string]wordRead {
	f, err := filter.Parse([]byte(`{"$text":"w10*"}`))
	if err != nil {
		t.Fatal(err)
	}
	searchFor := func(text string) wordRead {
		q, err := search.Parse(text, search.Options{Weights: map[string]float64{"title": 2, "text": 1}})
		if err != nil {
			t.Fatal(err)
		}
		return func(ctx context.Context, r *doc.Reader) (any, error) {
			return r.Search(ctx, &doc.Search{Text: q, Filter: f, Limit: 1000})
		}
	}
	return map[string]wordRead{
		"search":       searchFor("w3 t5* w100"),
		"empty search": searchFor(""),
		"count":        func(ctx context.Context, r *doc.Reader) (any, error) { return r.Count(ctx, f) },
		"find": func(ctx context.Context, r *doc.Reader) (any, error) {
			found, _, err := r.Find(ctx, &doc.Query{Filter: f, Limit: 1000})
			return found, err
		},
	}
}
