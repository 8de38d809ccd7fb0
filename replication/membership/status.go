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
	Reachable    bool   // it answers and has not halted
	Applied      uint64 // index
	Start        uint64 // changes with each restart; 0 for a member of version 0.4
	Info         []byte // from its Settings.Info
	SnapshotTurn int32  // see package snapshot

	// DisplayInfo replaces Info for a member that has halted, or that is copying its first snapshot. The other
	// members decide as if that member were down.
	DisplayInfo []byte
}

// RoleHalted is the role of a member that has halted because its data differs.
const RoleHalted = "halted"

// info is the reply of peer.MethodInfo.
type info struct {
	Role         string `json:"role"`
	Applied      uint64 `json:"applied"`
	Start        uint64 `json:"start,omitempty"`
	Info         []byte `json:"info"`
	SnapshotTurn int32  `json:"snapshot,omitempty"`
	Complete     bool   `json:"complete,omitempty"` // its start is confirmed, and it does not rejoin
}

// List asks all members for their status. It waits for Timeouts.Probe and the round trips of a call.
func (a *Admin) List(ctx context.Context) []Status {
	ctx, cancel := a.cfg.Port.WithTimeout(ctx, a.cfg.Timeouts.Probe, peer.CallTrips)
	defer cancel()
	servers := a.cfg.Roster.Servers()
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

func (a *Admin) askInfo(ctx context.Context, m peer.Member) (info, error) {
	if m.ID == a.cfg.ID {
		return a.ServeInfo(ctx, m.ID, struct{}{})
	}
	return peer.CallJSON[info](ctx, a.cfg.Port, m, peer.MethodInfo, struct{}{})
}

// Copying returns the status of this node while it copies its first snapshot, and so is missing in List.
func (a *Admin) Copying() (_ Status, ok bool) {
	if a.cfg.Raft.Receiving() == "" || a.cfg.Roster.IsMember(a.cfg.ID) {
		return Status{}, false
	}
	self := peer.Member{ID: a.cfg.ID, Address: a.cfg.Address}
	return Status{Member: self, Role: "non-voter", DisplayInfo: a.cfg.Info()}, true
}

// askCopyInfo completes the status of a member that does not know this node yet.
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
		return info{Role: RoleHalted, Info: a.cfg.Info()}, nil //nolint:nilerr // the halt is the status
	}
	return info{
		Role: a.cfg.Roster.Role(), Applied: a.cfg.Applied.Index(),
		Info: a.cfg.Info(), SnapshotTurn: a.cfg.SnapshotTurn(),
		Complete: !a.cfg.Self.Joining(), Start: a.cfg.Identity.Start().Nonce,
	}, nil
}
