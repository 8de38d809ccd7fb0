package client_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
)

// waiters waits until a lock has n documents, and returns them.
func waiters(t *testing.T, c *client.Client, name string, n int) (docs []client.Document) {
	t.Helper()
	clienttest.WaitFor(t, "the waiters", func() error {
		docs = nil
		for doc, err := range c.Documents("locks").Find(t.Context(), client.Filter{"name": name}) {
			must(t, err)
			docs = append(docs, doc)
		}
		if len(docs) != n {
			return fmt.Errorf("there are %d, want %d", len(docs), n)
		}
		return nil
	})
	return docs
}

func mustBe(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("error %v, want %v", err, want)
	}
}

func TestLock(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	c, other := cluster.Client(), cluster.Client()
	t.Run("excludes", func(t *testing.T) { testLockExcludes(t, c, other) })
	t.Run("order", func(t *testing.T) { testLockOrder(t, c, other) })
	t.Run("renewal", func(t *testing.T) { testLockRenewal(t, c) })

	// A holder that cannot reach the cluster gives the lock up by itself.
	lock, err := c.Lock(testContext(t), "cut off", 500*time.Millisecond)
	must(t, err)
	cluster.Leader().Stop()
	<-lock.Context().Done()
	mustBe(t, context.Cause(lock.Context()), client.ErrLockLost)
}

func testLockExcludes(t *testing.T, clients ...*client.Client) {
	ctx := testContext(t)
	var holders atomic.Int32
	var newest atomic.Uint64
	var running sync.WaitGroup
	for i := range 6 {
		running.Go(func() {
			c := clients[i%len(clients)].WithKey("ignored by locks")
			for range 10 {
				lock, err := c.Lock(ctx, "shared", time.Hour)
				if err != nil {
					t.Error(err)
					return
				}
				if n, before := holders.Add(1), newest.Swap(lock.Token()); n != 1 || before >= lock.Token() {
					t.Errorf("%d holders, token %d after %d", n, lock.Token(), before)
				}
				var tx client.Tx
				tx.CheckLock(lock)
				err = c.WithKey("").Commit(ctx, &tx)
				holders.Add(-1)
				if err := errors.Join(err, lock.Unlock(ctx), lock.Unlock(ctx)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	running.Wait()
}

// testLockOrder queues four waiters. The first gives up, and the second loses its place.
func testLockOrder(t *testing.T, c, other *client.Client) {
	ctx := testContext(t)
	holder, err := c.Lock(ctx, "order", time.Hour)
	must(t, err)
	impatient, giveUp := context.WithCancel(ctx)
	defer giveUp()
	results := make(chan string, 4)
	for i, ctx := range []context.Context{impatient, ctx, ctx, ctx} {
		go func() {
			lock, err := other.Lock(ctx, "order", time.Hour)
			results <- fmt.Sprint(i, " ", err)
			if err == nil {
				_ = lock.Unlock(ctx) // the next result depends on it
			}
		}()
		waiters(t, c, "order", i+2)
	}
	giveUp()
	if got := <-results; got != "0 context canceled" {
		t.Fatal(got)
	}
	docs := waiters(t, c, "order", 4)
	for _, doc := range []client.Document{docs[1], docs[0]} { // the second waiter, then the holder
		_, err = c.Documents("locks").Delete(ctx, doc.ID)
		must(t, err)
	}
	got := []string{<-results, <-results, <-results}
	if got[0] != "2 <nil>" || !slices.Contains(got, "1 <nil>") || !slices.Contains(got, "3 <nil>") {
		t.Errorf("holders: %q", got)
	}
	var tx client.Tx
	tx.CheckLock(holder)
	mustBe(t, c.Commit(ctx, &tx), client.ErrRevisionMismatch)
	mustBe(t, holder.Unlock(ctx), client.ErrLockLost)
	waiters(t, c, "order", 0)
}

// testLockRenewal takes a short lock, again if a busy machine loses it, until it was renewed.
func testLockRenewal(t *testing.T, c *client.Client) {
	ctx := testContext(t)
	for renewed := false; !renewed; {
		lock, err := c.Lock(ctx, "short", 300*time.Millisecond)
		must(t, err)
		for e, err := range c.Stream(ctx, client.Events{After: lock.Token(), Collection: "locks"}) {
			must(t, err)
			renewed = e.Type == client.StateTouched && !e.Expires.IsZero()
			break
		}
		_ = lock.Unlock(ctx)
	}
}
