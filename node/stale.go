package node

import (
	"fmt"
	"time"

	"github.com/kissvdb/kissvdb/replication"
)

// NeverUpToDate is the Staleness of a node that has not caught up since it started.
const NeverUpToDate = replication.NeverUpToDate

// Staleness returns zero if this node knows that it has applied everything that was committed ten seconds ago.
// Otherwise the node is stale, and Staleness returns the time since it was last up to date, or NeverUpToDate.
func (n *Node) Staleness() time.Duration { return n.replica.Staleness() }

// UntilStale returns how long this node remains current if it hears nothing more. The result is negative if the node
// is stale.
func (n *Node) UntilStale() time.Duration { return n.replica.UntilStale() }

// startGrace is how long a starting node may be stale without a warning.
const startGrace = 10 * time.Second

// checkStale returns a check with a warning if this node is stale.
func (h *Health) checkStale() []Check {
	var state string
	switch staleness := h.replica.Staleness(); {
	case staleness == 0, staleness == NeverUpToDate && time.Since(h.started) < startGrace:
		return nil
	case staleness == NeverUpToDate:
		state = "has not caught up since it started"
	default:
		state = fmt.Sprintf("was last up to date %v ago", staleness.Round(time.Second))
	}
	warning := "this node " + state + ", so its reads may be outdated: check its links to the other members, " +
		"its disk and its load"
	return []Check{{Name: "stale", Warning: warning}}
}
