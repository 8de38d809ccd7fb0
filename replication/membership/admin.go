package membership

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync/atomic"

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

	appointedIn atomic.Uint64 // the term for which an operator has chosen this node as the leader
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

// The operations on the membership, run by the leader.
const (
	opAdd      = "add"
	opRemove   = "remove"
	opTransfer = "transfer"
	opAppoint  = "appoint" // version 0.4 lacks it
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
// up-to-date one when id is empty.
func (a *Admin) TransferLeadership(ctx context.Context, id string) error {
	ctx, cancel := a.cfg.Port.WithTimeout(ctx, a.cfg.Timeouts.Enqueue, peer.NestedTrips)
	defer cancel()
	return a.onLeader(ctx, adminRequest{Op: opTransfer, Member: peer.Member{ID: id}})
}

// Appoint is TransferLeadership at the request of an operator. See Appointed.
func (a *Admin) Appoint(ctx context.Context, id string) error {
	if err := a.TransferLeadership(ctx, id); err != nil {
		return err
	}
	ctx, cancel := a.cfg.Port.WithTimeout(ctx, a.cfg.Timeouts.Enqueue, peer.NestedTrips)
	defer cancel()
	err := a.onLeader(ctx, adminRequest{Op: opAppoint, Member: peer.Member{ID: id}})
	if fault.Is(err, fault.InvalidArgument) {
		return nil // the leader has an older version, which keeps the leadership anyway
	}
	return err
}

// Appointed reports whether an operator has chosen this node as the leader of the current term.
func (a *Admin) Appointed() bool { return a.appointedIn.Load() == a.cfg.Raft.CurrentTerm() }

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
	case opAppoint:
		if req.Member.ID == "" || req.Member.ID == a.cfg.ID {
			a.appointedIn.Store(a.cfg.Raft.CurrentTerm())
		}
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
		if err == nil && a.caughtUp(m.ID, in.Applied) {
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
	probing, cancel := a.cfg.Port.WithTimeout(ctx, a.cfg.Timeouts.Enqueue/2, peer.NestedTrips)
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
