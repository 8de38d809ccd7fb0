// Package task runs background goroutines, wakes them, and lets them sleep.
package task

import (
	"context"
	"sync"
	"time"
)

// Group combines a context with a set of goroutines that exit when the context is canceled.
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

// Notify wakes the receiver, unless a notification is already pending. It never blocks.
func (s Signal) Notify() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// Serve runs the callback after each notification, and then sleeps for the given pause. It returns when ctx
// ends.
func (s Signal) Serve(ctx context.Context, pause time.Duration, do func(context.Context)) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s:
		}
		do(ctx)
		if ctx.Err() != nil || pause > 0 && !Sleep(ctx, pause) {
			return
		}
	}
}

// ErrorSlot passes the first of several errors to the goroutine that receives from it.
type ErrorSlot chan error

// NewErrorSlot returns an empty ErrorSlot.
func NewErrorSlot() ErrorSlot { return make(ErrorSlot, 1) }

// Report passes err to the receiver without blocking. It drops err if an earlier error is still pending.
func (s ErrorSlot) Report(err error) {
	select {
	case s <- err:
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
