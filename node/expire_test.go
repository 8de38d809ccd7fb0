package node

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// waitingContext calls waits whenever Done is called. A write calls Done when it starts to wait for its result,
// so the test can tell that the write has been queued.
type waitingContext struct {
	context.Context //nolint:containedctx // the type is itself a context
	waits           func()
}

func (c waitingContext) Done() <-chan struct{} {
	c.waits()
	return c.Context.Done()
}

// TestRenewalThatWaitsCounts checks that a key survives if its deadline passes while its renewal waits in
// the write queue. It stalls the state machine to make the renewal wait.
func TestRenewalThatWaitsCounts(t *testing.T) {
	t.Parallel()
	const ttl = 10
	var (
		elapsed atomic.Int64 // time on the store's clock, which only the test advances
		stall   atomic.Bool
		writes  sync.WaitGroup
	)
	start, stalled, resume := time.Now(), make(chan struct{}), make(chan struct{})
	n := open(t, func(s *settings) {
		s.Steady = func() time.Duration { return time.Duration(elapsed.Load()) }
		s.Wall = func() time.Time { return start.Add(time.Duration(elapsed.Load())) }
		s.Failpoint = func(p failpoint.Point) error {
			if p.Name == failpoint.BeforeApply && stall.CompareAndSwap(true, false) {
				close(stalled)
				<-resume
			}
			return nil
		}
	})
	lease := func(key string, ifRevision uint64) record.StatePut {
		return record.StatePut{Key: []byte(key), Value: []byte("1"), TTL: record.Some(ttl), IfRevision: record.Some(ifRevision)}
	}
	queue := func(p record.StatePut) {
		queued := make(chan struct{})
		ctx := waitingContext{timeout(t), sync.OnceFunc(func() { close(queued) })}
		writes.Go(func() {
			if _, err := n.State.Put(ctx, p, nil); err != nil {
				t.Errorf("%s: %v", p.Key, err)
			}
		})
		<-queued
	}
	queue(lease("renewed", 0))
	queue(lease("abandoned", 0))
	writes.Wait()
	testenv.WaitFor(t, func() error {
		if usedFormat(n.fsm) < record.FormatLag {
			return errors.New("entries cannot lag yet")
		}
		return nil
	})

	stall.Store(true)
	queue(put("slow", "1"))
	<-stalled
	queue(lease("renewed", 1))
	const wait = 2 * ttl * time.Millisecond
	// Sleep as well, because the write queue measures waiting time with the real clock, not with elapsed.
	<-time.After(wait)
	elapsed.Add(int64(wait))
	queue(lease("late", 0))
	close(resume)
	writes.Wait()

	testenv.WaitFor(t, func() error {
		if _, _, err := n.State.Get(t.Context(), "abandoned", Read{}); !fault.Is(err, fault.NotFound) {
			return errors.New("the key that was not renewed has not expired")
		}
		return nil
	})
	for _, key := range []string{"renewed", "late"} {
		if item, _, err := n.State.Get(t.Context(), key, Read{}); err != nil || int64(item.ExpiresAt) != n.fsm.Now()+ttl {
			t.Errorf("%s: %+v, %v; want it to expire at %d", key, item, err, n.fsm.Now()+ttl)
		}
	}
}

// TestLinearizableReadAfterPause checks that a linearizable read does not return a key that has expired while the
// machine was suspended. The timer of the expirer has not fired yet at that point.
func TestLinearizableReadAfterPause(t *testing.T) {
	t.Parallel()
	var paused atomic.Int64
	start := time.Now()
	n := open(t, func(s *settings) {
		s.Steady = func() time.Duration { return time.Since(start) + time.Duration(paused.Load()) }
	})
	session := put("session", "1")
	session.TTL = record.Some(uint64(time.Hour.Milliseconds()))
	if _, err := n.State.Put(timeout(t), session, nil); err != nil {
		t.Fatal(err)
	}
	paused.Store(int64(2 * time.Hour))
	if _, _, err := n.State.Get(timeout(t), "session", Read{Linearizable: true}); !fault.Is(err, fault.NotFound) {
		t.Errorf("the read returned %v, want not_found", err)
	}
}
