package event

import "github.com/kissvdb/kissvdb/fsm/record"

// In memory mode, the ring is the whole history. It keeps Config.BufferSize events, and for a while also
// older ones that a subscription has not read, so that a few large transactions do not overtake it.
const (
	maxUnread   = 4 * record.MaxDocDelete // events
	maxUnreadMS = 5000                    // by the store's time
)

// newBuffer returns an empty ring for memory mode.
func newBuffer(size int, offset, chain uint64) *ring {
	return newRing(max(size, 1)+maxUnread, 0, offset, chain)
}

// trimBuffer evicts the events beyond Config.BufferSize that no subscription waits for.
func (l *Log) trimBuffer() {
	r, asked := l.ring, false
	r.trim(l.cfg.BufferSize, func(oldest *Event) (keep bool) {
		last := spanOf(oldest).last
		if last <= l.readByAll || r.get(r.high).Time-oldest.Time > maxUnreadMS {
			return false
		}
		if !asked { // it takes time for each subscription
			l.readByAll, asked = l.readers.dispatcher.horizon(l.head, func(*inbox) bool { return true }), true
		}
		return last > l.readByAll
	})
}
