package client

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"time"
)

const (
	// maxReads and maxWrites limit the requests in flight. Further calls wait, and are then combined into
	// one request. The limit for writes is higher because waiting costs a write a whole round of
	// replication, so combining writes pays off only with many callers.
	maxReads, maxWrites = 4, 16
	// When at least crowdedCalls calls are in flight, the limit on HTTP requests in flight drops to
	// maxCrowded, and all new calls are combined into shared requests.
	crowdedCalls, maxCrowded = 32, 2
	// maxGroup is the number of calls at which a group is sent without waiting.
	maxGroup = 128
	// stallTime is the longest time that a group waits to be sent. After that, the requests in flight are
	// considered stalled and no longer count toward the limit.
	stallTime = 5 * time.Millisecond
)

// A combiner merges concurrent calls into shared requests. While too many requests are in flight, new calls
// wait in a group, which is later sent as one request.
type combiner struct {
	maxInFlight int

	mu       sync.Mutex
	inFlight int
	// epoch is incremented whenever a group has waited stallTime for the requests in flight. inFlight
	// counts only requests that started in the current epoch, so stalled requests stop holding up new ones.
	epoch int
	// calls is the number of calls in flight, including the calls in stalled requests.
	calls int
	// crowded records whether at least crowdedCalls calls were in flight when the last group was sent.
	crowded bool
	// open is the unsent group that new calls join, or nil.
	open        *group
	pausedUntil time.Time
}

// A group is a set of calls that share one request. It is guarded by its combiner's mutex.
type group struct {
	// credential is the API key or token with which all the calls have begun.
	credential string
	// send makes the request and sets the outcome of each call.
	send func(context.Context, *group)
	// calls lists the calls that have not been canceled.
	calls []*sharedCall
	stall *time.Timer
	// cancel cancels the group's request.
	cancel context.CancelFunc
	// done is closed when send has returned.
	done chan struct{}

	// offer lets a canceled call wait for an attempt that may still take effect. The channel is created when
	// the group's request is sent. If the attempt fails without effect, the channel is closed and the field is
	// reset to nil. Otherwise the channel is closed when the send function returns.
	offer chan struct{}
}

// A sharedCall is a call in a group.
type sharedCall struct {
	credential string
	element    []byte // the call's encoded part of the shared request
	result     *reply // the result, or nil if the key does not exist
	from       *response
	err        error
}

// enter reports whether a new call should be sent in its own request. If so, the caller must call exit with
// the returned epoch when the request ends.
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

// busy reports whether the limit on requests in flight has been reached. k.mu must be held.
func (k *combiner) busy() bool {
	return k.inFlight >= k.maxInFlight || k.crowded && k.inFlight >= maxCrowded
}

// exit records the end of a request that started in epoch and contained the given number of calls.
func (k *combiner) exit(epoch, calls int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.calls -= calls
	if epoch == k.epoch {
		k.inFlight--
	}
	k.sendIfDue()
}

// pause suspends combining for the duration d.
func (k *combiner) pause(d time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.pausedUntil = time.Now().Add(d)
}

// join adds call to the group that has not been sent yet, and returns that group. The caller must wait
// until the group is done, or withdraw the call with k.leave. If the group has another credential, join
// returns nil, and the call needs its own request.
func (k *combiner) join(call *sharedCall, send func(context.Context, *group)) *group {
	k.mu.Lock()
	defer k.mu.Unlock()
	g := k.open
	if g == nil {
		g = &group{credential: call.credential, send: send, done: make(chan struct{})}
		g.stall = time.AfterFunc(stallTime, func() { k.stalled(g) })
		k.open = g
		if !k.busy() {
			go k.gather()
		}
	}
	if g.credential != call.credential {
		return nil
	}
	g.calls = append(g.calls, call)
	if len(g.calls) >= maxGroup {
		k.sendIfDue()
	}
	return g
}

// gather yields the processor, so that other goroutines can add their calls to the unsent group, k.open. It
// then sends that group unless the group must still wait.
func (k *combiner) gather() {
	runtime.Gosched()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.sendIfDue()
}

// leave removes a canceled call from g, so that later attempts can omit the call. Removing the last call
// cancels the group's request.
//
// If the call has already been sent and may still take effect, leave returns a channel; otherwise it returns
// nil. The channel is closed when the request has ended or will be retried without the call.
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

// offer returns the calls to include in the next attempt to send g. It also records in g.offer that these calls
// may now take effect. If the attempt has no effect, the caller must call k.retract.
func (k *combiner) offer(g *group) []*sharedCall {
	k.mu.Lock()
	defer k.mu.Unlock()
	g.offer = make(chan struct{})
	return slices.Clone(g.calls)
}

// retract records that the last attempt of g certainly had no effect, so its calls count as unsent again.
func (k *combiner) retract(g *group) {
	k.mu.Lock()
	defer k.mu.Unlock()
	close(g.offer)
	g.offer = nil
}

// stalled is called when g has waited for stallTime. It sends g unless g has already been sent.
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
	k.crowded = k.calls >= crowdedCalls
	ctx, cancel := context.WithCancel(context.Background())
	g.cancel = cancel
	go func(epoch, calls int) {
		defer cancel()
		g.send(ctx, g)
		if g.offer != nil { // No lock is needed: only this goroutine changes g.offer.
			close(g.offer)
		}
		close(g.done)
		// Yield, so that the callers that were waiting for g can add their next calls to the next group before
		// k.exit sends it.
		runtime.Gosched()
		k.exit(epoch, calls)
	}(k.epoch, len(g.calls))
}
