package peer

import (
	"context"
	"slices"
	"sync"
	"time"
)

// These constants are the numbers of network round trips that a timeout must allow for; see Port.WithTimeout.
const (
	// CallTrips covers a call on a new connection: TCP, TLS, the preface and the call itself.
	CallTrips = 4
	// NestedTrips covers a call whose handler calls another node.
	NestedTrips = 2 * CallTrips
)

const (
	// keptSamples is the number of round-trip samples kept per node. Their minimum is used, so a single
	// slow answer, for example from a paused process, has no effect.
	keptSamples = 3
	// sampleLifetime is how long the round-trip time to a node is remembered without a new sample.
	sampleLifetime = time.Minute
	// longestRoundTrip caps each round-trip sample, which limits how far a measurement can extend a timeout.
	longestRoundTrip = time.Second
)

// timed reports whether calls of method are used to measure the round-trip time. The handlers of these
// methods normally wait for no other node, and members call them every few seconds anyway.
func timed(method byte) bool {
	return method == MethodTerm || method == MethodInfo || method == MethodHello
}

// distances holds the latest round trips to other nodes. The zero value is ready to use.
type distances struct {
	mu    sync.Mutex
	nodes map[string]distance
}

type distance struct {
	samples []time.Duration
	at      time.Time // when the last sample was taken
}

func (d distance) expired() bool { return time.Since(d.at) > sampleLifetime }

func (d distance) roundTrip() time.Duration {
	if d.expired() {
		return 0
	}
	return slices.Min(d.samples)
}

func (ds *distances) add(node string, sample time.Duration) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if ds.nodes == nil {
		ds.nodes = map[string]distance{}
	}
	d := ds.nodes[node]
	if d.expired() {
		d.samples = nil
	}
	if len(d.samples) == keptSamples {
		d.samples = slices.Delete(d.samples, 0, 1)
	}
	d.samples = append(d.samples, min(max(sample, 1), longestRoundTrip))
	d.at = time.Now()
	ds.nodes[node] = d
}

// RoundTrip returns the measured round trip to a node, or 0 if it is unknown.
func (p *Port) RoundTrip(node string) time.Duration {
	p.distances.mu.Lock()
	defer p.distances.mu.Unlock()
	return p.distances.nodes[node].roundTrip()
}

// Farthest returns the longest measured round trip to any node.
func (p *Port) Farthest() (roundTrip time.Duration) {
	p.distances.mu.Lock()
	defer p.distances.mu.Unlock()
	for node, d := range p.distances.nodes {
		if d.expired() {
			delete(p.distances.nodes, node)
		}
		roundTrip = max(roundTrip, d.roundTrip())
	}
	return roundTrip
}

// WithTimeout returns a context for calls to any node. The parameter local is the time that the calls may take on a
// local network. The context's timeout is that time plus roundTrips times the round-trip time to the farthest node.
func (p *Port) WithTimeout(
	ctx context.Context, local time.Duration, roundTrips int,
) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, local+time.Duration(roundTrips)*p.Farthest())
}
