package client

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"time"
)

const (
	// maxReads and maxWrites are the numbers of requests in flight at which further calls wait, and form
	// a group. A write that waits loses a round of the log, which pays only with many callers.
	maxReads, maxWrites = 4, 16
	// With crowd calls in flight, maxCrowded takes the place of both, and no call goes alone.
	crowd, maxCrowded = 32, 2
	// maxGroup is the number of calls at which a group is sent without waiting.
	maxGroup = 128
	// stallTime is the longest wait of a group. After it, the requests in flight no longer count.
	stallTime = 5 * time.Millisecond
)

// A combiner collects calls into groups while other requests are in flight.
type combiner struct {
	maxInFlight int

	mu          sync.Mutex
	inFlight    int
	epoch       int    // of the requests that inFlight counts
	calls       int    // in the requests of all epochs
	crowded     bool   // when the last group was sent
	open        *group // that calls can join; nil = none
	pausedUntil time.Time
}

// A group is the calls that share a request. The mutex of its combiner guards it.
type group struct {
	send   func(context.Context, *group) // makes the request, and sets the outcome of each call
	calls  []*sharedCall                 // whose callers have not left
	stall  *time.Timer
	cancel context.CancelFunc // of the request
	done   chan struct{}      // closed when send has returned

	// offer is set while attempts may apply the calls. It is closed when they are refused or send has returned.
	offer chan struct{}
}

// A sharedCall is a call in a group.
type sharedCall struct {
	element []byte // its part of the request
	result  *reply // nil for a key that does not exist
	from    *response
	err     error
}

// enter reports whether a call is to be sent alone. If so, exit must follow.
func (k *combiner) enter() (epoch int, alone bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if (k.crowded || k.busy()) && time.Now().After(k.pausedUntil) {
		return 0, false
	}
	k.inFlight++
	k.calls++
	return k.epoch, true
}

// busy reports whether calls wait for a request to end. k.mu must be held.
func (k *combiner) busy() bool {
	return k.inFlight >= k.maxInFlight || k.crowded && k.inFlight >= maxCrowded
}

// exit records the end of a request with some calls.
func (k *combiner) exit(epoch, calls int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.calls -= calls
	if epoch == k.epoch {
		k.inFlight--
	}
	k.sendIfDue()
}

// pause lets all calls go alone for a while.
func (k *combiner) pause(d time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.pausedUntil = time.Now().Add(d)
}

// join adds a call to the open group. The caller must wait until the group is done, or leave it.
func (k *combiner) join(call *sharedCall, send func(context.Context, *group)) *group {
	k.mu.Lock()
	defer k.mu.Unlock()
	g := k.open
	if g == nil {
		g = &group{send: send, done: make(chan struct{})}
		g.stall = time.AfterFunc(stallTime, func() { k.stalled(g) })
		k.open = g
		if !k.busy() {
			go k.gather()
		}
	}
	g.calls = append(g.calls, call)
	if len(g.calls) >= maxGroup {
		k.sendIfDue()
	}
	return g
}

// gather sends the open group after other goroutines had a turn to join it.
func (k *combiner) gather() {
	runtime.Gosched()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.sendIfDue()
}

// leave withdraws a call from all later offers. If the current one has it, leave returns a channel that is
// closed when that offer ends, and otherwise nil. A request is cancelled when its last caller leaves.
func (k *combiner) leave(g *group, call *sharedCall) (offer <-chan struct{}) {
	k.mu.Lock()
	defer k.mu.Unlock()
	g.calls = slices.DeleteFunc(g.calls, func(other *sharedCall) bool { return other == call })
	switch {
	case len(g.calls) > 0:
	case g != k.open:
		g.cancel()
	default:
		g.stall.Stop()
		k.open = nil
	}
	return g.offer
}

// offer returns the calls for the next attempt of g. They count as sent until retract is called.
func (k *combiner) offer(g *group) []*sharedCall {
	k.mu.Lock()
	defer k.mu.Unlock()
	g.offer = make(chan struct{})
	return slices.Clone(g.calls)
}

// retract ends an offer that has certainly had no effect.
func (k *combiner) retract(g *group) {
	k.mu.Lock()
	defer k.mu.Unlock()
	close(g.offer)
	g.offer = nil
}

// stalled sends g if it still waits.
func (k *combiner) stalled(g *group) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if g == k.open {
		k.epoch++
		k.inFlight = 0
		k.sendIfDue()
	}
}

// sendIfDue sends the open group if it need not wait. k.mu must be held.
func (k *combiner) sendIfDue() {
	g := k.open
	if g == nil || k.busy() && len(g.calls) < maxGroup {
		return
	}
	g.stall.Stop()
	k.open = nil
	k.inFlight++
	k.calls += len(g.calls)
	k.crowded = k.calls >= crowd
	ctx, cancel := context.WithCancel(context.Background())
	g.cancel = cancel
	go func(epoch, calls int) {
		defer cancel()
		g.send(ctx, g)
		if g.offer != nil { // Only this goroutine changes it.
			close(g.offer)
		}
		close(g.done)
		runtime.Gosched() // the next calls of its callers join the open group
		k.exit(epoch, calls)
	}(k.epoch, len(g.calls))
}
