package httpd

import (
	"container/list"
	"net/http"
)

// strangers tracks the busy connections that have carried only requests without a valid credential. They make way for
// every client that has one, and take at most about half of the connections. strangers is guarded by limiter.mu.
type strangers struct {
	// Both queues hold *slot, oldest first. The server has agreed to keep the connections in hosted. Those in tolerated
	// should be about to end, but a slow client can draw out even a refusal.
	hosted, tolerated list.List
}

// victim returns the connection that makes way first, or nil if there is none.
func (g *strangers) victim() *slot {
	if s := firstUnknown(&g.tolerated, g.tolerated.Front); s != nil {
		return s
	}
	return firstUnknown(&g.hosted, g.hosted.Back)
}

// firstUnknown returns the slot at one end of queue. It first removes the slots that a credential has reached since.
func firstUnknown(queue *list.List, end func() *list.Element) *slot {
	for queue.Len() > 0 {
		s := end().Value.(*slot)
		if !s.known.Load() {
			return s
		}
		s.moveTo(nil)
	}
	return nil
}

// Know records that r has a valid credential, or needs none on any route. Its connection, which over HTTP/2 may also carry
// the requests of strangers, does not count as a stranger's until it is idle again.
func Know(r *http.Request) {
	if s, ok := r.Context().Value(slotKey{}).(*slot); ok && !s.known.Load() {
		s.known.Store(true)
	}
}

// Tolerate records that r has no valid credential. If strangers have half of the connections, it closes the connection that
// has been tolerated the longest.
func Tolerate(r *http.Request) {
	s, ok := r.Context().Value(slotKey{}).(*slot)
	if !ok || s.limiter.maxClients == 0 {
		return
	}
	if victim := s.limiter.tolerate(s); victim != nil {
		go victim.conn.Close() // Closing a TLS connection writes to it.
	}
}

func (l *limiter) tolerate(s *slot) (victim *slot) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.queue != nil || s.released.Load() || s.known.Load() {
		return nil
	}
	g := &l.strangers
	// Health checks and refusals need some room even if the hosted connections fill the half.
	if g.tolerated.Len() >= max(l.maxClients/2-g.hosted.Len(), l.maxSpare) {
		victim = firstUnknown(&g.tolerated, g.tolerated.Front)
	}
	if victim != nil {
		l.releaseLocked(victim)
	}
	s.moveTo(&g.tolerated)
	return victim
}

// Host protects the tolerated connection of r from other strangers. The caller must limit such requests to half of the
// connections.
func Host(r *http.Request) {
	s, ok := r.Context().Value(slotKey{}).(*slot)
	if !ok {
		return
	}
	l := s.limiter
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.queue == &l.strangers.tolerated {
		s.moveTo(&l.strangers.hosted)
	}
}
