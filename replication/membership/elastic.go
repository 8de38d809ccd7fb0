package membership

import (
	"context"
	"fmt"
	"slices"

	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// In an elastic cluster, starting and stopping nodes changes the members:
//
//   - A running node keeps asking the leader for its configured role, voter or non-voter, even after it was
//     removed.
//   - A transient node, which Settings.Permanent does not list, gives up its vote before it stops.
//   - The leader removes transient members that do not answer.
//
// Each of these steps is an ordinary configuration change that affects one member, and is refused if the remaining
// voters would have no quorum. The mechanism keeps no state on disk, and nodes need not agree on the settings,
// because a running node that was removed by mistake asks to join again.

// maxMissedProbes is the number of consecutive unanswered probes after which the leader removes a transient member.
// The leader sends one probe per Timeouts.Heartbeat.
const maxMissedProbes = 5

func (s Settings) elastic() bool { return len(s.Permanent) > 0 }

func (s Settings) transient(id string) bool { return s.elastic() && !slices.Contains(s.Permanent, id) }

// Resign makes this node a non-voter until it restarts, so that the quorum does not depend on it. The node
// continues to serve requests. Resign does nothing unless the node is a transient member of an elastic
// cluster.
func (j *Joiner) Resign(ctx context.Context) error {
	if !j.cfg.transient(j.cfg.ID) {
		return nil
	}
	j.resigned.Store(true)
	j.cfg.Self.unsettled.Notify()
	for j.cfg.Roster.IsVoter(j.cfg.ID) && j.cfg.Self.Removed() == nil {
		if !task.Sleep(ctx, retryPause) {
			return fmt.Errorf("%w: %s", ctx.Err(), j.BlockedBy())
		}
	}
	return nil
}

func (a *Admin) removeStopped(id string) {
	ctx, cancel := a.cfg.Port.WithTimeout(a.cfg.Tasks, a.cfg.Timeouts.Enqueue, peer.NestedTrips)
	defer cancel()
	if err := a.exclusively(ctx, func() error { return a.remove(ctx, id) }); err != nil {
		a.cfg.Logger.Warn("cannot remove a member that has stopped", "member", id, "error", err)
		return
	}
	a.cfg.Logger.Info("removed a member that has stopped", "member", id)
}

// runs reports whether the process of m is running. It opens a connection instead of making a call, because a
// member that is starting or copying data accepts connections but does not answer calls yet.
func (a *Admin) runs(ctx context.Context, m peer.Member) bool {
	if m.ID == a.cfg.ID {
		return true
	}
	ctx, cancel := a.cfg.Port.WithTimeout(ctx, a.cfg.Timeouts.Probe, peer.CallTrips)
	defer cancel()
	_, err := a.cfg.Port.Probe(ctx, m.Address, m.ID)
	return err == nil
}
