package sqlite

import (
	"slices"
	"sync"
	"time"
)

// The memory of a query cannot be known before it runs, so it is counted while it grows, and a query for which there is
// no room waits in the middle of its work. If all queries could wait, they would wait for each other. One query at a time
// may therefore exceed the limit, and the other queries get its memory when it ends. That can take as long as a
// report, so modest queries have spare room beyond the limit, and pass the waiters.

const (
	// minQueryMemory is the limit of a queryMemory on a node that has no memory to spare.
	minQueryMemory = 16 << 20
	// smallQuery is the memory that a query gets without waiting, besides its schema and its page cache.
	smallQuery = 1536 << 10
	// modestQuery is the largest share that may use the spare room. It suffices for a sort or for a large response.
	modestQuery = 8 << 20
	// rowCopies is how many copies of a large row a modest query may hold instead: as a column, as the result of an
	// expression, and as a collected row.
	rowCopies = 3
)

// queryMemory counts the memory of the running queries: their connections, and the rows that they have collected. It
// leaves out Reader.basicMemory, because the page caches have a limit of their own. It is safe for concurrent use.
type queryMemory struct {
	mu        sync.Mutex
	limit     int64
	used      int64          // the sum of all shares
	parked    int64          // the sum of the parked shares
	exceeding *memoryShare   // the share that does not count against the limit, or nil
	waiters   []*memoryShare // in the order in which they first had to wait
	tickets   uint64         // the last value of memoryShare.ticket
}

// memoryShare is the part of a queryMemory that one Reader holds. Its fields are guarded by queryMemory.mu, except that
// the user of the Reader may read held, and may write largest while the share does not wait.
type memoryShare struct {
	held     int64
	isParked bool   // see queryMemory.park
	ticket   uint64 // the place in the order of waiters, or 0 if the share has not had to wait
	largest  int64  // the largest single allocation of the running query

	wanted  int64         // the value of held that a waiter needs
	granted chan struct{} // closed when a waiter has got what it wants

	awaited time.Time // since when awaitedFor has seen waiters for this share, or zero
}

// isModest reports whether s may use the spare room to hold the given bytes. The read of a large row grows in a few
// large steps, whereas a report grows in small ones, and must leave the spare room to others.
func (s *memoryShare) isModest(bytes int64) bool {
	return bytes <= max(modestQuery, rowCopies*min(s.largest, maxSoleRowBytes))
}

func (m *queryMemory) setLimit(bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.limit = max(bytes, minQueryMemory)
	m.serve()
}

// set makes s hold the given bytes, without waiting.
func (m *queryMemory) set(s *memoryShare, bytes int64) {
	if bytes == s.held {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.resize(s, bytes)
	m.serve()
}

// raise makes s hold the given bytes, as soon as there is room. It returns false if canceled is closed first.
func (m *queryMemory) raise(s *memoryShare, bytes int64, canceled <-chan struct{}) bool {
	granted := m.enqueue(s, bytes)
	if granted == nil {
		return true
	}
	select {
	case <-granted:
		return true
	case <-canceled:
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.waiters = slices.DeleteFunc(m.waiters, func(other *memoryShare) bool { return other == s })
	m.serve()
	return false
}

// enqueue makes s a waiter, and returns the channel to wait for. It returns nil if s need not wait.
func (m *queryMemory) enqueue(s *memoryShare, bytes int64) <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.admitModest(s, bytes) || (s == m.exceeding || len(m.waiters) == 0) && m.admit(s, bytes) {
		return nil
	}
	if s.ticket == 0 {
		m.tickets++
		s.ticket = m.tickets
	}
	s.wanted, s.granted = bytes, make(chan struct{})
	place := len(m.waiters)
	for place > 0 && m.waiters[place-1].ticket > s.ticket {
		place--
	}
	m.waiters = slices.Insert(m.waiters, place, s)
	m.serve()
	return s.granted
}

// admit makes s hold the given bytes if they fit, or if s may exceed the limit. It reports whether it has done so.
func (m *queryMemory) admit(s *memoryShare, bytes int64) bool {
	counted := m.countedWith(s, bytes)
	if counted > m.limit && m.exceeding == nil {
		m.exceeding = s
	}
	if counted > m.limit && m.exceeding != s {
		return false
	}
	m.resize(s, bytes)
	return true
}

// admitModest is like admit for the spare room.
func (m *queryMemory) admitModest(s *memoryShare, bytes int64) bool {
	spare := max(m.limit/2, minQueryMemory)
	if !s.isModest(bytes) || m.countedWith(s, bytes)-spare > m.limit {
		return false
	}
	m.resize(s, bytes)
	return true
}

// countedWith returns the memory that would count against the limit if s held the given bytes.
func (m *queryMemory) countedWith(s *memoryShare, bytes int64) int64 {
	counted := m.used + bytes - s.held
	if m.exceeding != nil {
		counted -= m.exceeding.held
	}
	return counted
}

func (m *queryMemory) resize(s *memoryShare, bytes int64) {
	m.used += bytes - s.held
	if s.isParked {
		m.parked += bytes - s.held
	}
	s.held = bytes
	m.reviewExceeding()
}

// reviewExceeding frees the right to exceed the limit if its holder does not need it. A parked share needs it only if the
// parked shares hold too much together.
func (m *queryMemory) reviewExceeding() {
	s := m.exceeding
	if s != nil && (s.held == 0 || m.used <= m.limit || s.isParked && m.parked <= max(m.limit, readerMemory)) {
		m.exceeding = nil
	}
}

// serve admits waiters in their order, and then the modest waiters. It must be called after every change that can make room.
func (m *queryMemory) serve() {
	m.reviewExceeding()
	for len(m.waiters) > 0 && m.admit(m.waiters[0], m.waiters[0].wanted) {
		close(m.waiters[0].granted)
		m.waiters = slices.Delete(m.waiters, 0, 1)
	}
	m.waiters = slices.DeleteFunc(m.waiters, func(s *memoryShare) bool {
		admitted := m.admitModest(s, s.wanted)
		if admitted {
			close(s.granted)
		}
		return admitted
	})
}

// park notes that, from now on, s keeps its memory for as long as a client likes. Other queries should not have to wait
// for that client, so the parked shares get room of their own. park returns false if that room is too small for s.
func (m *queryMemory) park(s *memoryShare) (fits bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if s.held == 0 {
		return true
	}
	if !s.isParked {
		s.isParked = true
		m.parked += s.held
	}
	m.serve()
	return s != m.exceeding
}

// isFull reports whether the queries hold more than the limit.
func (m *queryMemory) isFull() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.used > m.limit
}

// awaitedFor returns for how long other queries have been waiting for the release of s, if s is parked. It must be called
// regularly, because it learns of the waiters only then.
func (m *queryMemory) awaitedFor(s *memoryShare) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !s.isParked || s != m.exceeding || len(m.waiters) == 0 {
		s.awaited = time.Time{}
		return 0
	}
	if s.awaited.IsZero() {
		s.awaited = time.Now()
	}
	return time.Since(s.awaited)
}

// countMemory makes the growth of r's connection and of its rows wait for room, until stop is called. The writing
// connection has a limit of its own instead, because a commit may wait for its queries.
func (r *Reader) countMemory(d *deadline) (stop func()) {
	if r.borrowed {
		return func() {}
	}
	r.countConnection()
	c, atStart, basic := r.c, r.c.host.Memory(), r.basicMemory()
	var rowBytes int64
	r.share.largest = 0
	mayGrow := func(bytes int64) bool {
		r.share.largest = max(r.share.largest, bytes)
		needed := c.host.Memory() + bytes + rowBytes
		if needed > max(atStart, basic)+smallQuery && !d.interrupted {
			d.interrupted = !r.readers.memory.raise(&r.share, needed-basic, d.watchdog.Done())
		}
		return !d.interrupted
	}
	c.host.MayGrow = mayGrow
	c.mayCollect = func(bytes int) bool {
		allowed := mayGrow(int64(bytes))
		rowBytes += int64(bytes)
		return allowed
	}
	return func() { c.host.MayGrow, c.mayCollect = nil, nil }
}

// basicMemory returns the size of r's connection with its schema and a full page cache.
func (r *Reader) basicMemory() int64 { return r.c.openedMemory + max(r.lent, minPageCache) }

// countConnection sets the share of r to the memory that earlier queries have left in its connection, unless that is little.
func (r *Reader) countConnection() {
	var held int64
	if r.c != nil && r.c.host.Memory() > r.basicMemory()+smallQuery {
		held = r.c.host.Memory() - r.basicMemory()
	}
	r.readers.memory.set(&r.share, held)
}
