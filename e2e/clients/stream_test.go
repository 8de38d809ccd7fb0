package clients_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
)

// TestStreamOverReconnects follows concurrent writes over connections that are cut
// repeatedly, and compares the events with each node's log, byte for byte.
func TestStreamOverReconnects(t *testing.T) {
	t.Parallel()
	cluster, ctx := clienttest.Start(t, 3), testContext(t)
	c := cluster.Client()
	const events, reconnects = 1600, 100
	wrote := make(chan error, 1)
	go func() {
		var err error
		for i := 0; i < events && err == nil; i += 20 {
			var batch client.Batch
			for j := range 20 {
				batch.Put(fmt.Sprintf("k%d", j), strings.Repeat("x", (i+j)%90))
			}
			err = c.Write(ctx, &batch)
		}
		wrote <- err
	}()

	cut, proxies := throughProxies(t, cluster, between(300, 2500))
	var seen []client.Event
	for event, err := range cut.Stream(ctx, client.Events{}) {
		must(t, err)
		if seen = append(seen, event); event.Offset >= events {
			break
		}
	}
	must(t, <-wrote)
	if n := cuts(proxies); n < reconnects {
		t.Errorf("only %d connections were cut", n)
	}

	for _, m := range cluster.Members() {
		i := 0
		for event, err := range c.At(m.URL).Stream(ctx, client.Events{}) {
			must(t, err)
			if i >= len(seen) || event.Offset != uint64(i+1) || seen[i].Offset != event.Offset || string(seen[i].Raw) != string(event.Raw) {
				t.Fatalf("event %d of %s: %s", i, m.ID, event.Raw)
			}
			i++
			if i == events {
				break
			}
		}
	}
	if len(seen) != events {
		t.Errorf("%d events were seen, want %d", len(seen), events)
	}
}

func TestStreamFilters(t *testing.T) {
	t.Parallel()
	cluster, ctx := clienttest.Start(t, 3), testContext(t)
	c := cluster.Client()
	_, err := c.Put(ctx, "before", 1)
	must(t, err)
	got := make(chan client.Event)
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() {
		for event, err := range c.Stream(ctx, client.Events{After: client.Now, KeyPrefix: "job:", Types: []string{client.StateUpdated, client.StateDeleted}, Progress: true}) {
			if err != nil {
				ended <- err
				return
			}
			got <- event
		}
	}()
	if e := <-got; e.Type != client.Progress || e.Offset != 1 {
		t.Errorf("at the start: %+v", e)
	}
	_, err = c.Put(ctx, "other", 1)
	must(t, err)
	_, err = c.Put(ctx, "job:1", []int{1, 2}, client.TTL(time.Hour))
	must(t, err)
	var value []int
	if e := <-got; e.Decode(&value) != nil || len(value) != 2 || e.Type != client.StateUpdated || e.Offset != 3 || e.Key != "job:1" ||
		e.Revision != 1 || time.Until(e.Expires) < 50*time.Minute || time.Since(e.Time).Abs() > time.Hour {
		t.Errorf("updated: %+v", e)
	}
	_, err = c.Delete(ctx, "job:1")
	must(t, err)
	if e := <-got; e.Type != client.StateDeleted || e.Reason != "explicit" || e.Offset != 4 {
		t.Errorf("deleted: %+v", e)
	}
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("the end: %v", err)
	}
	for _, err := range c.Stream(testContext(t), client.Events{Types: []string{}}) {
		if !errors.Is(err, client.ErrInvalidArgument) {
			t.Errorf("no type at all: %v", err)
		}
	}
}

// TestTokenExpires checks that an expired token ends a stream, since no other node would
// accept it.
func TestTokenExpires(t *testing.T) {
	t.Parallel()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Kiss-Node", "n1")
		fmt.Fprint(w, "event: expired\ndata: {}\n\n")
	}))
	defer node.Close()
	for event, err := range open(t, client.Config{APIKey: "a.b.c"}, node.URL).Stream(t.Context(), client.Events{}) {
		if !errors.Is(err, client.ErrUnauthorized) {
			t.Errorf("got %+v, %v; want ErrUnauthorized", event, err)
		}
	}
}
