package replication

import (
	"time"

	"github.com/kissvdb/kissvdb/replication/read"
)

// NeverUpToDate is the Staleness of a node that has not caught up since it started.
const NeverUpToDate = read.Never

// Staleness returns zero if this node knows that it has applied everything that was committed Config.StaleAfter
// ago. Otherwise the node is stale, and Staleness returns the time since it was last up to date, or NeverUpToDate.
// It does not block.
func (r *Replica) Staleness() time.Duration {
	if age := r.index.Age(); age > r.cfg.StaleAfter {
		return age
	}
	return 0
}

// UntilStale returns how long this node remains current if it hears nothing more. The result is negative if the node
// is stale.
func (r *Replica) UntilStale() time.Duration { return r.cfg.StaleAfter - r.index.Age() }
