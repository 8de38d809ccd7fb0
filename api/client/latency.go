package client

import (
	"context"
	"math"
	"net/http"
	"slices"
	"sync"
	"time"
)

// The latency of a node is the shortest of its recent pings. A ping waits neither for data nor for other
// nodes, and the minimum leaves out the time for connecting and most of that in queues. The clients for
// JavaScript and Python follow the same rules.
const (
	pingsPerRound = 3
	pingsKept     = 12
	pingInterval  = 5 * time.Second        // between the rounds of a node
	pingWarmup    = 250 * time.Millisecond // replaces pingInterval until pingsKept pings are known
	// A node is near if its latency is at most one and a half times the lowest median, plus nearMargin.
	// The medians rise when the client or all nodes are busy, so that one lucky ping excludes no other node.
	nearMargin = 5 * time.Millisecond
	// unanswered is the duration of a ping that has failed.
	unanswered time.Duration = math.MaxInt64
)

// A distance holds the measurements of an endpoint.
type distance struct {
	pings     []time.Duration // oldest first
	latency   time.Duration   // 0 = none of the pings was answered
	median    time.Duration   // the median of the answered pings
	pingAt    time.Time       // when the next round is due
	probeTook time.Duration   // duration of the last successful probe
}

// measure pings the nodes in the background while the client is in use. It returns when ctx is done.
func (c *core) measure(ctx context.Context) {
	var rounds sync.WaitGroup
	defer rounds.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.used:
		}
		for _, e := range c.nodes.startRounds() {
			rounds.Go(func() {
				for i := range pingsPerRound {
					c.nodes.notePing(e, c.ping(ctx, e), i == pingsPerRound-1)
				}
			})
		}
		sleep(ctx, discoveryMinGap)
	}
}

// ping returns how long e takes to answer a request that needs no work, or unanswered. It sends no
// credential, so it does not count toward the rate of a token.
func (c *core) ping(ctx context.Context, e *endpoint) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	start := time.Now()
	res, err := c.exchange(ctx, e, &request{method: http.MethodGet, path: "/v1/health", anonymous: true}, nil)
	if err != nil || res.node == "" {
		return unanswered
	}
	return max(time.Since(start), 1)
}

// startRounds returns the healthy endpoints that the caller must ping now. A single endpoint leaves no
// choice, and is not measured.
func (n *nodes) startRounds() (due []*endpoint) {
	n.mu.Lock()
	defer n.mu.Unlock()
	now := time.Now()
	for _, e := range n.all {
		if len(n.all) > 1 && !e.down && !now.Before(e.pingAt) {
			e.pingAt = now.Add(pingsPerRound * probeTimeout)
			due = append(due, e)
		}
	}
	return due
}

// notePing records the duration of a ping. The last one of a round schedules the next round.
func (n *nodes) notePing(e *endpoint, took time.Duration, last bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	e.pings = append(e.pings, took)
	pause := pingWarmup
	if len(e.pings) >= pingsKept {
		e.pings, pause = e.pings[len(e.pings)-pingsKept:], pingInterval
	}
	answered := slices.DeleteFunc(slices.Clone(e.pings), func(d time.Duration) bool { return d == unanswered })
	slices.Sort(answered)
	e.latency, e.median = 0, 0
	if len(answered) > 0 {
		e.latency, e.median = answered[0], answered[len(answered)/2]
	}
	if last {
		e.pingAt = time.Now().Add(pause)
	}
}

// noteProbe records the duration of a successful probe.
func (n *nodes) noteProbe(e *endpoint, took time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	e.probeTook = took
}

// nearLimit returns the highest latency of a near node, or 0 if no healthy node is measured. n.mu must be
// held.
func (n *nodes) nearLimit() (limit time.Duration) {
	for _, e := range n.all {
		if own := e.median*3/2 + nearMargin; !e.down && e.latency > 0 && (limit == 0 || own < limit) {
			limit = own
		}
	}
	return limit
}

// isNear reports whether e is healthy and within limit. Without a limit, the configured endpoints are near.
func (e *endpoint) isNear(limit time.Duration) bool {
	if limit == 0 {
		return !e.down && e.configured
	}
	return !e.down && e.latency > 0 && e.latency <= limit
}

// travelTime returns how much of a probe of e the network may account for: three round trips to connect and
// to ask, and those in which e consults its peers. The last probe shows the latter. It may also have waited
// for an election, so it counts only as far as the most distant node explains it.
func (n *nodes) travelTime(e *endpoint) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	var farthest time.Duration
	for _, other := range n.all {
		farthest = max(farthest, other.latency)
	}
	return 3*e.latency + min(2*e.probeTook, 4*farthest)
}
