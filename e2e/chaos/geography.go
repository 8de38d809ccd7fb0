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

// sites is the number of places among which the nodes of a simulation are distributed.
const sites = 3

// geography is the lasting network between the nodes of a simulation. The faults of links.go add to it. The zero
// value has no delay and no limit.
type geography struct {
	RoundTrips [sites]time.Duration // between the two other sites
	Mbit       [sites]int           // likewise, in each direction between two nodes
}

// randomGeography returns a local network for one seed in three.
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

// path returns the round trip between two nodes, and the bytes per second. The rate is 0 within a site.
func (g geography) path(from, to string) (roundTrip time.Duration, rate int) {
	a, b := siteOf(from), siteOf(to)
	if a == b {
		return 0, 0
	}
	third := sites - a - b
	return g.RoundTrips[third], g.Mbit[third] * 1e6 / 8
}

// siteOf puts n1, n2 and n3 at different sites, n4 beside n1, and so on.
func siteOf(id string) int {
	if !strings.HasPrefix(id, "n") {
		return 0
	}
	return int(id[len(id)-1]) % sites
}

// A wire is one direction between two nodes. All their connections share its bandwidth.
type wire struct {
	latency time.Duration
	rate    int // bytes per second

	mu   sync.Mutex
	free time.Time // when the packets that it has accepted are sent
}

// wire returns the wire from one node to another.
func (s *simulator) wire(from, to string) *wire {
	roundTrip, rate := s.geography.path(from, to)
	w, _ := s.wires.LoadOrStore([2]string{from, to}, &wire{latency: roundTrip / 2, rate: rate})
	return w.(*wire)
}

// reserve returns when a packet of n bytes will have been sent.
func (w *wire) reserve(n int) time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now := time.Now(); w.free.Before(now) {
		w.free = now
	}
	w.free = w.free.Add(time.Duration(n) * time.Second / time.Duration(w.rate))
	return w.free
}

// carry forwards the data of a connection, and then its end. Many packets can be in flight.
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
			_, _ = to.Write(p.data) // the opposite wire reports a closed connection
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

// dialFrom returns the function that connects a node to its peers. names has their ids by address.
func (s *simulator) dialFrom(id string, names map[string]string) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		out, back := s.wire(id, names[address]), s.wire(names[address], id)
		if out.rate == 0 {
			return s.dial(ctx, network, address)
		}
		if !task.Sleep(ctx, out.latency+back.latency) { // TCP's handshake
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
