package membership

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/task"
)

// In an elastic cluster, starting and stopping nodes changes the members:
//
//   - A node that runs keeps asking for the role that its settings name, even after a removal.
//   - A transient node, which is one outside Settings.Permanent, gives up its vote before it stops.
//   - The leader removes transient members that do not answer.
//
// Each is an ordinary change of one member, which is refused if it would cost the majority. Nothing
// is stored, and nodes need not agree on the settings: a removal by mistake is undone by the first rule.

// maxMissedProbes is how many probes in a row a transient member may miss. The leader sends
// one per Timeouts.Heartbeat.
const maxMissedProbes = 5

func (s Settings) elastic() bool { return len(s.Permanent) > 0 }

func (s Settings) transient(id string) bool { return s.elastic() && !slices.Contains(s.Permanent, id) }

// staySettled settles this node again whenever it has lost its role, until Config.Tasks ends.
func (j *Joiner) staySettled() {
	for {
		select {
		case <-j.cfg.Tasks.Done():
			return
		case <-j.wake:
		case <-time.After(longestRetryPause):
		}
		if !j.Settled() {
			j.settle()
		}
	}
}

// Resign gives up the vote of a transient node for the rest of this start, so that the majority
// does not depend on it. The node continues to serve. On other nodes it does nothing.
func (j *Joiner) Resign(ctx context.Context) error {
	if !j.cfg.transient(j.cfg.ID) {
		return nil
	}
	j.resigned.Store(true)
	j.wake.Notify()
	for j.cfg.Roster.IsVoter(j.cfg.ID) && j.cfg.Self.Removed() == nil {
		if !task.Sleep(ctx, retryPause) {
			return fmt.Errorf("%w: %s", ctx.Err(), j.BlockedBy())
		}
	}
	return nil
}

// RemoveStopped removes the transient members that do not answer while this node leads. It returns
// when Config.Tasks ends, or at once if the cluster is not elastic.
func (a *Admin) RemoveStopped() {
	var missed map[string]int // probes in a row, by member
	for a.cfg.elastic() && task.Sleep(a.cfg.Tasks, a.cfg.Timeouts.Heartbeat) {
		before := missed
		missed = map[string]int{}
		for _, s := range a.cfg.Roster.Servers() {
			m := a.cfg.Roster.Member(s)
			if !a.cfg.Leadership.Leads() || !a.cfg.transient(m.ID) || a.runs(a.cfg.Tasks, m) {
				continue
			}
			if missed[m.ID] = before[m.ID] + 1; missed[m.ID] >= maxMissedProbes {
				a.removeStopped(m.ID)
			}
		}
	}
}

func (a *Admin) removeStopped(id string) {
	ctx, cancel := context.WithTimeout(a.cfg.Tasks, a.cfg.Timeouts.Enqueue)
	defer cancel()
	if err := a.exclusively(ctx, func() error { return a.remove(ctx, id) }); err != nil {
		a.cfg.Logger.Warn("cannot remove a member that has stopped", "member", id, "error", err)
		return
	}
	a.cfg.Logger.Info("removed a member that has stopped", "member", id)
}

// runs reports whether a member accepts a connection. It does so even while it starts or copies
// the data, when it answers no call.
func (a *Admin) runs(ctx context.Context, m peer.Member) bool {
	if m.ID == a.cfg.ID {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, a.cfg.Timeouts.Probe)
	defer cancel()
	_, err := a.cfg.Port.Probe(ctx, m.Address, m.ID)
	return err == nil
}
