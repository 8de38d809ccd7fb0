package membership

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/identity"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// Raft's configuration does not say why a member is a non-voter. The leader therefore records the reason as
// an identity.Ruling when it demotes a member, and gossip spreads the ruling to the other nodes.

// suspend demotes the member with the given id because it has lost data. The reason is stored before the demotion,
// because the leader promotes a member again by itself only if it finds that reason.
//
// It fails if the remaining voters have no quorum. The demotion could then never commit, but this node would use it
// anyway, and would not count the member's vote even if the member came back with its data.
func (a *Admin) suspend(ctx context.Context, id string) error {
	if err := a.releaseVoter(ctx, id, 0); err != nil {
		return err
	}
	a.cfg.Logger.Info("a voter has lost its data, and cannot vote until it has caught up", "member", id)
	if err := a.rule(id, identity.Ruling{Index: a.cfg.Raft.CommitIndex() + 1, Vote: identity.Suspended}); err != nil {
		return err
	}
	return a.cfg.Roster.Demote(ctx, id)
}

// withdraw records that the member with the given id is a non-voter because an operator asked for it.
func (a *Admin) withdraw(id string) error {
	if a.cfg.Identity.State().Rulings[id].Vote == identity.Withdrawn {
		return nil
	}
	return a.rule(id, identity.Ruling{Index: a.cfg.Raft.CommitIndex(), Vote: identity.Withdrawn})
}

func (a *Admin) rule(id string, r identity.Ruling) error {
	if err := a.cfg.Identity.LearnRulings(map[string]identity.Ruling{id: r}); err != nil {
		return err
	}
	a.gossip.urgent.Notify()
	return nil
}

// suspended reports whether s is a non-voter only because it has lost data.
func (c *Config) suspended(s raft.Server) bool {
	return s.Suffrage != raft.Voter && c.Identity.State().Rulings[string(s.ID)].Vote == identity.Suspended
}

// restoreVote promotes m, which was demoted for losing data, if it has finished joining and has caught up.
// The leader must take the initiative: a member that is back on its original data directory has no record
// of the loss, and does not ask to be promoted.
func (a *Admin) restoreVote(m peer.Member) {
	ctx, cancel := a.cfg.Port.WithTimeout(a.cfg.Tasks, a.cfg.Timeouts.Probe, peer.NestedTrips)
	defer cancel()
	ready := func() bool {
		in, err := a.askInfo(ctx, m)
		return err == nil && in.Complete && a.caughtUp(m.ID, in.Applied)
	}
	if !ready() {
		return
	}
	err := a.exclusively(ctx, func() error {
		s, ok := a.cfg.Roster.Lookup(m.ID)
		// Ask again under the lock, because the member may have surrendered its vote meanwhile.
		if !ok || !a.cfg.suspended(s) || !ready() {
			return nil
		}
		a.cfg.Logger.Info("a member has caught up after losing data, and regains its vote", "member", m.ID)
		return a.cfg.Roster.AddVoter(ctx, peer.Member{ID: m.ID, Address: string(s.Address)})
	})
	if err != nil {
		a.cfg.Logger.Warn("cannot restore a member's vote", "member", m.ID, "error", err)
	}
}

// MissingVotes returns a warning about the nodes that are not voters although no operator demoted them. It
// covers the configured peers, and members that have lost data. It returns "" if there are no such nodes,
// or if this node cannot tell.
func (a *Admin) MissingVotes() string {
	if _, led := a.cfg.Leadership.Leader(); !led || a.cfg.Self.Joining() || a.cfg.Self.Removed() != nil {
		return ""
	}
	known, listed := a.cfg.Identity.State(), a.cfg.listed()
	var missing []string
	for _, s := range a.cfg.Roster.Servers() {
		id := string(s.ID)
		switch {
		case a.cfg.suspended(s):
			missing = append(missing, id+" has no vote until it runs and has caught up, because it had lost data")
		case s.Suffrage != raft.Voter && slices.Contains(listed, id) && known.Rulings[id].Vote != identity.Withdrawn:
			missing = append(missing, fmt.Sprintf("%s has no vote: run kissvdb cluster add %s %s, with --non-voter "+
				"if that is intended", id, id, s.Address))
		}
	}
	for _, id := range listed {
		if _, removed := known.RemovalOf(id); !removed && !a.cfg.Roster.IsMember(id) {
			missing = append(missing, id+" has no vote because it has not joined: start it with an empty DATA_DIR")
		}
	}
	if len(missing) == 0 {
		return ""
	}
	return "the cluster survives fewer failures than it should: " + strings.Join(missing, "; ")
}
