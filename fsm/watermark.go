package fsm

import (
	"container/heap"
	"context"
	"math"
	"sync"
	"sync/atomic"
)

// watermark is the applied offset and the goroutines that wait for it. Raising it costs
// two atomic operations if none waits for the new value. Otherwise it wakes only those
// whose offset was reached.
type watermark struct {
	offset atomic.Uint64
	// lowest is the smallest awaited offset. Both sides first store their own value and
	// then load the other's, so at least one of them notices the other.
	lowest atomic.Uint64

	mu      sync.Mutex // guards what follows
	waiters waiters
	closed  bool
}

func newWatermark() *watermark {
	w := &watermark{}
	w.lowest.Store(math.MaxUint64)
	return w
}

func (w *watermark) load() uint64 { return w.offset.Load() }

// set raises the offset. After a restore it may also lower it.
func (w *watermark) set(offset uint64) {
	w.offset.Store(offset)
	if w.lowest.Load() > offset {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.wake(offset)
}

// wake wakes the waiters up to offset. It is called with mu held.
func (w *watermark) wake(offset uint64) {
	for len(w.waiters) > 0 && w.waiters[0].offset <= offset {
		close(heap.Pop(&w.waiters).(*waiter).done)
	}
	w.updateLowest()
}

// updateLowest updates lowest. It is called with mu held.
func (w *watermark) updateLowest() {
	if len(w.waiters) == 0 {
		w.lowest.Store(math.MaxUint64)
	} else {
		w.lowest.Store(w.waiters[0].offset)
	}
}

func (w *watermark) wait(ctx context.Context, offset uint64) error {
	if w.offset.Load() >= offset {
		return nil
	}
	wt := &waiter{offset: offset, done: make(chan struct{})}
	if !w.add(wt) {
		return ErrClosed
	}
	select {
	case <-wt.done:
		return w.result(offset)
	case <-ctx.Done():
		w.remove(wt)
		return ctx.Err()
	}
}

// add registers a waiter and then checks the offset once more, because it may have
// risen before the waiter was visible. It returns false after close.
func (w *watermark) add(wt *waiter) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return false
	}
	heap.Push(&w.waiters, wt)
	w.updateLowest()
	w.wake(w.offset.Load())
	return true
}

func (w *watermark) remove(wt *waiter) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if wt.index >= 0 {
		heap.Remove(&w.waiters, wt.index)
		w.updateLowest()
	}
}

// result returns nil if the offset was reached, and ErrClosed if the wait was ended by
// close.
func (w *watermark) result(offset uint64) error {
	if w.offset.Load() >= offset {
		return nil
	}
	return ErrClosed
}

// close ends all waits, including later ones.
func (w *watermark) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	w.wake(math.MaxUint64)
}

type waiter struct {
	offset uint64
	done   chan struct{}
	index  int // in the heap; -1 = removed
}

// waiters is a heap ordered by offset.
type waiters []*waiter

func (h waiters) Len() int           { return len(h) }
func (h waiters) Less(i, j int) bool { return h[i].offset < h[j].offset }
func (h waiters) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

// Push implements heap.Interface.
func (h *waiters) Push(x any) {
	wt := x.(*waiter)
	wt.index = len(*h)
	*h = append(*h, wt)
}

// Pop implements heap.Interface.
func (h *waiters) Pop() any {
	last := len(*h) - 1
	wt := (*h)[last]
	wt.index = -1
	(*h)[last] = nil
	*h = (*h)[:last]
	return wt
}
