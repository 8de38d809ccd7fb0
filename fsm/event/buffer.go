package event

import "github.com/kissvdb/kissvdb/fsm/record"

// If the log keeps no files (memory mode), the in-memory ring holds the whole history, normally
// Config.BufferSize events. The ring also keeps older events that a subscription has not read yet, so that
// a few large transactions do not make the subscription miss events. These constants limit the extra
// events.
const (
	maxUnread   = 4 * record.MaxDocDelete // how many unread events are kept beyond Config.BufferSize
	maxUnreadMS = 5000                    // how long unread events are kept, in the store's time
)

// newBuffer returns an empty ring for memory mode.
func newBuffer(size int, offset, chain uint64) *ring {
	return newRing(max(size, 1)+maxUnread, 0, offset, chain)
}

// trimBuffer evicts the oldest events beyond Config.BufferSize, except recent events that a subscription
// has yet to read.
func (l *Log) trimBuffer() {
	r, asked := l.ring, false
	r.trim(l.cfg.BufferSize, func(oldest *Event) (keep bool) {
		last := spanOf(oldest).last
		if last <= l.readByAll || r.get(r.high).Time-oldest.Time > maxUnreadMS {
			return false
		}
		// Compute the position of the slowest subscription at most once, because that visits every
		// subscription.
		if !asked {
			l.readByAll, asked = l.readers.dispatcher.horizon(l.head, func(*inbox) bool { return true }), true
		}
		return last > l.readByAll
	})
}
