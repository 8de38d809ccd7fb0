package clients_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/api"
	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
)

// waiters waits until exactly n clients hold or wait for the named lock. Each of them has a document in the
// collection "locks", and waiters returns these documents.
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

// signToken returns a token with the claims in the JSON text. It is signed with casesKey and valid for an
// hour.
func signToken(t *testing.T, text string) string {
	t.Helper()
	var claims access.Claims
	must(t, json.Unmarshal([]byte(text), &claims))
	claims.ExpiresAt = jwt.NewNumericDate(time.Now().Add(time.Hour))
	token, err := access.Sign(casesKey, claims)
	must(t, err)
	return token
}

func TestLock(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1, clienttest.Options{API: func(cfg *api.Config) { cfg.APIKey = casesKey }})
	open := func(credential string) *client.Client {
		c, err := client.Open(client.Config{Endpoints: cluster.URLs(), APIKey: credential})
		must(t, err)
		t.Cleanup(c.Close)
		return c
	}
	c, other := open(casesKey), open(signToken(t, `{"rules":[{"resource":"doc/locks","allow":["read","create","update","delete"],"where":{"name":{"$in":["shared","order"]}}}]}`))
	t.Run("excludes", func(t *testing.T) { testLockExcludes(t, c, other) })
	t.Run("order", func(t *testing.T) { testLockOrder(t, c, other) })
	t.Run("renewal", func(t *testing.T) { testLockRenewal(t, c) })

	_, err := open(signToken(t, `{"rules":[{"resource":"doc/locks","allow":["create"]}]}`)).Lock(testContext(t), "unreadable", time.Hour)
	mustBe(t, err, client.ErrForbidden)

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

// testLockOrder checks that a lock is granted in the order of the requests. Of four waiting clients, the
// first cancels its request and the second has its document deleted, so the third must get the lock next.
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
				// If Unlock fails, the next waiter's result reveals it.
				_ = lock.Unlock(ctx)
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

// testLockRenewal checks that a lock with a short TTL is renewed. It tries again if a busy machine loses
// the lock before the renewal.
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
