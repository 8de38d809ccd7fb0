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
	// grace is how long a connection has to send its first request, or to show a credential, before it may be evicted to
	// make room for another client.
	grace = time.Second
	// burstGrace is the same while there are maxPending such connections. It is short, because it also limits the rate
	// at which a node accepts connections while it is flooded with silent ones.
	burstGrace = grace / 4
)

// limiter limits the number of connections, because each uses a file descriptor. At the limit, a new
// connection evicts the connection that has been idle the longest, or else a connection that has sent no
// request within the grace period. So clients that send nothing, or only garbage, cannot lock other clients
// out.
//
// If no connection can be evicted, for example because all carry event streams, the new connection is
// accepted as a "spare". Once its request is authenticated, a spare connection can displace the connection of a
// stranger (see strangers.go), or of a token that uses more than its share (see shares.go).
//
// A busy node accepts a burst of connections faster than it reads from them. If the pending or the spare connections are at
// their limit and all within their grace period, further connections therefore wait in the listener's backlog.
type limiter struct {
	maxClients int // Zero means no limit.
	maxSpare   int

	// mu guards the following fields and all slots.
	mu        sync.Mutex
	clients   int
	shares    shares
	strangers strangers
	flood     flood

	// These are queues of *slot, oldest first. While its request is being handled, a client connection is in a
	// queue of strangers instead, or in none if the request has a credential.
	pending   list.List // client connections that have not sent a request yet
	idle      list.List // client connections that are between two requests
	idleSpare list.List // spare connections with no request in progress
	busySpare list.List // spare connections with a request in progress
}

// A flood counts the spare connections that were evicted in close succession.
type flood struct {
	evictions int
	last      time.Time
}

// grace returns the grace period of spare connections, which each eviction halves. There are few spare connections, so a
// flood of silent connections would otherwise fill the listener's backlog and keep health checks out.
func (f *flood) grace() time.Duration {
	if time.Since(f.last) > grace {
		f.evictions = 0
	}
	return grace >> f.evictions
}

func (f *flood) noteEviction() {
	f.evictions++
	f.last = time.Now()
}

// slot holds the limiter's state for one connection.
type slot struct {
	limiter *limiter
	conn    io.Closer
	queue   *list.List // the queue that contains the slot, or nil
	element *list.Element
	holding holding
	// since is the start of the grace period: when the slot was admitted, or when it has joined strangers.tolerated.
	since time.Time
	// guests is the number of the slot's calls of Host.
	guests int

	// The following fields are atomic, because handlers read them without holding limiter.mu.
	spare    atomic.Bool // whether the connection is a spare, which does not count against maxClients
	released atomic.Bool // whether the connection is closed, or about to be
}

// acquire returns a slot for a new connection. It may close another connection, and waits for at most the grace period
// of that connection.
func (l *limiter) acquire(conn io.Closer) *slot {
	s := &slot{limiter: l, conn: conn}
	victim, ok := l.admit(s)
	for !ok {
		time.Sleep(time.Millisecond)
		victim, ok = l.admit(s)
	}
	if victim != nil {
		_ = victim.conn.Close()
	}
	return s
}

// admit counts s as a client connection or as a spare, unless s must wait. If victim is not nil, the caller must close its
// connection.
func (l *limiter) admit(s *slot) (victim *slot, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	victim, ok = l.roomForClient()
	spare := !ok && l.pending.Len() < maxPending
	if spare {
		victim, ok = l.roomForSpare()
	}
	if !ok {
		return nil, false
	}
	if victim != nil {
		l.releaseLocked(victim)
	}
	s.since = time.Now()
	if spare {
		s.spare.Store(true)
		s.moveTo(&l.idleSpare)
	} else {
		l.clients++
		s.moveTo(&l.pending)
	}
	return victim, true
}

// roomForClient reports whether there is room for a client connection once victim, which may be nil, is evicted.
func (l *limiter) roomForClient() (victim *slot, ok bool) {
	switch {
	case l.pending.Len() >= maxPending:
		victim = overdue(&l.pending, burstGrace)
	case l.maxClients == 0 || l.clients < l.maxClients:
		return nil, true
	case l.idle.Len() > 0:
		victim = oldest(&l.idle)
	case l.strangers.count() > l.maxClients/2 && l.strangers.lingering() != nil:
		victim = l.strangers.lingering()
	default:
		victim = overdue(&l.pending, grace)
	}
	return victim, victim != nil
}

// roomForSpare is like roomForClient for a spare connection.
func (l *limiter) roomForSpare() (victim *slot, ok bool) {
	if l.idleSpare.Len()+l.busySpare.Len() < l.maxSpare {
		return nil, true
	}
	queue := &l.idleSpare
	if queue.Len() == 0 {
		queue = &l.busySpare
	}
	if victim = overdue(queue, l.flood.grace()); victim == nil {
		return nil, false
	}
	l.flood.noteEviction()
	return victim, true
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

// overdue returns the oldest slot of queue if a grace period of the given length has ended for it, and nil otherwise.
func overdue(queue *list.List, period time.Duration) *slot {
	if queue.Len() == 0 || time.Since(oldest(queue).since) < period {
		return nil
	}
	return oldest(queue)
}
