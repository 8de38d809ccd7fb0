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
//   - A node that runs keeps asking for the role that its settings name, even after a removal.
//   - A transient node, which Settings.Permanent does not list, gives up its vote before it stops.
//   - The leader removes transient members that do not answer.
//
// Each is an ordinary change of one member, which is refused if it would cost the majority. Nothing
// is stored, and nodes need not agree on the settings: a removal by mistake is undone by the first rule.

// maxMissedProbes is how many probes in a row a transient member may miss. The leader sends
// one per Timeouts.Heartbeat.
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

// runs reports whether m accepts a connection. A member accepts connections even while it is starting or
// copying data, when it does not answer calls yet.
func (a *Admin) runs(ctx context.Context, m peer.Member) bool {
	if m.ID == a.cfg.ID {
		return true
	}
	ctx, cancel := a.cfg.Port.WithTimeout(ctx, a.cfg.Timeouts.Probe, peer.CallTrips)
	defer cancel()
	_, err := a.cfg.Port.Probe(ctx, m.Address, m.ID)
	return err == nil
}
