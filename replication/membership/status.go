package membership

import (
	"context"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// Status is the status of a member, as seen from this node.
type Status struct {
	peer.Member
	Voter        bool
	Role         string // leader, follower, candidate, non-voter, halted, or unknown when it does not answer
	Reachable    bool   // whether the member answers and has not halted
	Applied      uint64 // index of the last entry that the member has applied
	Start        uint64 // a nonce that changes with each restart; 0 for a member of version 0.4
	Info         []byte // the result of the member's Settings.Info
	SnapshotTurn int32  // whether the member is writing a snapshot or waiting to; see package snapshot

	// DisplayInfo is set instead of Info for a member that has halted or is receiving its first snapshot.
	// It is only for display: in all decisions, such a member counts as down.
	DisplayInfo []byte
}

// RoleHalted is the role of a member that has halted because its data has diverged from the other members' data.
const RoleHalted = "halted"

// info is the reply of peer.MethodInfo.
type info struct {
	Role         string `json:"role"`
	Applied      uint64 `json:"applied"`
	Start        uint64 `json:"start,omitempty"`
	Info         []byte `json:"info"`
	SnapshotTurn int32  `json:"snapshot,omitempty"`
	Complete     bool   `json:"complete,omitempty"` // whether the member is confirmed and has finished joining
}

// List asks all members for their status. It waits at most Timeouts.Probe plus an allowance for network
// latency.
func (a *Admin) List(ctx context.Context) []Status { return a.statusOf(ctx, a.cfg.Roster.Servers()) }

// statusOf is like List for the given members.
func (a *Admin) statusOf(ctx context.Context, servers []raft.Server) []Status {
	ctx, cancel := a.cfg.Port.WithTimeout(ctx, a.cfg.Timeouts.Probe, peer.CallTrips)
	defer cancel()
	all := make([]Status, len(servers))
	var wg sync.WaitGroup
	for i, s := range servers {
		m := &all[i]
		*m = Status{Member: a.cfg.Roster.Member(s), Voter: s.Suffrage == raft.Voter, Role: "unknown"}
		wg.Go(func() {
			switch in, err := a.askInfo(ctx, m.Member); {
			case fault.Is(err, fault.Unauthorized):
				a.askCopyInfo(ctx, m)
			case err != nil:
			case in.Role == RoleHalted:
				m.Role, m.DisplayInfo = in.Role, in.Info
			default:
				m.Reachable, m.Start = true, in.Start
				m.Role, m.Applied, m.Info, m.SnapshotTurn = in.Role, in.Applied, in.Info, in.SnapshotTurn
			}
		})
	}
	wg.Wait()
	return all
}

// Ask returns Status.Applied and Status.Info of one member.
func (a *Admin) Ask(ctx context.Context, m peer.Member) (applied uint64, info []byte, err error) {
	in, err := a.askInfo(ctx, m)
	return in.Applied, in.Info, err
}

func (a *Admin) askInfo(ctx context.Context, m peer.Member) (info, error) {
	if m.ID == a.cfg.ID {
		return a.ServeInfo(ctx, m.ID, struct{}{})
	}
	return peer.CallJSON[info](ctx, a.cfg.Port, m, peer.MethodInfo, struct{}{})
}

// Copying returns the status of this node while the node is receiving its first snapshot. List omits the node
// during that time, because the node's own configuration does not include it yet. At all other times ok is false.
func (a *Admin) Copying() (_ Status, ok bool) {
	if a.cfg.Raft.Receiving() == "" || a.cfg.Roster.IsMember(a.cfg.ID) {
		return Status{}, false
	}
	self := peer.Member{ID: a.cfg.ID, Address: a.cfg.Address}
	return Status{Member: self, Role: "non-voter", DisplayInfo: a.cfg.Info()}, true
}

// askCopyInfo fills in the status m of a member that is still receiving its first snapshot, and therefore
// does not recognize this node as a member yet.
func (a *Admin) askCopyInfo(ctx context.Context, m *Status) {
	in, err := peer.CallJSON[info](ctx, a.cfg.Port, m.Member, peer.MethodCopyInfo, struct{}{})
	if err != nil {
		return
	}
	m.Role, m.DisplayInfo = in.Role, in.Info
	if !m.Voter {
		m.Role = "non-voter"
	}
}

// ServeCopyInfo serves peer.MethodCopyInfo.
func (a *Admin) ServeCopyInfo(ctx context.Context, from string, _ struct{}) (info, error) {
	if a.cfg.Raft.Receiving() == "" {
		return info{}, fault.New(fault.NotFound, "this node is not copying a snapshot")
	}
	return a.ServeInfo(ctx, from, struct{}{})
}

// ServeInfo serves peer.MethodInfo.
func (a *Admin) ServeInfo(context.Context, string, struct{}) (info, error) {
	if a.cfg.Halted() != nil {
		return info{Role: RoleHalted, Info: a.cfg.Info()}, nil //nolint:nilerr // The halt is reported as a status.
	}
	return info{
		Role: a.cfg.Roster.Role(), Applied: a.cfg.Applied.Index(),
		Info: a.cfg.Info(), SnapshotTurn: a.cfg.SnapshotTurn(),
		Complete: !a.cfg.Self.Joining(), Start: a.cfg.Identity.Start().Nonce,
	}, nil
}
