package main

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
)

// sites is the number of simulated data centers among which the nodes are distributed.
const sites = 3

// geography describes the permanent latency and bandwidth between the nodes of a simulation. The faults in
// links.go apply on top of it. The zero value has no delay and no bandwidth limit.
type geography struct {
	// RoundTrips holds the round-trip time for each pair of sites. A pair is indexed by the site that it
	// leaves out. For example, RoundTrips[0] applies between sites 1 and 2.
	RoundTrips [sites]time.Duration
	// Mbit holds the bandwidth in Mbit/s for each pair of sites, indexed like RoundTrips. Each pair of nodes
	// gets this bandwidth in each direction.
	Mbit [sites]int
}

// randomGeography returns a random geography. One time in three, it is a local network without delays.
func randomGeography(r *rand.Rand) (g geography) {
	if r.IntN(3) == 0 {
		return g
	}
	longest := choose[time.Duration](r, 20, 80, 200, 350) * time.Millisecond
	thinnest := choose(r, 5, 5, 10, 40, 1000)
	for i := range sites {
		g.RoundTrips[i] = choose(r, 0, between(r, 0, longest), longest, longest).Round(time.Millisecond)
		g.Mbit[i] = thinnest * choose(r, 1, 1, 1, 4)
	}
	return g
}

func (g geography) local() bool { return g == geography{} }

// path returns the round-trip time and the bandwidth in bytes per second between two nodes. Within a site
// both are 0, which means no delay and no limit.
func (g geography) path(from, to string) (roundTrip time.Duration, rate int) {
	a, b := siteOf(from), siteOf(to)
	if a == b {
		return 0, 0
	}
	third := sites - a - b
	return g.RoundTrips[third], g.Mbit[third] * 1e6 / 8
}

// siteOf returns the site of a node: n1, n2 and n3 are at different sites, n4 shares the site of n1, and so
// on.
func siteOf(id string) int {
	if !strings.HasPrefix(id, "n") {
		return 0
	}
	return int(id[len(id)-1]) % sites
}

// A wire carries the traffic in one direction between two nodes. All their connections share its bandwidth.
type wire struct {
	latency time.Duration
	rate    int // bytes per second

	mu sync.Mutex
	// free is the time at which all queued packets will have been sent.
	free time.Time
}

// wire returns the wire from one node to another.
func (s *simulator) wire(from, to string) *wire {
	roundTrip, rate := s.geography.path(from, to)
	w, _ := s.wires.LoadOrStore([2]string{from, to}, &wire{latency: roundTrip / 2, rate: rate})
	return w.(*wire)
}

// reserve queues a packet of n bytes, and returns the time at which it will have been sent.
func (w *wire) reserve(n int) time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now := time.Now(); w.free.Before(now) {
		w.free = now
	}
	w.free = w.free.Add(time.Duration(n) * time.Second / time.Duration(w.rate))
	return w.free
}

// carry forwards data between two connections with the wire's latency and bandwidth, and closes the
// destination when the source ends. Many packets can be in flight at once.
func (w *wire) carry(to, from net.Conn) {
	type packet struct {
		data    []byte
		arrival time.Time
	}
	flight := make(chan packet, 256)
	defer close(flight)
	go func() {
		defer to.Close()
		for p := range flight {
			time.Sleep(time.Until(p.arrival))
			// A write error can be ignored. Another goroutine reads from this connection to carry the traffic
			// in the opposite direction, and that goroutine notices if the connection is closed.
			_, _ = to.Write(p.data)
		}
	}()
	buf := make([]byte, 16<<10)
	for {
		n, err := from.Read(buf)
		time.Sleep(time.Until(w.reserve(n)))
		flight <- packet{bytes.Clone(buf[:n]), time.Now().Add(w.latency)}
		if err != nil {
			return
		}
	}
}

// dialFrom returns the dial function of the node with the given id. The argument names maps peer addresses
// to node ids.
func (s *simulator) dialFrom(id string, names map[string]string) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		out, back := s.wire(id, names[address]), s.wire(names[address], id)
		if out.rate == 0 {
			return s.dial(ctx, network, address)
		}
		// Simulate the round trip of the TCP handshake.
		if !task.Sleep(ctx, out.latency+back.latency) {
			return nil, &net.OpError{Op: "dial", Net: network, Err: ctx.Err()}
		}
		far, err := s.dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		near, inner, err := s.outside.Pipe(s.outside)
		if err != nil {
			return nil, errors.Join(err, far.Close())
		}
		go out.carry(far, inner)
		go back.carry(inner, far)
		return near, nil
	}
}
