package membership

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/consensus"
	"github.com/kissvdb/kissvdb/replication/election"
	"github.com/kissvdb/kissvdb/replication/identity"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// Admin lists and changes the members. Its methods may be called on any member, concurrently; the
// leader runs one change at a time, and gives up no voter that a majority needs.
type Admin struct {
	cfg      *Config
	gossip   *Gossip
	changing chan struct{} // holds a token during a change
}

// NewAdmin returns an Admin. It starts no goroutine.
func NewAdmin(cfg *Config, gossip *Gossip) *Admin {
	return &Admin{cfg: cfg, gossip: gossip, changing: make(chan struct{}, 1)}
}

// Run makes the changes that nobody requests, while this node leads: it returns suspended votes, and
// removes transient members that have stopped. It returns when Config.Tasks ends.
func (a *Admin) Run() {
	var missed map[string]int // probes in a row, by member
	for task.Sleep(a.cfg.Tasks, a.cfg.Timeouts.Heartbeat) {
		before := missed
		missed = map[string]int{}
		for _, s := range a.cfg.Roster.Servers() {
			switch m := a.cfg.Roster.Member(s); {
			case !a.cfg.Leadership.Leads():
			case a.cfg.transient(m.ID) && !a.runs(a.cfg.Tasks, m):
				if missed[m.ID] = before[m.ID] + 1; missed[m.ID] >= maxMissedProbes {
					a.removeStopped(m.ID)
				}
			case a.cfg.suspended(s):
				a.restoreVote(m)
			}
		}
	}
}

// Status is the status of a member, as seen from this node.
type Status struct {
	peer.Member
	Voter        bool
	Role         string // leader, follower, candidate, non-voter, halted, or unknown when it does not answer
	Reachable    bool   // it answers and has not halted
	Applied      uint64 // index
	Info         []byte // from its Settings.Info
	SnapshotTurn int32  // see package snapshot

	// HaltedInfo replaces Info for a member that has halted. It is for display: the other members decide as
	// if that member were down.
	HaltedInfo []byte
}

// RoleHalted is the role of a member that has halted because its data differs.
const RoleHalted = "halted"

// info is the reply of peer.MethodInfo.
type info struct {
	Role         string `json:"role"`
	Applied      uint64 `json:"applied"`
	Info         []byte `json:"info"`
	SnapshotTurn int32  `json:"snapshot,omitempty"`
	Complete     bool   `json:"complete,omitempty"` // its start is confirmed, and it does not rejoin
}

// List asks all members for their status, for at most Timeouts.Probe.
func (a *Admin) List(ctx context.Context) []Status {
	ctx, cancel := context.WithTimeout(ctx, a.cfg.Timeouts.Probe)
	defer cancel()
	servers := a.cfg.Roster.Servers()
	all := make([]Status, len(servers))
	var wg sync.WaitGroup
	for i, s := range servers {
		m := &all[i]
		*m = Status{Member: a.cfg.Roster.Member(s), Voter: s.Suffrage == raft.Voter, Role: "unknown"}
		wg.Go(func() {
			switch in, err := a.askInfo(ctx, m.Member); {
			case err != nil:
			case in.Role == RoleHalted:
				m.Role, m.HaltedInfo = in.Role, in.Info
			default:
				m.Reachable = true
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

// ServeInfo serves peer.MethodInfo.
func (a *Admin) ServeInfo(context.Context, string, struct{}) (info, error) {
	if a.cfg.Halted() != nil {
		return info{Role: RoleHalted, Info: a.cfg.Info()}, nil //nolint:nilerr // the halt is the status
	}
	return info{
		Role: a.cfg.Roster.Role(), Applied: a.cfg.Applied.Index(),
		Info: a.cfg.Info(), SnapshotTurn: a.cfg.SnapshotTurn(),
		Complete: !a.cfg.Self.Joining(),
	}, nil
}

// The operations on the membership, run by the leader.
const (
	opAdd      = "add"
	opRemove   = "remove"
	opTransfer = "transfer"
)

type adminRequest struct {
	Op     string      `json:"op"`
	Member peer.Member `json:"member"`
	Voter  bool        `json:"voter,omitempty"`
}

// Add adds a node, or changes its address or its vote. A new voter is a
// non-voter until it has caught up; Add waits for that as long as ctx allows.
func (a *Admin) Add(ctx context.Context, id, address string, voter bool) error {
	if id == "" || len(id) > peer.MaxNodeID {
		return fault.New(fault.InvalidArgument, "a member's id has 1 to %d bytes", peer.MaxNodeID)
	}
	host, port, err := net.SplitHostPort(address)
	if n, invalid := strconv.ParseUint(port, 10, 16); err != nil || host == "" || invalid != nil || n == 0 {
		return fault.New(fault.InvalidArgument, "a member's address is host:port, with a port from 1 to 65535, not %q",
			address)
	}
	return a.onLeader(ctx, adminRequest{Op: opAdd, Member: peer.Member{ID: id, Address: address}, Voter: voter})
}

// Remove removes a node from the cluster. A leader hands over first. The node
// keeps running, but serves no requests: see Self.Membership.
func (a *Admin) Remove(ctx context.Context, id string) error {
	return a.onLeader(ctx, adminRequest{Op: opRemove, Member: peer.Member{ID: id}})
}

// TransferLeadership hands leadership to the voter id, or to the most
// up-to-date one when id is empty. It waits at most Timeouts.Enqueue.
func (a *Admin) TransferLeadership(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, a.cfg.Timeouts.Enqueue)
	defer cancel()
	return a.onLeader(ctx, adminRequest{Op: opTransfer, Member: peer.Member{ID: id}})
}

// onLeader runs req on the leader, wherever it is.
func (a *Admin) onLeader(ctx context.Context, req adminRequest) error {
	for {
		if err := a.cfg.Halted(); err != nil {
			return err
		}
		if removed := a.cfg.Self.Removed(); removed != nil {
			if req.Op == opRemove && req.Member.ID == a.cfg.ID {
				return nil // this node was asked to remove itself
			}
			return removed
		}
		err := error(consensus.ErrNotLeader)
		if a.cfg.Leadership.Leads() {
			_, err = a.ServeAdmin(ctx, a.cfg.ID, req)
		} else if l, ok := a.cfg.Leadership.Remote(); ok {
			_, err = peer.CallJSON[struct{}](ctx, a.cfg.Port, l, peer.MethodAdmin, req)
		}
		if err == nil || !consensus.NotWritten(err) || ctx.Err() != nil {
			return adminFault(err)
		}
		a.cfg.Leadership.WaitChange(ctx)
	}
}

// adminFault returns the error for an operator, which says whether the outcome is unknown.
func adminFault(err error) error {
	var f *fault.Error
	switch {
	case err == nil:
		return nil
	case errors.As(err, &f) && f.Code != fault.Internal:
		return f
	case consensus.NotWritten(err), consensus.Definite(err):
		return fault.New(fault.NoLeader, "there is no leader")
	}
	return fault.New(fault.Timeout, "the change was not confirmed in time: its outcome is unknown (%v)", err)
}

// ServeAdmin serves peer.MethodAdmin.
func (a *Admin) ServeAdmin(ctx context.Context, _ string, req adminRequest) (struct{}, error) {
	if !a.cfg.Leadership.Leads() {
		return struct{}{}, consensus.ErrNotLeader
	}
	var err error
	switch req.Op {
	case opAdd:
		err = a.add(ctx, req.Member, req.Voter)
	case opRemove:
		err = a.exclusively(ctx, func() error { return a.remove(ctx, req.Member.ID) })
	case opTransfer:
		err = a.transfer(ctx, req.Member.ID)
	default:
		err = fault.New(fault.InvalidArgument, "unknown operation %q", req.Op)
	}
	return struct{}{}, consensus.ForPeer(err)
}

// add adds a member without a vote, and promotes it when it has caught up. Other changes may run
// in between.
func (a *Admin) add(ctx context.Context, m peer.Member, voter bool) error {
	promote := false
	err := a.exclusively(ctx, func() (err error) {
		promote, err = a.addUnpromoted(ctx, m, voter)
		return err
	})
	if err != nil || !promote {
		return err
	}
	if err := a.waitCaughtUp(ctx, m); err != nil {
		return err
	}
	return a.exclusively(ctx, func() error {
		now, ok := a.cfg.Roster.Lookup(m.ID)
		if !ok {
			return fault.New(fault.NotFound, "%s was removed before it had caught up", m.ID)
		}
		return a.cfg.Roster.AddVoter(ctx, peer.Member{ID: m.ID, Address: string(now.Address)})
	})
}

// addUnpromoted is the first step of add. promote reports whether the member still needs its vote.
func (a *Admin) addUnpromoted(ctx context.Context, m peer.Member, voter bool) (promote bool, err error) {
	if err := a.freeAddress(ctx, m); err != nil {
		return false, err
	}
	now, ok := a.cfg.Roster.Lookup(m.ID)
	switch {
	case ok && now.Suffrage == raft.Voter && voter: // at most another address
		if string(now.Address) == m.Address {
			return false, nil
		}
		return false, a.cfg.Roster.AddVoter(ctx, m)
	case ok && now.Suffrage == raft.Voter:
		if err := a.demote(ctx, m.ID); err != nil {
			return false, err
		}
	}
	if err := a.cfg.Roster.AddNonvoter(ctx, m); err != nil || voter {
		return voter, err
	}
	return false, a.withdraw(m.ID)
}

// waitCaughtUp waits until a non-voter has applied nearly everything.
func (a *Admin) waitCaughtUp(ctx context.Context, m peer.Member) error {
	for {
		in, err := a.askInfo(ctx, m)
		if in.Role == RoleHalted {
			return fault.New(fault.InvalidArgument, "%s has halted, and gets no vote until it is rebuilt", m.ID)
		}
		if err == nil && a.caughtUp(in.Applied) {
			return nil
		}
		if !task.Sleep(ctx, retryPause) {
			return fault.New(fault.Timeout,
				"%s is a non-voter now and has not caught up yet: ask again to give it a vote", m.ID)
		}
	}
}

func (a *Admin) remove(ctx context.Context, id string) error {
	gone, ok := a.cfg.Roster.Lookup(id)
	if !ok {
		return fault.New(fault.NotFound, "there is no member %q", id)
	}
	if a.cfg.elastic() && a.runs(ctx, a.cfg.Roster.Member(gone)) {
		return fault.New(fault.InvalidArgument, "%s runs, and would join again because of CLUSTER_ELASTIC: stop it", id)
	}
	if err := a.releaseVoter(ctx, id); err != nil {
		return err
	}
	index, err := a.cfg.Roster.Remove(ctx, id)
	if err != nil {
		return err
	}
	_ = a.cfg.Applied.Wait(ctx, index) // then the hello carries its tombstone
	a.cfg.Tasks.Go(func() { _, _ = a.gossip.sayHello(a.cfg.Roster.Member(gone)) })
	return nil
}

// exclusively runs change while no other change of the members runs, so that what it has
// checked still holds when raft gets the new configuration.
func (a *Admin) exclusively(ctx context.Context, change func() error) error {
	select {
	case a.changing <- struct{}{}:
		defer func() { <-a.changing }()
		return change()
	case <-ctx.Done():
		return consensus.ErrNotLeader
	}
}

// demote makes a voter a non-voter, by the will of an operator.
func (a *Admin) demote(ctx context.Context, id string) error {
	if err := a.releaseVoter(ctx, id); err != nil {
		return err
	}
	if err := a.cfg.Roster.Demote(ctx, id); err != nil {
		return err
	}
	return a.rule(id, identity.Ruling{Index: a.cfg.Raft.CommitIndex(), Vote: identity.Withdrawn})
}

// releaseVoter prepares the cluster to lose a voter. It fails if the remaining voters
// have no majority. If the voter is this leader, it hands over and returns
// consensus.ErrNotLeader, and the next leader does the rest.
func (a *Admin) releaseVoter(ctx context.Context, id string) error {
	if !a.cfg.Roster.IsVoter(id) {
		return nil
	}
	probing, cancel := context.WithTimeout(ctx, a.cfg.Timeouts.Enqueue/2)
	defer cancel()
	left, up := a.countVoters(probing, id)
	// A busy voter may be slow to answer.
	for up < election.Majority(left) && left > 0 && task.Sleep(probing, retryPause) {
		left, up = a.countVoters(probing, id)
	}
	switch {
	case left == 0:
		return fault.New(fault.InvalidArgument, "%s is the last voter", id)
	case up < election.Majority(left):
		return fault.New(fault.InvalidArgument, "%s is needed: of the other %d voters only %d would be up. "+
			"Start them, or remove those that are lost, first", id, left, up)
	case id != a.cfg.ID:
		return nil
	}
	if err := a.cfg.HandOver(ctx, ""); err != nil {
		return err
	}
	return consensus.ErrNotLeader
}

// countVoters counts the voters except one, and how many of them answer.
func (a *Admin) countVoters(ctx context.Context, id string) (all, up int) {
	for _, m := range a.List(ctx) {
		if m.Voter && m.ID != id {
			all++
			if m.Reachable {
				up++
			}
		}
	}
	return all, up
}

func (a *Admin) transfer(ctx context.Context, id string) error {
	switch {
	case id == a.cfg.ID:
		return nil
	case id == "" && len(a.cfg.Roster.Voters()) < 2:
		return fault.New(fault.InvalidArgument, "there is no other voter")
	case id == "" || a.cfg.Roster.IsVoter(id):
		return a.cfg.HandOver(ctx, id)
	case a.cfg.Roster.IsMember(id):
		return fault.New(fault.InvalidArgument, "%s has no vote", id)
	}
	return fault.New(fault.NotFound, "there is no member %q", id)
}
