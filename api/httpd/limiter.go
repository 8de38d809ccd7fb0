package httpd

import (
	"container/list"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxPending limits the connections that have not sent a complete request yet,
	// including those in a TLS handshake. Each uses about 20 KiB.
	maxPending = 1024
	// pendingGrace is how long such a connection is safe from eviction by another client.
	pendingGrace = time.Second
)

// limiter limits the number of connections, because each uses a file descriptor. At the
// limit, a new connection evicts the one that has been idle for the longest, or else one
// that has sent no request within pendingGrace. So neither silent clients nor garbage can
// lock others out.
//
// If no connection can be evicted, for example because all are streams, the new one is a
// spare. Spares have a limit of their own, and evict each other. Once its request has shown
// who sent it, a connection can take the place of another bearer's; see shares.go.
type limiter struct {
	maxClients int // 0 = no limit
	maxSpare   int

	mu      sync.Mutex // guards the following fields and the slots
	clients int
	shares  shares

	// Queues of *slot, oldest first. A client is in none while its request is handled.
	pending   list.List // clients before their first request
	idle      list.List // clients between two requests
	idleSpare list.List // spares without a request
	busySpare list.List // spares with a request
}

// slot is the place of a connection in the limiter.
type slot struct {
	limiter  *limiter
	conn     io.Closer
	accepted time.Time
	queue    *list.List // nil = none
	element  *list.Element
	holding  holding

	// Handlers read these without the lock.
	spare    atomic.Bool // the connection does not count as a client
	released atomic.Bool // the connection is closed, or about to be
}

// acquire returns a slot for a new connection. It may close another connection.
func (l *limiter) acquire(conn io.Closer) *slot {
	s := &slot{limiter: l, conn: conn, accepted: time.Now()}
	l.mu.Lock()
	victim, spare := l.chooseVictim(s.accepted)
	if victim != nil {
		l.releaseLocked(victim)
	}
	if spare {
		s.spare.Store(true)
		s.moveTo(&l.idleSpare)
	} else {
		l.clients++
		s.moveTo(&l.pending)
	}
	l.mu.Unlock()
	if victim != nil {
		_ = victim.conn.Close()
	}
	return s
}

// chooseVictim returns the slot that a new connection evicts, if any, and whether the new
// connection is a spare.
func (l *limiter) chooseVictim(now time.Time) (victim *slot, spare bool) {
	switch {
	case l.pending.Len() >= maxPending:
		return oldest(&l.pending), false
	case l.maxClients == 0 || l.clients < l.maxClients:
		return nil, false
	case l.idle.Len() > 0:
		return oldest(&l.idle), false
	case l.pending.Len() > 0 && now.Sub(oldest(&l.pending).accepted) > pendingGrace:
		return oldest(&l.pending), false
	case l.idleSpare.Len()+l.busySpare.Len() < l.maxSpare:
		return nil, true
	case l.idleSpare.Len() > 0:
		return oldest(&l.idleSpare), true
	}
	return oldest(&l.busySpare), true
}

// release frees a slot. It is idempotent.
func (l *limiter) release(s *slot) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.releaseLocked(s)
}

func (l *limiter) releaseLocked(s *slot) {
	if s.released.Swap(true) {
		return
	}
	s.moveTo(nil)
	l.shares.remove(s)
	if !s.spare.Load() {
		l.clients--
	}
}

// setState records that a connection has become active or idle. An active spare becomes a
// client if there is room again.
func (l *limiter) setState(s *slot, state http.ConnState) {
	if state != http.StateActive && state != http.StateIdle {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch spare := s.spare.Load(); {
	case s.released.Load():
	case state == http.StateIdle && spare:
		s.moveTo(&l.idleSpare)
	case state == http.StateIdle:
		s.moveTo(&l.idle)
		l.shares.remove(s)
	case !spare:
		s.moveTo(nil)
	case l.clients < l.maxClients:
		l.promote(s)
	default:
		s.moveTo(&l.busySpare)
	}
}

// promote makes an active spare a client. It is called with mu held.
func (l *limiter) promote(s *slot) {
	l.clients++
	s.spare.Store(false)
	s.moveTo(nil)
}

// moveTo moves s to the end of a queue; nil = to none.
func (s *slot) moveTo(queue *list.List) {
	if s.queue != nil {
		s.queue.Remove(s.element)
	}
	s.queue, s.element = queue, nil
	if queue != nil {
		s.element = queue.PushBack(s)
	}
}

func oldest(queue *list.List) *slot { return queue.Front().Value.(*slot) }
