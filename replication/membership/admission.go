package membership

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/consensus"
	"github.com/kissvdb/kissvdb/replication/identity"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// joinRequest asks the leader to make the sender a member. Fresh means that the sender has no current data,
// so it must be demoted if it is still a voter.
type joinRequest struct {
	Member  peer.Member    `json:"member"`
	Voter   bool           `json:"voter"`
	Fresh   bool           `json:"fresh"`
	Applied uint64         `json:"applied"`
	Start   identity.Start `json:"start"`
	Info    []byte         `json:"info,omitempty"`  // the result of the sender's Settings.Info
	Again   bool           `json:"again,omitempty"` // whether to add the sender even if it was removed
}

type joinReply struct {
	Leader  *peer.Member `json:"leader,omitempty"` // the leader to ask, if the responder is not the leader
	Done    bool         `json:"done"`
	Cluster string       `json:"cluster"`
	Boot    uint64       `json:"boot"`  // the joining node's highest known boot number
	Index   uint64       `json:"index"` // a log index at which the joining node is a member
	// Term is the leader's term, which is at least the term of the entry at Index. Releases before 0.3 do
	// not send it.
	Term uint64 `json:"term,omitempty"`
}

// ServeJoin serves peer.MethodJoin: it takes the next step for a node that wants to be a member.
func (a *Admin) ServeJoin(ctx context.Context, from string, req joinRequest) (joinReply, error) {
	if !a.cfg.Leadership.Leads() {
		if leader, ok := a.cfg.Leadership.Remote(); ok {
			return joinReply{Leader: &leader}, nil
		}
		return joinReply{}, consensus.ErrNotLeader
	}
	if from != req.Member.ID {
		return joinReply{}, fault.New(fault.InvalidArgument, "node %q cannot join on behalf of %q", from, req.Member.ID)
	}
	if err := a.cfg.AdmitMember(req.Info); err != nil {
		return joinReply{}, err
	}
	stored := a.cfg.Identity.State()
	if stored.Restored && len(a.gossip.holders()) > 0 {
		// This node was restored from a backup, and knows of a node that belongs to another cluster. Admit nobody,
		// so that a node without data joins that other cluster instead.
		return joinReply{}, consensus.ErrNotLeader
	}
	twin, err := a.gossip.isTwin(ctx, req.Member, req.Start, req.Fresh)
	if err != nil {
		return joinReply{}, err
	}
	if twin {
		return joinReply{}, errTwin(from)
	}
	reply := joinReply{Cluster: stored.Cluster, Boot: stored.Peers[from].Boot}
	err = a.exclusively(ctx, func() (err error) {
		reply.Done, err = a.joinStep(ctx, req)
		// Read the index under the lock, so that any later removal of the node has a higher index.
		reply.Index, reply.Term = a.cfg.Raft.CommitIndex(), a.cfg.Raft.CurrentTerm()
		return err
	})
	if err != nil {
		return joinReply{}, consensus.ForPeer(err)
	}
	return reply, nil
}

// joinStep makes the next configuration change toward the address and role that req asks for. It reports
// whether the node now has both.
func (a *Admin) joinStep(ctx context.Context, req joinRequest) (done bool, err error) {
	m, roster := req.Member, a.cfg.Roster
	now, ok := roster.Lookup(m.ID)
	if !ok {
		if err := a.refuseRemoved(req); err != nil {
			return false, err
		}
	}
	if err := a.freeAddress(ctx, m); err != nil {
		return false, err
	}
	// Replace the remembered address, which may belong to a removed node with the same id.
	roster.Reached(m.ID, m.Address)
	voter, moved := ok && now.Suffrage == raft.Voter, string(now.Address) != m.Address
	switch {
	case req.Fresh && voter:
		return false, a.suspend(ctx, m.ID)
	case !ok || !voter && moved:
		return false, roster.AddNonvoter(ctx, m)
	case req.Fresh && a.cfg.Raft.ChangesMembers(): // That change may be the node's demotion.
		return false, fault.New(fault.Timeout, "the last change of the members is not committed yet")
	case req.Fresh: // A later leader could have promoted the node.
		return false, a.cfg.ConfirmLeader(ctx)
	case voter && moved:
		return false, roster.AddVoter(ctx, m)
	case voter && !req.Voter:
		return true, a.demote(ctx, m.ID)
	case voter:
		return true, nil
	case !req.Voter:
		return true, a.withdraw(m.ID)
	case !a.caughtUp(m.ID, req.Applied) || a.cfg.Identity.State().Restored:
		// Do not promote the node yet. While a restored cluster is still waiting for its peers, a new voter
		// could become the leader and accept writes too early.
		return false, nil
	}
	return true, roster.AddVoter(ctx, m)
}

// A non-voter may become a voter if it is at most maxLag entries behind. A distant node trails a busy leader by a few
// round trips, so it is allowed lagPerMS more entries for each millisecond of its round trip.
const (
	maxLag   = 256
	lagPerMS = 10
)

// caughtUp reports whether the non-voter id, whose applied index is given, is close enough to the leader to
// be promoted.
func (a *Admin) caughtUp(id string, applied uint64) bool {
	inTransit := lagPerMS * uint64(a.cfg.Port.RoundTrip(id).Milliseconds())
	return applied+maxLag+inTransit >= a.cfg.Applied.Index()
}

// refuseRemoved returns an error if req comes from a removed node that still has its old settings. The node may
// join if the operator has changed its settings (req.Again), or if it is a different machine that reuses the id.
// Such a machine is recognized by having a new address and no current data.
func (a *Admin) refuseRemoved(req joinRequest) error {
	known := a.cfg.Identity.State()
	was, out := known.RemovalOf(req.Member.ID)
	if !out || req.Again || req.Fresh && was.Address != "" && was.Address != req.Member.Address {
		return nil
	}
	return fault.New(fault.Unauthorized, "node %s was removed from this cluster: "+
		"to readmit it, add it as a member (POST /v1/cluster/members on another node)", req.Member.ID)
}

// freeAddress ensures that no other member has m.Address in the configuration. If such a member is known to
// have moved, as when two nodes swap addresses, it gets a placeholder address. Otherwise freeAddress fails.
func (a *Admin) freeAddress(ctx context.Context, m peer.Member) error {
	for _, s := range a.cfg.Roster.Servers() {
		if string(s.ID) == m.ID || string(s.Address) != m.Address {
			continue
		}
		other := a.cfg.Roster.Member(s)
		if other.ID == a.cfg.ID {
			other.Address = a.cfg.Address
		}
		if other.Address == m.Address {
			return fault.New(fault.AlreadyExists,
				"member %s has the address %s: use another one, or remove that member first", s.ID, m.Address)
		}
		other.Address = other.ID + ".moved:0" // The member will register its new address itself.
		return a.cfg.Roster.AddNonvoter(ctx, other)
	}
	return nil
}
