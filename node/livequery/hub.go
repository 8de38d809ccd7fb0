package livequery

import (
	"sync"
	"sync/atomic"
	"time"
)

// Hub holds what the live queries of a node share. It is safe for concurrent use.
type Hub struct {
	// First runs have their own groups, because a request must not wait behind a run in the background.
	starting, following registry[group]
	topics              registry[topic]
	cache               cache
	auditInterval       time.Duration
}

// NewHub returns a Hub that keeps at most cacheBytes of encoded results. For auditInterval, see DefaultAuditInterval.
func NewHub(cacheBytes int, auditInterval time.Duration) *Hub {
	return &Hub{
		starting:  newRegistry(newGroup),
		following: newRegistry(newGroup),
		topics:    newRegistry(func() *topic { return new(topic) }),
		cache:     newCache(cacheBytes),

		auditInterval: auditInterval,
	}
}

// A topic is shared by the subscriptions of one statement, whatever else their connections follow.
type topic struct {
	latest atomic.Pointer[result]
}

// A registry keeps a value for each key that has members.
type registry[V any] struct {
	create func() *V

	mu      sync.Mutex
	entries map[digest]registration[V]
}

type registration[V any] struct {
	value   *V
	members int
}

func newRegistry[V any](create func() *V) registry[V] {
	return registry[V]{create: create, entries: map[digest]registration[V]{}}
}

// join returns the value for key. The caller must call leave.
func (r *registry[V]) join(key digest) *V {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.entries[key]
	if e.members == 0 {
		e.value = r.create()
	}
	e.members++
	r.entries[key] = e
	return e.value
}

func (r *registry[V]) leave(key digest) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.entries[key]
	e.members--
	r.entries[key] = e
	if e.members == 0 {
		delete(r.entries, key)
	}
}

// isShared reports whether key has several members.
func (r *registry[V]) isShared(key digest) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.entries[key].members > 1
}
