// Package task runs the goroutines of a replica.
package task

import (
	"context"
	"sync"
	"time"
)

// Group is a context, and the goroutines that end with it.
type Group struct {
	context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// NewGroup returns a Group that runs until Cancel.
func NewGroup() *Group {
	ctx, cancel := context.WithCancel(context.Background())
	return &Group{Context: ctx, cancel: cancel}
}

// Go runs f on a new goroutine. f must return soon after Cancel.
func (g *Group) Go(f func()) { g.wg.Go(f) }

// Cancel ends the context.
func (g *Group) Cancel() { g.cancel() }

// Wait waits for all goroutines.
func (g *Group) Wait() { g.wg.Wait() }

// Signal wakes the one goroutine that receives from it. Notifications coalesce.
type Signal chan struct{}

// NewSignal returns a Signal without a pending notification.
func NewSignal() Signal { return make(Signal, 1) }

// Notify never blocks.
func (s Signal) Notify() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// Sleep waits for d. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
