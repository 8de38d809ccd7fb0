package clients_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
)

// testContext returns a context with a generous deadline.
func testContext(t *testing.T) context.Context {
	t.Helper()
	// The timeout must cover a whole test on a busy machine.
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestState(t *testing.T) {
	t.Parallel()
	c, ctx := clienttest.Start(t, 3).Client(), testContext(t)
	type job struct{ State string }
	const key = "job/1 & <ñ>%2F"
	written, err := c.Put(ctx, key, job{"<waiting>"}, client.IfAbsent(), client.TTL(time.Hour))
	must(t, err)
	if written.Revision != 1 || written.Key != key || time.Until(written.Expires) < 50*time.Minute {
		t.Errorf("written: %+v", written)
	}
	// Read from each of the three nodes twice. Every read must see the write.
	for range 6 {
		item, err := c.Get(ctx, key)
		must(t, err)
		var got job
		must(t, item.Decode(&got))
		if got.State != "<waiting>" || string(item.Value) != `{"State":"<waiting>"}` || item.Revision != 1 {
			t.Errorf("read: %+v, %s", item, item.Value)
		}
	}
	if _, err := c.Put(ctx, key, 1, client.IfAbsent()); !errors.Is(err, client.ErrRevisionMismatch) {
		t.Errorf("a second first write: %v", err)
	}
	if _, err := c.Delete(ctx, key, client.IfRevision(7)); !errors.Is(err, client.ErrRevisionMismatch) {
		t.Errorf("a delete of another revision: %v", err)
	}
	deleted, err := c.Delete(ctx, key, client.IfRevision(1))
	if err != nil || !deleted {
		t.Errorf("delete: %v, %v", deleted, err)
	}
	_, err = c.Linearizable().Get(ctx, key)
	var refused *client.Error
	if !errors.Is(err, client.ErrNotFound) || !errors.As(err, &refused) || refused.Offset != c.Offset() || refused.Node == "" {
		t.Errorf("a key that is gone: %#v", err)
	}
	for _, key := range []string{".", "..", "a/../b", "%2e"} {
		if _, err := c.Put(ctx, key, key); err != nil {
			t.Errorf("key %q: %v", key, err)
		}
		if item, err := c.Get(ctx, key); err != nil || item.Key != key {
			t.Errorf("key %q: %+v, %v", key, item, err)
		}
	}
	if _, err := c.Get(ctx, ""); !errors.Is(err, client.ErrInvalidArgument) {
		t.Errorf("no key at all: %v", err)
	}
}

func TestListAndBatch(t *testing.T) {
	t.Parallel()
	cluster, ctx := clienttest.Start(t, 1), testContext(t)
	c, err := client.Open(client.Config{Endpoints: cluster.URLs(), PageSize: 7})
	must(t, err)
	t.Cleanup(c.Close)
	var batch client.Batch
	var want []string
	for i := range 30 {
		want = append(want, fmt.Sprintf("k/%02d", i))
		batch.Put(want[i], i)
	}
	refused := batch.Put("k/00", "again", client.IfRevision(9))
	must(t, c.Write(ctx, &batch))
	if !errors.Is(refused.Err, client.ErrRevisionMismatch) {
		t.Errorf("refused: %v", refused.Err)
	}
	list := func(limit int) (got []string) {
		for item, err := range c.List(ctx, "k/") {
			must(t, err)
			if got = append(got, item.Key); len(got) == limit {
				break
			}
		}
		return got
	}
	if got := list(0); !slices.Equal(got, want) {
		t.Errorf("listed %v", got)
	}
	if got := list(9); !slices.Equal(got, want[:9]) {
		t.Errorf("a loop that was left: %v", got)
	}

	atomic := client.Batch{Atomic: true}
	first := atomic.Put("all", 1)
	atomic.Put("k/00", 1, client.IfAbsent())
	err = c.Write(ctx, &atomic)
	var at *client.Error
	if !errors.As(err, &at) || at.Code != client.ErrRevisionMismatch || at.Operation != 1 || first.Revision != 0 {
		t.Errorf("an atomic batch: %v, %+v", err, first)
	}
	if _, err := c.Get(ctx, "all"); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("half of an atomic batch: %v", err)
	}
}

func TestUpdate(t *testing.T) {
	t.Parallel()
	c, ctx := clienttest.Start(t, 3).Client(), testContext(t)
	const workers, rounds = 4, 10
	done := make(chan error, workers)
	for range workers {
		go func() {
			for range rounds {
				if err := increment(ctx, c, "n"); err != nil {
					done <- err
					return
				}
			}
			done <- nil
		}()
	}
	for range workers {
		must(t, <-done)
	}
	item, err := c.Get(ctx, "n")
	must(t, err)
	if string(item.Value) != fmt.Sprint(workers*rounds) {
		t.Errorf("counted to %s, want %d", item.Value, workers*rounds)
	}
}

func increment(ctx context.Context, c *client.Client, key string) error {
	_, err := c.Update(ctx, key, func(old client.Item) (any, error) {
		n := 0
		if old.Revision == 0 {
			return 1, nil
		}
		err := old.Decode(&n)
		return n + 1, err
	})
	return err
}

func TestVectors(t *testing.T) {
	t.Parallel()
	c, ctx := clienttest.Start(t, 3).Client(), testContext(t)
	v := c.Vectors("articles")
	must(t, v.Create(ctx, 3, client.Cosine))
	if err := v.Create(ctx, 3, client.Cosine); !errors.Is(err, client.ErrAlreadyExists) {
		t.Errorf("a collection that is there: %v", err)
	}
	type meta map[string]string
	must(t, v.Add(ctx, client.Point{ID: "a", Vector: []float32{1, 0, 0.1}, Meta: meta{"lang": "es"}}))
	refused, err := v.UpsertBatch(ctx, []client.Point{
		{ID: "b", Vector: []float32{0, 1, 0}, Meta: meta{"lang": "en"}}, {ID: "c", Vector: []float32{1}}, {ID: "d", Vector: []float32{0, 0, 1}}})
	if err != nil || len(refused) != 3 || refused[0] != nil || !errors.Is(refused[1], client.ErrDimMismatch) || refused[2] != nil {
		t.Errorf("batch: %v, %v", refused, err)
	}
	must(t, v.Update(ctx, client.Point{ID: "d", Meta: meta{"lang": "es"}}))
	for range 3 {
		hits, err := v.Search(ctx, client.Search{Vector: []float32{1, 0, 0.2}, K: 5, Filter: client.Filter{"lang": "es"}, WithMeta: true})
		if err != nil || len(hits) != 2 || hits[0].ID != "a" || hits[1].ID != "d" || string(hits[0].Meta) != `{"lang":"es"}` {
			t.Errorf("hits: %+v, %v", hits, err)
		}
	}
	p, err := v.Get(ctx, "a")
	must(t, err)
	var of meta
	if err := p.DecodeMeta(&of); err != nil || of["lang"] != "es" || !slices.Equal(p.Vector, []float32{1, 0, 0.1}) {
		t.Errorf("point: %+v, %v", p, err)
	}
	if refused, err := v.DeleteBatch(ctx, []string{"b", "none"}); err != nil || len(refused) != 2 || refused[0] != nil || !errors.Is(refused[1], client.ErrNotFound) {
		t.Errorf("delete: %v, %v", refused, err)
	}
	must(t, v.Delete(ctx, "d"))
	must(t, v.Upsert(ctx, client.Point{ID: "t", Vector: []float32{0, 1, 0}, Meta: meta{"lang": "fr"}, TTL: time.Hour}))
	if p, err := v.Get(ctx, "t"); err != nil || time.Until(p.Expires) < 50*time.Minute {
		t.Errorf("point: %+v, %v", p, err)
	}
	found, err := v.SearchBatch(ctx, []client.Search{{Vector: []float32{0, 1, 0}, K: 5, MinScore: new(0.5)}, {Vector: []float32{1, 0, 0}, K: 1}})
	if err != nil || len(found) != 2 || len(found[0]) != 1 || found[0][0].ID != "t" || len(found[1]) != 1 || found[1][0].ID != "a" {
		t.Errorf("hits: %+v, %v", found, err)
	}
	hits, err := v.Search(ctx, client.Search{Vector: []float32{1, 0, 0}, Text: "FR", K: 2})
	if err != nil || len(hits) != 2 || hits[0].ID != "t" {
		t.Errorf("hits by vector and text: %+v, %v", hits, err)
	}
	if n, err := v.DeleteMatching(ctx, client.Filter{"lang": "fr"}); err != nil || n != 1 {
		t.Errorf("%d deleted, %v", n, err)
	}
	one, err := v.Describe(ctx)
	must(t, err)
	all, err := c.Collections(ctx)
	must(t, err)
	if len(all) != 1 || all[0].Name != "articles" || one.Name != "articles" || one.Count != 1 || all[0].Count != 1 || one.Dim != 3 || one.Metric != client.Cosine {
		t.Errorf("collection: %+v and %+v", one, all)
	}
	_, err = v.Vacuum(ctx)
	must(t, err)
	must(t, v.Drop(ctx))
	if _, err := v.Describe(ctx); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("a collection that is gone: %v", err)
	}
}

func TestCluster(t *testing.T) {
	t.Parallel()
	cluster, ctx := clienttest.Start(t, 3), testContext(t)
	c := cluster.Client()
	next := cluster.Followers()[0]
	must(t, c.MoveLeader(ctx, next.ID))
	clienttest.WaitFor(t, "the new leader", func() error {
		view, err := c.Cluster(ctx)
		if err == nil && view.Leader != next.ID {
			err = fmt.Errorf("it is %q", view.Leader)
		}
		return err
	})
	_, err := c.Put(ctx, "k", 1)
	must(t, err)
	sum, err := c.Checksum(ctx)
	must(t, err)
	for _, m := range cluster.Members() {
		clienttest.WaitFor(t, "the checksum of "+m.ID, func() error {
			sums, err := c.At(m.URL).Checksums(ctx)
			if err == nil && !slices.Contains(sums, sum) {
				err = fmt.Errorf("%v has no %v", sums, sum)
			}
			return err
		})
		if report, err := c.At(m.URL).Ready(ctx); err != nil || report == "" {
			t.Errorf("ready: %q, %v", report, err)
		}
	}
}
