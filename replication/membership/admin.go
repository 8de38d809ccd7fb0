package membership

import (
	"context"
	"errors"
	"net"
	"slices"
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

// Admin lists and changes the members. Its methods may be called concurrently, on any member. The leader
// runs one change at a time, and refuses to remove or demote a voter if the remaining voters would have no
// quorum.
type Admin struct {
	cfg      *Config
	gossip   *Gossip
	changing chan struct{} // a semaphore that is held during a membership change

	appointedIn atomic.Uint64 // the term for which an operator has chosen this node as the leader
}

// NewAdmin returns an Admin. It starts no goroutine.
func NewAdmin(cfg *Config, gossip *Gossip) *Admin {
	return &Admin{cfg: cfg, gossip: gossip, changing: make(chan struct{}, 1)}
}

// Run makes the automatic membership changes while this node leads. It promotes members that were demoted for
// losing data once they have caught up, and removes the members of an elastic cluster that have stopped and are not
// listed in Settings.Permanent. It returns when Config.Tasks ends.
func (a *Admin) Run() {
	var missed map[string]int // the number of consecutive missed probes, by member id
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
	opAppoint  = "appoint" // Version 0.4 does not support this operation.
)

type adminRequest struct {
	Op     string      `json:"op"`
	Member peer.Member `json:"member"`
	Voter  bool        `json:"voter,omitempty"`
}

// Add adds the node with the given id and address to the cluster, or changes the address or the voting role of an
// existing member. If voter is true, a new member starts as a non-voter and is promoted once it has caught up. Add
// waits for the promotion as long as ctx allows.
func (a *Admin) Add(ctx context.Context, id, address string, voter bool) error {
	if id == "" || len(id) > peer.MaxNodeID {
		return fault.New(fault.InvalidArgument, "a member's id must have 1 to %d bytes", peer.MaxNodeID)
	}
	host, port, err := net.SplitHostPort(address)
	if n, invalid := strconv.ParseUint(port, 10, 16); err != nil || host == "" || invalid != nil || n == 0 {
		return fault.New(fault.InvalidArgument, "a member's address is host:port, with a port from 1 to 65535, not %q",
			address)
	}
	return a.onLeader(ctx, adminRequest{Op: opAdd, Member: peer.Member{ID: id, Address: address}, Voter: voter})
}

// Remove removes the node with the given id from the cluster. If that node is the leader, it transfers its
// leadership first. The removed node keeps running, but serves no requests; see Self.Membership.
func (a *Admin) Remove(ctx context.Context, id string) error {
	return a.onLeader(ctx, adminRequest{Op: opRemove, Member: peer.Member{ID: id}})
}

// TransferLeadership transfers the leadership to the voter with the given id, or to the best successor if
// id is empty.
func (a *Admin) TransferLeadership(ctx context.Context, id string) error {
	ctx, cancel := a.cfg.Port.WithTimeout(ctx, a.cfg.Timeouts.Enqueue, peer.NestedTrips)
	defer cancel()
	return a.onLeader(ctx, adminRequest{Op: opTransfer, Member: peer.Member{ID: id}})
}

// Appoint is like TransferLeadership, and also tells the new leader that an operator has chosen it. See
// Appointed.
func (a *Admin) Appoint(ctx context.Context, id string) error {
	if err := a.TransferLeadership(ctx, id); err != nil {
		return err
	}
	ctx, cancel := a.cfg.Port.WithTimeout(ctx, a.cfg.Timeouts.Enqueue, peer.NestedTrips)
	defer cancel()
	err := a.onLeader(ctx, adminRequest{Op: opAppoint, Member: peer.Member{ID: id}})
	if fault.Is(err, fault.InvalidArgument) {
		return nil // The leader's version predates opAppoint. Such a leader stays in office without an appointment.
	}
	return err
}

// Appointed reports whether an operator has chosen this node as the leader of the current term.
func (a *Admin) Appointed() bool { return a.appointedIn.Load() == a.cfg.Raft.CurrentTerm() }

// onLeader executes req locally if this node is the leader, and otherwise sends req to the leader. While no leader
// accepts req, it retries until ctx ends.
func (a *Admin) onLeader(ctx context.Context, req adminRequest) error {
	for {
		if err := a.cfg.Halted(); err != nil {
			return err
		}
		if removed := a.cfg.Self.Removed(); removed != nil {
			if req.Op == opRemove && req.Member.ID == a.cfg.ID {
				return nil // The request was to remove this node, so it has succeeded.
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

// adminFault converts err to an error for the operator. The result says either that the membership change was
// refused or that its outcome is unknown.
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

// add adds m as a non-voter. If voter is true, add then waits until m has caught up, and promotes m. Other
// membership changes may run during that wait.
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

// addUnpromoted is the first step of add. promote reports whether m still has to be promoted to a voter.
func (a *Admin) addUnpromoted(ctx context.Context, m peer.Member, voter bool) (promote bool, err error) {
	if err := a.freeAddress(ctx, m); err != nil {
		return false, err
	}
	now, ok := a.cfg.Roster.Lookup(m.ID)
	switch {
	case ok && now.Suffrage == raft.Voter && voter: // Only the address can have changed.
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

// waitCaughtUp waits until the non-voter m has applied enough of the log to be promoted.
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
	if err := a.releaseVoter(ctx, id, consensus.MaxOpeningBytes); err != nil {
		return err
	}
	index, err := a.cfg.Roster.Remove(ctx, id)
	if err != nil {
		return err
	}
	// Wait until the removal is applied, which creates the node's tombstone. The hello message below then carries
	// that tombstone, and so tells the node that it was removed.
	_ = a.cfg.Applied.Wait(ctx, index)
	a.cfg.Tasks.Go(func() { _, _ = a.gossip.sayHello(a.cfg.Roster.Member(gone)) })
	return nil
}

// exclusively calls the given function while no other membership change is running. The conditions that the
// function checks therefore still hold when it passes the new configuration to raft.
func (a *Admin) exclusively(ctx context.Context, change func() error) error {
	select {
	case a.changing <- struct{}{}:
		defer func() { <-a.changing }()
		return change()
	case <-ctx.Done():
		return consensus.ErrNotLeader
	}
}

// demote makes the voter with the given id a non-voter, and records that an operator asked for it.
func (a *Admin) demote(ctx context.Context, id string) error {
	if err := a.releaseVoter(ctx, id, consensus.MaxOpeningBytes); err != nil {
		return err
	}
	if err := a.cfg.Roster.Demote(ctx, id); err != nil {
		return err
	}
	return a.rule(id, identity.Ruling{Index: a.cfg.Raft.CommitIndex(), Vote: identity.Withdrawn})
}

// releaseVoter prepares the removal or demotion of the voter with the given id. It fails if the remaining
// voters would have no quorum. If id is this leader, it transfers the leadership and returns
// consensus.ErrNotLeader, so that the request is retried on the next leader.
//
// A voter that answers may be unable to store the change, for example on a full disk. It therefore counts only once it
// lacks at most slack bytes of the log as of this call. It need not have applied that log.
func (a *Admin) releaseVoter(ctx context.Context, id string, slack int) error {
	if !a.cfg.Roster.IsVoter(id) {
		return nil
	}
	probing, cancel := a.cfg.Port.WithTimeout(ctx, a.cfg.Timeouts.Enqueue/2, peer.NestedTrips)
	defer cancel()
	last := a.cfg.Raft.LastIndex()
	left, up := a.countVoters(probing, id, last, slack)
	// Count again until the timeout, because a busy voter may be too slow to answer the first time.
	for up < election.Majority(left) && left > 0 && task.Sleep(probing, retryPause) {
		left, up = a.countVoters(probing, id, last, slack)
	}
	switch {
	case left == 0:
		return fault.New(fault.InvalidArgument, "%s is the last voter", id)
	case up < election.Majority(left):
		return fault.New(fault.InvalidArgument, "%s is needed for a quorum: of the other %d voters only %d are up "+
			"and have caught up. First start the voters that are down, free their disks, or remove them if they are lost",
			id, left, up)
	case id != a.cfg.ID:
		return nil
	}
	if _, err := a.cfg.HandOver(ctx, election.Choice{Accept: election.Lags}); err != nil {
		return err
	}
	return consensus.ErrNotLeader
}

// countVoters returns the number of voters other than id, and how many of them count for releaseVoter.
// It waits for no other member, because a leader that needs the voter id must demote it before the lease ends.
func (a *Admin) countVoters(ctx context.Context, id string, last uint64, slack int) (all, up int) {
	excluded := func(s raft.Server) bool { return s.Suffrage != raft.Voter || string(s.ID) == id }
	voters := slices.DeleteFunc(slices.Clone(a.cfg.Roster.Servers()), excluded)
	for _, m := range a.statusOf(ctx, voters) {
		if m.Reachable && (m.ID == a.cfg.ID || a.cfg.Raft.LacksAtMost(m.ID, last, slack)) {
			up++
		}
	}
	return len(voters), up
}

func (a *Admin) transfer(ctx context.Context, id string) error {
	switch {
	case id == a.cfg.ID:
		return nil
	case id == "" && len(a.cfg.Roster.Voters()) < 2:
		return fault.New(fault.InvalidArgument, "there is no other voter")
	case id == "":
		_, err := a.cfg.HandOver(ctx, election.Choice{Accept: election.Unfit})
		return err
	case a.cfg.Roster.IsVoter(id): // The operator's choice stands, unless the voter is stalled.
		_, err := a.cfg.HandOver(ctx, election.Choice{Among: []string{id}, Accept: election.Lags})
		return err
	case a.cfg.Roster.IsMember(id):
		return fault.New(fault.InvalidArgument, "%s has no vote", id)
	}
	return fault.New(fault.NotFound, "there is no member %q", id)
}
