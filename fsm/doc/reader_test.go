package doc_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
)

// TestConcurrentReaders writes the same new version to all documents in every entry. Each reader must see a
// single version, while rows are replaced, segments are rebuilt and cached indexes are shared.
func TestConcurrentReaders(t *testing.T) {
	t.Parallel()
	const documents, entries, readers = 300, 60, 2
	var (
		mu     sync.RWMutex
		store  = state.New()
		index  = doc.New(store, nil)
		change record.Change
		offset uint64
	)
	write := func(version int) {
		change.Reset(1, change.Offset)
		for i := range documents {
			store.Put(&change, &record.StatePut{Key: fmt.Appendf(nil, "doc:c:%04d", i), Value: fmt.Appendf(nil, `{"v":"%d","i":%d}`, version, i)})
		}
		mu.Lock()
		defer mu.Unlock()
		store.Commit(func(old, item *state.Item) { index.Replace(change.Offset, old, item) })
		offset = change.Offset
	}
	write(0)
	index.OrderAll()
	backwards, err := filter.ParseSort([]string{"-i"})
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	var wg sync.WaitGroup
	for range readers {
		wg.Go(func() {
			for running := true; running; {
				select {
				case <-done:
					running = false
				default:
				}
				mu.RLock()
				item, _ := store.Get("doc:c:0000", 1)
				version, _ := filter.Lookup(item.Value(), "v")
				f, _ := filter.Parse([]byte(`{"v":` + version + `}`))
				finds := map[*filter.Sort]*doc.Reader{}
				for _, sort := range []*filter.Sort{nil, backwards} {
					finds[sort] = index.Reader("c", offset, 1)
					index.Prepare(finds[sort], f, sort)
				}
				size := index.Size()
				mu.RUnlock()
				for sort, reader := range finds {
					findVersion(t, reader, &doc.Query{Filter: f, Sort: sort, Limit: documents}, version)
				}
				if n := size(); n < documents*16 {
					t.Errorf("the index takes %d bytes", n)
				}
			}
		})
	}
	for version := range entries {
		write(version + 1)
	}
	close(done)
	wg.Wait()
}

// findVersion checks that both a find and a lookup of the "docidx:" key return all documents with the given
// version.
func findVersion(t *testing.T, reader *doc.Reader, q *doc.Query, version string) {
	documents := q.Limit
	found, more, err := reader.Find(t.Context(), q)
	if err != nil || more || len(found) != documents {
		t.Errorf("version %s: %d documents, %v, %v", version, len(found), more, err)
	} else if first := found[0].Key(); (first == "doc:c:0000") != (q.Sort == nil) {
		t.Errorf("version %s sorted by %q begins with %s", version, q.Sort, first)
	}
	key := "docidx:c:v:" + version[1:len(version)-1]
	if items, err := reader.Lookup(t.Context(), []string{key}, nil); err != nil || items[key] == nil || len(items[key].Value()) != len(`{"ids":[]}`)+documents*len(`"0000",`)-1 {
		t.Errorf("%s is %v, %v", key, items, err)
	}
}

// TestScanEndsWithItsContext checks that canceling a request stops its scan.
func TestScanEndsWithItsContext(t *testing.T) {
	t.Parallel()
	store := state.New()
	var change record.Change
	store.Put(&change, &record.StatePut{Key: []byte("doc:c:1"), Value: []byte(`{"a":"b"}`)})
	store.Commit(nil)
	index := doc.New(store, nil)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	reader := index.Reader("c", 1, 1)
	if _, _, err := reader.Find(ctx, &doc.Query{Limit: 1}); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	if _, err := reader.Lookup(ctx, []string{"docidx:c:a:b"}, nil); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	if _, _, err := index.Keys("", "", 1, 1, 1, state.AllKeys).List(ctx, 1, nil); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}
