// Package watermark lets goroutines wait until a number has reached a value.
package watermark

import (
	"container/heap"
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
)

// ErrClosed is returned by Wait if the Mark is closed before it reaches the awaited value.
var ErrClosed = errors.New("closed while waiting")

// A Mark is a number, such as the applied offset, that goroutines can wait on. Raising it wakes only the
// goroutines whose value has been reached, and costs just two atomic operations if there are none. The zero
// Mark has the value 0. A Mark is safe for concurrent use.
type Mark struct {
	value atomic.Uint64
	// lowest is a lower bound of the values being waited for, which lets Set skip the mutex when no waiter
	// is due. Set stores m.value and then loads m.lowest, while m.add stores m.lowest and then loads
	// m.value. At least one of them therefore sees the other's store, and no wakeup is missed.
	lowest atomic.Uint64

	// mu guards the following fields.
	mu      sync.Mutex
	waiters waiters
	closed  bool
}

// Load returns the value.
func (m *Mark) Load() uint64 { return m.value.Load() }

// Set raises or lowers the value.
func (m *Mark) Set(value uint64) {
	m.value.Store(value)
	if m.lowest.Load() > value {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.wake(value)
}

// wake wakes all goroutines that wait for value or less. m.mu must be held.
func (m *Mark) wake(value uint64) {
	for len(m.waiters) > 0 && m.waiters[0].value <= value {
		close(heap.Pop(&m.waiters).(*waiter).done)
	}
	m.updateLowest()
}

// updateLowest sets m.lowest to the smallest value being waited for. m.mu must be held.
func (m *Mark) updateLowest() {
	if len(m.waiters) == 0 {
		m.lowest.Store(math.MaxUint64)
	} else {
		m.lowest.Store(m.waiters[0].value)
	}
}

// Wait blocks until the Mark has reached value. It returns context.Cause(ctx) if ctx ends first, or
// ErrClosed if the Mark is closed first.
func (m *Mark) Wait(ctx context.Context, value uint64) error {
	if m.value.Load() >= value {
		return nil
	}
	w := &waiter{value: value, done: make(chan struct{})}
	if !m.add(w) {
		return ErrClosed
	}
	select {
	case <-w.done:
		return m.result(value)
	case <-ctx.Done():
		m.remove(w)
		return context.Cause(ctx)
	}
}

// add registers a waiter and then checks the value once more, because it may have
// risen before the waiter was visible. It returns false after Close.
func (m *Mark) add(w *waiter) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return false
	}
	heap.Push(&m.waiters, w)
	m.updateLowest()
	m.wake(m.value.Load())
	return true
}

func (m *Mark) remove(w *waiter) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if w.index >= 0 {
		heap.Remove(&m.waiters, w.index)
		m.updateLowest()
	}
}

// result returns nil if the value was reached, and ErrClosed if the wait was ended by Close.
func (m *Mark) result(value uint64) error {
	if m.value.Load() >= value {
		return nil
	}
	return ErrClosed
}

// Close makes all current and future calls to Wait return without blocking.
func (m *Mark) Close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
	m.wake(math.MaxUint64)
}

type waiter struct {
	value uint64
	done  chan struct{}
	index int // the position in the heap, or -1 after removal
}

// waiters is a heap ordered by value.
type waiters []*waiter

func (h waiters) Len() int           { return len(h) }
func (h waiters) Less(i, j int) bool { return h[i].value < h[j].value }
func (h waiters) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

// Push implements heap.Interface.
func (h *waiters) Push(x any) {
	w := x.(*waiter)
	w.index = len(*h)
	*h = append(*h, w)
}

// Pop implements heap.Interface.
func (h *waiters) Pop() any {
	last := len(*h) - 1
	w := (*h)[last]
	w.index = -1
	(*h)[last] = nil
	*h = (*h)[:last]
	return w
}
