package httpd

import (
	"io"
	"net/http"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// busySlot returns the slot of a new connection whose request has arrived.
func busySlot(l *limiter) *slot {
	s := l.acquire(io.NopCloser(nil))
	l.setState(s, http.StateActive)
	return s
}

func TestLingering(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l limiter
		first := busySlot(&l)
		for range 100 {
			busySlot(&l)
		}
		if l.strangers.lingering() != nil {
			t.Error("a connection lingers although it has just arrived")
		}
		time.Sleep(grace)
		if l.strangers.lingering() != first {
			t.Error("the oldest connection does not linger after the grace period")
		}
	})
}

// TestBurstBesideVisitors lets more users connect at once than there is room for, on a node that is slow to read their
// requests and to check their credentials. Each user must be admitted or refused, and not evicted.
func TestBurstBesideVisitors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const conns, users, forTokens = 320, 500, 300
		l := &limiter{maxClients: conns, maxSpare: 8}
		for range conns / 2 {
			busySlot(l).moveTo(&l.strangers.hosted)
		}
		var handlers sync.WaitGroup
		for i := range users {
			s := l.acquire(io.NopCloser(nil))
			handlers.Go(func() {
				time.Sleep(grace / 3)
				l.setState(s, http.StateActive)
				time.Sleep(grace / 3)
				if s.released.Load() {
					t.Errorf("user %d was evicted without a response", i)
				}
				l.mu.Lock()
				l.strangers.know(s)
				l.mu.Unlock()
				if _, ok := l.claim(s, strconv.Itoa(i)); !ok {
					l.release(s)
				}
			})
		}
		handlers.Wait()
		if l.shares.total != forTokens {
			t.Errorf("%d users were admitted, want %d", l.shares.total, forTokens)
		}
	})
}

// TestFloodOfAFullNode checks that silent connections do not hold up the listener, and that their grace period returns.
func TestFloodOfAFullNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &limiter{maxClients: 1, maxSpare: 8}
		busySlot(l).moveTo(nil)
		accept := func(n int) time.Duration {
			began := time.Now()
			for range n {
				l.acquire(io.NopCloser(nil))
			}
			return time.Since(began)
		}
		if took := accept(10_000); took > 2*grace {
			t.Errorf("the flood has held up the listener for %v", took)
		}
		time.Sleep(2 * grace)
		for l.idleSpare.Len() > 0 {
			l.release(oldest(&l.idleSpare))
		}
		if took := accept(l.maxSpare + 1); took != grace {
			t.Errorf("after the flood, a spare connection was evicted after %v", took)
		}
	})
}

// TestRequestsDoNotRenewTheGraceOfASpare checks that spare connections cannot block the listener by sending preflights.
func TestRequestsDoNotRenewTheGraceOfASpare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &limiter{maxClients: 1, maxSpare: 1}
		busySlot(l).moveTo(nil)
		spare := busySlot(l)
		time.Sleep(grace)
		l.setState(spare, http.StateIdle)
		if victim, _ := l.admit(new(slot)); victim != spare {
			t.Error("the spare connection was not evicted")
		}
	})
}
