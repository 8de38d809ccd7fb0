package client

import (
	"context"
	"errors"
	"sync"
	"time"
)

const (
	// requestCheckInterval is how often the client checks a node's health while it waits for a response.
	requestCheckInterval = 500 * time.Millisecond
	// longCheckInterval is how often the node of an open stream or of a management request is probed. A
	// management request cannot be retried, so abandoning it early would only lose its result.
	longCheckInterval = 5 * time.Second
	// hedgeDelay is how long a probe may take, beyond the expected network delay, before the other nodes
	// are probed too.
	hedgeDelay = 300 * time.Millisecond
)

var errNodeFailed = errors.New("the node is unhealthy and another node is ready")

// checkInterval returns how often the node of a pending request of this kind is probed.
func (k kind) checkInterval() time.Duration {
	if k == manage {
		return longCheckInterval
	}
	return requestCheckInterval
}

// watchdog returns a context for a request to e. While the request is pending, watchdog probes e at the given
// interval. If e is unhealthy and another node is healthy, it cancels the context with errNodeFailed. For a
// local read, any node that responds is better than a silent one. A transfer that makes progress is never canceled.
// The caller must call stop when the request has ended.
//
// A fixed timeout would also interrupt requests that no other node could serve faster, such as a slow search on
// a healthy node or a write during an election.
func (k *call) watchdog(ctx context.Context, interval time.Duration, e *endpoint) (_ context.Context, stop func()) {
	if k.only != nil {
		return ctx, func() {} // There is no node to fail over to.
	}
	ctx, cancel := context.WithCancelCause(ctx)
	done, local, transfer := make(chan struct{}), k.readsLocally(), k.request.transfer
	timer := time.AfterFunc(interval, func() {
		defer close(done)
		for ctx.Err() == nil {
			failed := !transfer.moving() && (k.core.shouldFailOver(ctx, e) || local && k.core.nodes.silentAmongOthers(e))
			if failed && !transfer.moving() { // The transfer may have begun during the probes.
				cancel(errNodeFailed)
				return
			}
			sleep(ctx, interval)
		}
	})
	return ctx, func() {
		cancel(nil)
		if !timer.Stop() {
			<-done
		}
	}
}

// skipFailed probes e before a management request is sent, because the request cannot move to another node
// afterwards. It returns e, or another endpoint if e is unhealthy and another node is ready.
func (k *call) skipFailed(ctx context.Context, e *endpoint) *endpoint {
	if k.only != nil {
		return e
	}
	for range k.core.nodes.others(e) {
		if !k.core.shouldFailOver(ctx, e) {
			break
		}
		k.markDown(e, errNodeFailed)
		e, _ = k.pick(k.destination())
	}
	return e
}

// shouldFailOver reports whether e fails a probe, or is slow to answer it, while another
// node is ready.
func (c *core) shouldFailOver(ctx context.Context, e *endpoint) bool {
	ctx, cancel := context.WithCancel(ctx)
	result := make(chan error, 1)
	var probes sync.WaitGroup
	defer probes.Wait()
	defer cancel()
	probes.Go(func() { result <- c.probe(ctx, e) })
	hedge := time.NewTimer(hedgeDelay + c.nodes.travelTime(e))
	defer hedge.Stop()
	select {
	case err := <-result:
		return err != nil && c.anyOtherReady(ctx, e)
	case <-hedge.C:
	}
	if !c.anyOtherReady(ctx, e) {
		return false
	}
	select {
	case err := <-result:
		return err != nil
	default:
		return true
	}
}

// anyOtherReady reports whether a node other than e is ready.
func (c *core) anyOtherReady(ctx context.Context, e *endpoint) bool {
	c.measureNow() // If no node is ready, the pings show which of them still respond.
	others := c.nodes.others(e)
	results := make(chan error, len(others))
	ctx, cancel := context.WithCancel(ctx)
	var probes sync.WaitGroup
	defer probes.Wait()
	defer cancel()
	for _, other := range others {
		probes.Go(func() { results <- c.probe(ctx, other) })
	}
	for range others {
		if <-results == nil {
			return true
		}
	}
	return false
}
