package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// crowd is the number of concurrent calls in the tests of overload.
const crowd = 500

// busyCluster is a transport that simulates three nodes, which refuse calls with Retry-After when refuses says so.
type busyCluster struct {
	c        *Client
	start    time.Time
	refuses  func(node string, elapsed time.Duration) bool
	attempts atomic.Int64
}

// inBusyCluster runs test in simulated time.
func inBusyCluster(t *testing.T, refuses func(string, time.Duration) bool, test func(*testing.T, *busyCluster)) {
	synctest.Test(t, func(t *testing.T) {
		b := &busyCluster{start: time.Now(), refuses: refuses}
		var err error
		b.c, err = Open(Config{Endpoints: []string{"http://n1", "http://n2", "http://n3"}, HTTP: &http.Client{Transport: b}})
		if err != nil {
			t.Fatal(err)
		}
		defer b.c.Close()
		test(t, b)
	})
}

func (b *busyCluster) RoundTrip(req *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set("Kiss-Node", req.URL.Host)
	if !sleep(req.Context(), 20*time.Millisecond) {
		return nil, req.Context().Err()
	}
	isCall := strings.HasPrefix(req.URL.Path, "/v1/sql/") || strings.HasPrefix(req.URL.Path, "/v1/state/")
	if isCall {
		b.attempts.Add(1)
	}
	if isCall && b.refuses(req.URL.Host, time.Since(b.start)) {
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	fmt.Fprint(w, `{"error":"overloaded","message":"m"}`)
	return w.Result(), nil
}

// failures makes a crowd of calls within a second, each with the given patience, and returns how many have failed.
func (b *busyCluster) failures(patience time.Duration, call func(context.Context) error) int64 {
	var failed atomic.Int64
	var callers sync.WaitGroup
	for range crowd {
		callers.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), patience)
			defer cancel()
			if call(ctx) != nil {
				failed.Add(1)
			}
		})
		sleep(context.Background(), time.Second/crowd)
	}
	callers.Wait()
	return failed.Load()
}

func (b *busyCluster) query(ctx context.Context) error {
	_, err := b.c.Query(ctx, "SELECT 1")
	return err
}

func (b *busyCluster) begin(ctx context.Context) error {
	_, err := b.c.Begin(ctx, SQLTxOptions{})
	return err
}

func always(string, time.Duration) bool { return true }

func TestRetriesDoNotMultiplyAnOverload(t *testing.T) {
	for name, call := range map[string]func(*busyCluster, context.Context) error{
		"query": (*busyCluster).query, "begin": (*busyCluster).begin,
	} {
		inBusyCluster(t, always, func(t *testing.T, b *busyCluster) {
			b.failures(3*time.Second, func(ctx context.Context) error { return call(b, ctx) })
			sleep(t.Context(), 2*defaultRetryFor) // No call may be retried after its caller has left.
			if attempts := b.attempts.Load(); attempts > crowd*11/10 {
				t.Errorf("%d calls of %s have made %d attempts", crowd, name, attempts)
			}
			if unverified := b.c.core.nodes.unverified(); len(unverified) > 0 {
				t.Errorf("the overloaded node %s counts as down", unverified[0].url)
			}
		})
	}
}

func TestCallsOutlastAnOverload(t *testing.T) {
	for name, test := range map[string]struct {
		patience time.Duration
		refuses  func(string, time.Duration) bool
	}{
		"all nodes refuse for a second": {3 * time.Second, func(_ string, d time.Duration) bool { return d < time.Second }},
		"all nodes refuse for 50 s":     {time.Hour, func(_ string, d time.Duration) bool { return d < 50*time.Second }},
		"one node always refuses":       {time.Second, func(node string, _ time.Duration) bool { return node == "n1" }},
		"two nodes always refuse":       {time.Hour, func(node string, _ time.Duration) bool { return node != "n3" }},
	} {
		inBusyCluster(t, test.refuses, func(t *testing.T, b *busyCluster) {
			if failed := b.failures(test.patience, b.query); failed > 0 {
				t.Errorf("%s: %d of %d calls have failed", name, failed, crowd)
			}
		})
	}
}

func TestRenewalsDoNotWaitForTheBudget(t *testing.T) {
	inBusyCluster(t, always, func(t *testing.T, b *busyCluster) {
		b.failures(time.Second/2, func(ctx context.Context) error {
			_, err := b.c.Touch(ctx, "lease", time.Second)
			return err
		})
		if attempts := b.attempts.Load(); attempts != 2*crowd {
			t.Errorf("%d renewals have made %d attempts, but each must be retried at once", crowd, attempts)
		}
	})
}

// TestGivingUpClosesTheConnection covers both a small request and one that is too large to be sent inline.
func TestGivingUpClosesTheConnection(t *testing.T) {
	for _, size := range []int{1, 2 * maxInlineBody} {
		ctx, giveUp := context.WithCancel(t.Context())
		noticed := make(chan struct{})
		node := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPut {
				_, _ = io.Copy(io.Discard, r.Body)
				giveUp()
				<-r.Context().Done()
				close(noticed)
			}
		}))
		c, err := Open(Config{Endpoints: []string{node.URL}})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Put(ctx, "k", strings.Repeat("x", size)); !errors.Is(err, context.Canceled) {
			t.Errorf("the canceled put returns %v", err)
		}
		select {
		case <-noticed:
		case <-time.After(time.Minute):
			t.Fatalf("the node has not noticed that the caller of a put of %d bytes has left", size)
		}
		c.Close()
		node.Close()
	}
}
