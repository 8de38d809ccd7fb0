package vector

import (
	"time"

	"github.com/kissvdb/kissvdb/internal/space"
)

// A vacuum needs disk space for a second copy of the live rows. A collection that is overwritten must therefore be
// vacuumed before its dead rows have taken that space, which on a small disk is earlier than Reader.wasteful says.

// roomPatience is how long a vacuum or the saving of a graph waits for the node to free disk space.
const roomPatience = 20 * time.Second

// liveBytes estimates the size of the collection's file after a vacuum.
func (r *Reader) liveBytes() int64 {
	return max(r.bytes-r.text, 0)/int64(max(r.rows, 1))*int64(r.live) + r.text - r.deadText
}

// pressed reports whether a collection should be vacuumed for the sake of disk space. The less space is left beside
// the vacuum, the fewer dead rows suffice.
func (k *maintainer) pressed(r *Reader) bool {
	live := r.liveBytes()
	dead, spare := r.bytes-live, -k.s.cfg.Space.Shortfall()-live
	return r.records != r.live && dead >= autoVacuumBytes && (dead >= live/4 && spare < live || dead >= live/8 && spare < 0)
}

// requestEarly requests a vacuum if there is room for it. The request cancels a running graph build, during which the
// dead rows could use up that room.
func (k *maintainer) requestEarly(c *collection, r *Reader) {
	if claim, err := k.claimVacuum(r); err != nil {
		c.maintenance.backOff()
	} else {
		claim.Release()
		c.maintenance.requestVacuum()
	}
}

// claimVacuum sets the disk space for a vacuum aside. If the node cannot free enough, the vacuum may use the reserve.
func (k *maintainer) claimVacuum(r *Reader) (*space.Claim, error) {
	account, bytes := k.s.cfg.Space, r.liveBytes()
	if account.MakeRoom(k.ctx, bytes, roomPatience) != nil {
		if err := account.Check(bytes+account.Owed(), true); err != nil {
			return nil, err
		}
	}
	return account.Claim(bytes)
}

// FreeDiskSpace starts the vacuums that a lack of disk space has made due. It does not block.
func (s *Store) FreeDiskSpace() { s.maintainer.wake() }

// LargestVacuum returns the collection whose vacuum needs the most disk space, and that space. It ignores small
// collections. It waits for the writer, so the caller must not hold the lock for readers.
func (s *Store) LargestVacuum() (name string, bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.active {
		if needs := c.reader(c.stats.newest, 0).liveBytes(); needs > bytes {
			name, bytes = c.name, needs
		}
	}
	return name, bytes
}

// DiskBytes estimates the size of all files. It waits for the writer, like Memory.
func (s *Store) DiskBytes() int64 { return s.usage().disk }
