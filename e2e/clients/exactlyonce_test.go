package clients_test

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
)

// TestResponseCutAtEveryByte cuts the first response to a write at each byte in turn. The
// retried write must take effect once.
func TestResponseCutAtEveryByte(t *testing.T) {
	t.Parallel()
	node, stop, err := clienttest.Serve()
	must(t, err)
	t.Cleanup(stop)
	ctx := testContext(t)
	// budgets holds the number of response bytes that each upcoming connection may carry.
	budgets := make(chan int64, 2)
	p := newProxy(t, node, func() int64 { return <-budgets })
	c, err := client.Open(client.Config{Endpoints: []string{p.url}, HTTP: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}})
	must(t, err)
	t.Cleanup(c.Close)
	c = c.At(p.url)
	written := uint64(0)
	for size := int64(0); p.cuts.Load() == size; size++ {
		for len(budgets) > 0 {
			// Discard any budget that the previous iteration did not use.
			<-budgets
		}
		budgets <- size
		budgets <- -1
		written++
		item, err := c.Put(ctx, "k", size)
		if err != nil || item.Revision != written || c.Offset() != written {
			t.Fatalf("cut after %d bytes: revision %d, offset %d, want %d: %v", size, item.Revision, c.Offset(), written, err)
		}
	}
	if written < 100 {
		t.Errorf("an answer has %d bytes", written)
	}
}

// TestIncrementsSurviveFailover increments counters while leaders are killed, paused and
// partitioned. No call may fail, and every increment must take effect once.
func TestIncrementsSurviveFailover(t *testing.T) {
	if testing.Short() {
		t.Skip("takes several elections")
	}
	t.Parallel()
	cluster, ctx := clienttest.Start(t, 3), testContext(t)
	c := cluster.Client()
	const workers = 6
	counting, stopCounting := context.WithCancel(ctx)
	type count struct {
		n   int
		err error
	}
	counts := make([]chan count, workers)
	for i := range counts {
		counts[i] = make(chan count, 1)
		go func() {
			var done count
			for ; counting.Err() == nil && done.err == nil; done.n++ {
				done.err = increment(ctx, c, fmt.Sprintf("n%d", i%2))
			}
			counts[i] <- done
		}()
	}
	// progress waits until the counters have advanced.
	progress := func() {
		t.Helper()
		from := c.Offset()
		clienttest.WaitFor(t, "more increments", func() error {
			if at := c.Offset(); at < from+50 {
				return fmt.Errorf("offset %d, %d before", at, from)
			}
			return nil
		})
	}
	progress()
	for _, fault := range []struct{ do, undo func(*clienttest.Member) }{
		{(*clienttest.Member).Kill, (*clienttest.Member).Restart},
		{(*clienttest.Member).Pause, (*clienttest.Member).Resume},
		{cluster.Partition, cluster.Heal},
		{(*clienttest.Member).Stop, (*clienttest.Member).Restart},
	} {
		leader := cluster.Leader()
		start := time.Now()
		fault.do(leader)
		progress()
		t.Logf("went on %v after the loss of %s", time.Since(start).Round(time.Millisecond), leader.ID)
		fault.undo(leader)
		cluster.WaitReady()
		progress()
	}
	stopCounting()
	want := map[string]int{}
	for i := range counts {
		done := <-counts[i]
		if done.err != nil {
			t.Errorf("worker %d: %v", i, done.err)
		}
		want[fmt.Sprintf("n%d", i%2)] += done.n
	}
	for key, n := range want {
		item, err := c.Linearizable().Get(ctx, key)
		must(t, err)
		if string(item.Value) != fmt.Sprint(n) {
			t.Errorf("%s counted to %s, acknowledged were %d", key, item.Value, n)
		}
	}
}
