package watermark

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// TestWakesDueWaiters runs many concurrent calls to Wait while the value rises. Each call must return, and
// not before its value is reached.
func TestWakesDueWaiters(t *testing.T) {
	t.Parallel()
	var w Mark
	const top = 500
	var wg sync.WaitGroup
	for i := range uint64(top + 1) {
		for range 2 {
			wg.Go(func() {
				if err := w.Wait(t.Context(), i); err != nil {
					t.Errorf("wait(%d): %v", i, err)
				}
				if got := w.Load(); got < i {
					t.Errorf("wait(%d) ended at %d", i, got)
				}
			})
		}
	}
	for i := range uint64(top + 1) {
		w.Set(i)
	}
	wg.Wait()
	if len(w.waiters) != 0 {
		t.Fatalf("%d waiters are left", len(w.waiters))
	}
}

// TestSeenByALateWaiter checks that a waiter is woken if the value rises after the waiter has read it, but
// before the waiter is registered.
func TestSeenByALateWaiter(t *testing.T) {
	t.Parallel()
	var w Mark
	w.Set(5)
	me := &waiter{value: 5, done: make(chan struct{})}
	w.add(me)
	select {
	case <-me.done:
	default:
		t.Fatal("the waiter sleeps on")
	}
}

func TestWaitEnds(t *testing.T) {
	t.Parallel()
	var w Mark
	w.Set(5)
	ctx, cancel := context.WithCancel(t.Context())
	canceled := make(chan error)
	go func() { canceled <- w.Wait(ctx, 7) }()
	closed := make(chan error)
	go func() { closed <- w.Wait(t.Context(), 9) }()
	testenv.Until(t, func() bool { return w.waiting() == 2 })
	cancel()
	if err := <-canceled; !errors.Is(err, context.Canceled) {
		t.Fatalf("canceled wait: %v", err)
	}
	if got := w.lowest.Load(); got != 9 {
		t.Fatalf("lowest is %d after a wait was given up", got)
	}
	w.Set(8)
	w.Close()
	if err := <-closed; !errors.Is(err, ErrClosed) {
		t.Fatalf("closed wait: %v", err)
	}
	if err := w.Wait(t.Context(), 9); !errors.Is(err, ErrClosed) {
		t.Fatalf("wait after close: %v", err)
	}
	if err := w.Wait(t.Context(), 8); err != nil {
		t.Fatalf("wait for what is there, after close: %v", err)
	}
}

func (m *Mark) waiting() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.waiters)
}
