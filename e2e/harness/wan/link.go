package wan

import (
	"bytes"
	"io"
	"time"
)

const (
	// Data crosses a link in chunks. Each occupies the link for about chunkTime at most, so that
	// the connections take turns.
	chunkTime     = 5 * time.Millisecond
	minChunkBytes = 1500
	maxChunkBytes = 64 << 10

	// queueTime is how much data, measured in transmission time, a sender may queue on a link. The queue
	// keeps the link busy when the sender wakes up late.
	queueTime = 20 * time.Millisecond

	// window is the number of chunks that one direction of a connection may have in flight.
	window = 1024
)

// route names a link by the ids of its nodes.
type route struct{ from, to string }

// chunk is data in flight.
type chunk struct {
	data    []byte
	arrival time.Time
}

func (s Shape) chunkBytes() int {
	if s.BitsPerSecond == 0 {
		return maxChunkBytes
	}
	return min(max(int(float64(s.BitsPerSecond)/8*chunkTime.Seconds()), minChunkBytes), maxChunkBytes)
}

// carry copies src to dst over a link. It closes dst when the end of src has crossed the link too.
func (n *Network) carry(r route, dst io.WriteCloser, src io.Reader) {
	defer dst.Close()
	flight := make(chan chunk, window)
	go n.send(r, flight, src)
	for c := range flight {
		n.waitUntil(c.arrival)
		n.waitWhileCut(r.from)
		n.waitWhileCut(r.to)
		if len(c.data) > 0 {
			_, _ = dst.Write(c.data) // If dst is broken, the opposite direction ends and closes src.
		}
	}
}

// send reads src at the rate of a link, without waiting for earlier chunks to arrive.
func (n *Network) send(r route, flight chan<- chunk, src io.Reader) {
	defer close(flight)
	buf := make([]byte, maxChunkBytes)
	for {
		size, err := src.Read(buf[:n.currentShape().chunkBytes()])
		sent, arrival := n.reserve(r, size)
		flight <- chunk{bytes.Clone(buf[:size]), arrival}
		if err != nil {
			return
		}
		n.waitUntil(sent.Add(-queueTime))
	}
}

// reserve queues size bytes on a link, and returns when the last of them leaves and when it arrives.
func (n *Network) reserve(r route, size int) (sent, arrival time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	sent = time.Now()
	if n.free[r].After(sent) {
		sent = n.free[r]
	}
	if rate := n.shape.BitsPerSecond; rate > 0 {
		sent = sent.Add(time.Duration(8*size) * time.Second / time.Duration(rate))
	}
	n.free[r] = sent
	return sent, sent.Add(n.shape.RoundTrip / 2)
}

// waitUntil returns at t, or when the network is closed.
func (n *Network) waitUntil(t time.Time) {
	if wait := time.Until(t); wait > 0 {
		select {
		case <-time.After(wait):
		case <-n.ctx.Done():
		}
	}
}
