package doc_test

import (
	"context"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/cache"
	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// find runs q on the collection "people" once the ordered index is built, and returns the position of the
// next page.
func find(tb testing.TB, index *doc.Index, offset uint64, q *doc.Query) (next string) {
	tb.Helper()
	for {
		r := index.Reader("people", offset, 1)
		if built := index.Prepare(r, q.Filter, q.Sort); built != nil {
			<-built
			continue
		}
		items, more, err := r.Find(context.Background(), q)
		if err != nil {
			tb.Fatal(err)
		}
		if more {
			next = q.Next(items[len(items)-1])
		}
		return next
	}
}

// TestOrderedIndexIsAnEntryOfTheCache checks that the cache manages the memory of an ordered index that a
// find has built.
func TestOrderedIndexIsAnEntryOfTheCache(t *testing.T) {
	t.Parallel()
	const documents = 5000
	store, _, change := people(t, documents)
	c := cache.New()
	index, q := doc.New(store, c), &doc.Query{Limit: 20}
	q.Sort, _ = filter.ParseSort([]string{"-score"})
	q.Filter, _ = filter.Parse([]byte(`{"active":true,"score":{"$lt":50000}}`))
	rows := index.Size()()

	q.After = find(t, index, change.Offset, q)
	find(t, index, change.Offset, q)
	built := c.Stats().Bytes
	if built < 50*documents || built > 80*documents || store.IndexMemory() != 0 || index.Size()() != rows {
		t.Fatalf("%d bytes of cache, %d of data, %d of fields", built, store.IndexMemory(), index.Size()()-rows)
	}
	for i := range documents {
		write(store, index, change, documents+i)
	}
	if grown := c.Stats().Bytes; grown < built*19/10 {
		t.Errorf("%d bytes after as many inserts", grown)
	}

	c.SetLimit(built)
	testenv.Eventually(t, "the index is dropped", func() bool {
		ordered, _ := store.InOrder("people", filter.SpanOf(q.Sort, q.Filter).Order, 2*documents)
		return ordered == nil
	})
	if find(t, index, change.Offset, q) == "" || c.Stats().Bytes > built {
		t.Errorf("without room for the index: %+v", c.Stats())
	}
}

// TestLogAdoptsTheIndexOfAFind lets a find build an ordered index in this node's cache, and then declares the
// same index with a record.DocIndex. Before the declaration, the index is not replicated state, so updates
// must not use it. After the declaration, the store must own the index, and its memory must no longer count
// toward the cache.
func TestLogAdoptsTheIndexOfAFind(t *testing.T) {
	t.Parallel()
	store, _, change := people(t, 2000)
	c := cache.New()
	index, q := doc.New(store, c), &doc.Query{Limit: 20}
	q.Sort, _ = filter.ParseSort([]string{"age"})
	find(t, index, change.Offset, q)
	bytes := c.Stats().Bytes
	apply := func(op record.IndexOp) {
		store.ChangeIndex(change, &record.DocIndex{Op: op, Collection: "people", Order: q.Sort.Fields()})
	}

	apply(record.EnableIndex)
	span := filter.SpanOf(q.Sort)
	if store.Documents("people", 1).Span(&span, record.FormatPlans, nil) || len(store.Indexes("")) > 0 {
		t.Fatal("the state has an index that no record has declared")
	}
	apply(record.BuildIndex)
	find(t, index, change.Offset, q)
	if in := store.Indexes(""); len(in) != 1 || in[0].Enabled || in[0].Bytes != bytes || c.Stats().Bytes != 0 {
		t.Errorf("declared: %+v, with %d bytes of cache", in, c.Stats().Bytes)
	}
}
