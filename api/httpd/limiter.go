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
	// pendingGrace is how long a new connection has to send its first request before it may be evicted to
	// make room for another client.
	pendingGrace = time.Second
	// burstGrace is the same while there are maxPending such connections. Further connections wait in the
	// listener's backlog meanwhile. It is short, because it also limits the rate at which a node accepts connections
	// while it is flooded with silent ones.
	burstGrace = pendingGrace / 4
)

// limiter limits the number of connections, because each uses a file descriptor. At the limit, a new
// connection evicts the connection that has been idle the longest, or else a connection that has sent no
// request within pendingGrace. So clients that send nothing, or only garbage, cannot lock other clients
// out.
//
// If no connection can be evicted, for example because all carry event streams, the new connection is
// accepted as a "spare". Spare connections have their own limit and evict each other. Once its request is
// authenticated, a connection can also displace the connection of a stranger (see strangers.go), or of a token
// that uses more than its share (see shares.go).
type limiter struct {
	maxClients int // Zero means no limit.
	maxSpare   int

	// mu guards the following fields and all slots.
	mu        sync.Mutex
	clients   int
	shares    shares
	strangers strangers

	// These are queues of *slot, oldest first. While its request is being handled, a client connection is in a
	// queue of strangers instead, or in none if the request has a credential.
	pending   list.List // client connections that have not sent a request yet
	idle      list.List // client connections that are between two requests
	idleSpare list.List // spare connections with no request in progress
	busySpare list.List // spare connections with a request in progress
}

// slot holds the limiter's state for one connection.
type slot struct {
	limiter  *limiter
	conn     io.Closer
	accepted time.Time
	queue    *list.List // the queue that contains the slot, or nil
	element  *list.Element
	holding  holding
	// toleratedSince is when the slot has joined strangers.tolerated, and guests is the number of its calls of Host.
	toleratedSince time.Time
	guests         int

	// The following fields are atomic, because handlers read them without holding limiter.mu.
	spare    atomic.Bool // whether the connection is a spare, which does not count against maxClients
	released atomic.Bool // whether the connection is closed, or about to be
}

// awaitRoom waits until a new connection would not evict a connection that has had no time to send its request. A
// busy node accepts a burst of connections faster than it reads from them.
func (l *limiter) awaitRoom() {
	for l.crowded() {
		time.Sleep(time.Millisecond)
	}
}

func (l *limiter) crowded() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.pending.Len() >= maxPending && time.Since(oldest(&l.pending).accepted) < burstGrace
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

// chooseVictim returns the slot of the connection that must be closed to make room for a new connection, if
// any. It also reports whether the new connection is a spare, which means that it is accepted beyond
// maxClients.
func (l *limiter) chooseVictim(now time.Time) (victim *slot, spare bool) {
	switch {
	case l.pending.Len() >= maxPending:
		return oldest(&l.pending), false
	case l.maxClients == 0 || l.clients < l.maxClients:
		return nil, false
	case l.idle.Len() > 0:
		return oldest(&l.idle), false
	case l.strangers.count() > l.maxClients/2 && l.strangers.lingering() != nil:
		return l.strangers.lingering(), false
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

// setState records that a connection has become active or idle. A connection that was accepted beyond the limit
// (a spare) is promoted to a regular connection if there is room when it becomes active.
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
		l.strangers.tolerate(s)
	case l.clients < l.maxClients:
		l.promote(s)
		l.strangers.tolerate(s)
	default:
		s.moveTo(&l.busySpare)
	}
}

// promote turns an active spare connection into a regular client connection. l.mu must be held.
func (l *limiter) promote(s *slot) {
	l.clients++
	s.spare.Store(false)
	s.moveTo(nil)
}

// moveTo removes s from its current queue and appends it to queue, unless queue is nil.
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
