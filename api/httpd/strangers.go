package httpd

import (
	"container/list"
	"net/http"
	"time"
)

// strangers tracks the busy connections on which no request has shown a valid credential. Every connection begins as such,
// so requests that never reach a handler count too. When the server is full, strangers make way for every client with a
// credential, and beyond half of the connections for every new connection. strangers is guarded by limiter.mu.
type strangers struct {
	// Both queues hold *slot, oldest first. The server has agreed to keep the connections in hosted. Those in tolerated
	// should be about to end, but a slow client can draw out even a refusal.
	hosted, tolerated list.List
}

func (g *strangers) count() int { return g.hosted.Len() + g.tolerated.Len() }

func (g *strangers) tolerate(s *slot) {
	s.since = time.Now()
	s.moveTo(&g.tolerated)
}

func (g *strangers) know(s *slot) {
	if s.queue == &g.tolerated || s.queue == &g.hosted {
		s.moveTo(nil)
	}
}

// lingering returns the connection that has been tolerated the longest. It returns nil if that connection may merely be
// about to show its credential.
func (g *strangers) lingering() *slot { return overdue(&g.tolerated, grace) }

// victim returns the connection that makes way for a client with a credential, or nil if there is none.
func (g *strangers) victim() *slot {
	if s := g.lingering(); s != nil || g.hosted.Len() == 0 {
		return s
	}
	return g.hosted.Back().Value.(*slot)
}

// withSlot calls change with the slot of r and the lock of its limiter, unless the connections are unlimited.
func withSlot(r *http.Request, change func(*slot, *strangers)) {
	s, ok := r.Context().Value(slotKey{}).(*slot)
	if !ok || s.limiter.maxClients == 0 {
		return
	}
	s.limiter.mu.Lock()
	defer s.limiter.mu.Unlock()
	change(s, &s.limiter.strangers)
}

// Know records that r has a valid credential, or needs none on any route. Its connection, which over HTTP/2 may also carry
// the requests of strangers, does not count as a stranger's until it has been idle again.
func Know(r *http.Request) {
	withSlot(r, func(s *slot, g *strangers) { g.know(s) })
}

// Host protects the connection of r, which has no credential, from new connections until release is called. The caller
// must limit such requests to half of the connections.
func Host(r *http.Request) (release func()) {
	withSlot(r, func(s *slot, g *strangers) {
		if s.guests++; s.queue == &g.tolerated {
			s.moveTo(&g.hosted)
		}
	})
	return func() {
		withSlot(r, func(s *slot, g *strangers) {
			if s.guests--; s.guests == 0 && s.queue == &g.hosted {
				g.tolerate(s)
			}
		})
	}
}
