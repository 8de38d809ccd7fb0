package client

import (
	"context"
	"math"
	"net/http"
	"slices"
	"sync"
	"time"
)

// The latency of a node is the duration of its fastest recent ping. A ping waits neither for data nor for
// other nodes, and taking the minimum excludes connection setup and most queuing delay. The JavaScript and
// Python clients follow the same rules.
const (
	pingsPerRound = 3
	pingsKept     = 12
	// pingInterval is the time between two rounds of pings to a node.
	pingInterval = 5 * time.Second
	// pingWarmup is used instead of pingInterval until pingsKept pings have been recorded.
	pingWarmup = 250 * time.Millisecond
	// A node counts as near if its fastest ping takes at most 1.5 times a baseline, plus nearMargin. The
	// baseline is the lowest median ping time of any node. A median is used so that, when the client or all
	// nodes are busy, one unusually fast ping does not make the other nodes look distant.
	nearMargin = 5 * time.Millisecond
	// unanswered is the duration recorded for a failed ping.
	unanswered time.Duration = math.MaxInt64
)

// A distance holds the latency measurements of an endpoint.
type distance struct {
	pings     []time.Duration // the durations of recent pings, oldest first
	latency   time.Duration   // the fastest ping, or zero if none was answered
	median    time.Duration   // the median of the answered pings
	pingAt    time.Time       // when the next round of pings is due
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

// measureNow starts the rounds of pings that are due, in the background.
func (c *core) measureNow() {
	select {
	case c.used <- struct{}{}:
	default:
	}
}

// ping returns how long e takes to answer a trivial request. If the request fails, it returns the constant
// "unanswered". It sends no credential, so it does not count toward a token's rate limit.
func (c *core) ping(ctx context.Context, e *endpoint) time.Duration {
	ctx, cancel := context.WithTimeoutCause(ctx, probeTimeout, errNoAnswer)
	defer cancel()
	start := time.Now()
	res, err := c.check(ctx, e, &request{method: http.MethodGet, path: "/v1/health"})
	if err != nil || res.node == "" {
		return unanswered
	}
	return max(time.Since(start), 1)
}

// startRounds returns the healthy endpoints that are due for a round of pings, which the caller must send.
// If there is only one endpoint, its latency does not matter and is not measured.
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

// notePing records the duration of a ping to e. If last is set, the round is over, and notePing schedules
// the next round.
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

// nearLimit returns the highest latency at which a node of the given rank counts as near, or zero if no such
// node has been measured. n.mu must be held.
func (n *nodes) nearLimit(among rank) (limit time.Duration) {
	for _, e := range n.all {
		if own := e.median*3/2 + nearMargin; e.rank() == among && e.latency > 0 && (limit == 0 || own < limit) {
			limit = own
		}
	}
	return limit
}

// isNear reports whether e is healthy and its latency is at most limit. A zero limit means that nothing has
// been measured yet; the configured endpoints then count as near.
func (e *endpoint) isNear(limit time.Duration) bool {
	if limit == 0 {
		return !e.down && e.configured
	}
	return !e.down && e.latency > 0 && e.latency <= limit
}

// travelTime estimates the network delay of a readiness probe of e. The client needs three round trips to
// connect and send the request, and then e consults its peers. The time for that consultation is estimated from
// the duration of the previous probe. It is capped at four round trips to the most distant node, because an
// election may have delayed the previous probe.
func (n *nodes) travelTime(e *endpoint) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	var farthest time.Duration
	for _, other := range n.all {
		farthest = max(farthest, other.latency)
	}
	return 3*e.latency + min(2*e.probeTook, 4*farthest)
}
