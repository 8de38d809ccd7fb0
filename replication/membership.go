package replication

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/election"
)

// closeEnough is how many entries a non-voter may be behind to become a voter.
const closeEnough = 256

// MemberStatus is the status of a member, as seen from this node.
type MemberStatus struct {
	Member
	Voter     bool
	Role      string // leader, follower, candidate, non-voter, or unknown when it does not answer
	Reachable bool
	Applied   uint64 // index
	Info      []byte // that member's Config.Cluster.Info
	turn      int32
}

// Status is the status of this node.
type Status struct {
	ID           string
	Cluster      string // empty until the first leader has named it
	Term         uint64
	Leader       Member // zero while unknown
	Leads        bool   // this node is the leader, and its term is open
	Role         string
	Voter        bool
	Confirmed    bool   // a majority confirmed this start
	Settled      bool   // this node is the member it wants to be
	Waits        string // why it is not
	AppliedIndex uint64
	CommitIndex  uint64
	LastIndex    uint64
}

// Status returns the status of this node without asking others.
func (r *Replica) Status() Status {
	s := Status{
		ID: r.cfg.ID, Term: r.raft.CurrentTerm(), Role: r.role(), Confirmed: r.confirmed.Load(),
		Settled:      r.settled(),
		AppliedIndex: r.machine.applied.position().Index,
		CommitIndex:  r.raft.CommitIndex(),
		LastIndex:    r.raft.LastIndex(),
	}
	if c := r.identity.cluster(); c.Known() {
		s.Cluster = c.String()
	}
	var led bool
	s.Leader, led = r.leader()
	if why := r.noMajority.Load(); why != nil && !led {
		s.Waits = *why
	} else if why := r.obstacle.Load(); why != nil {
		s.Waits = *why
	}
	_, s.Leads = r.leading()
	s.Voter = r.votes()
	return s
}

// Trouble returns what an operator should look at although this node works: a
// configured peer belongs to another cluster, or the node could not give up its vote.
// Empty = nothing.
func (r *Replica) Trouble() string {
	if foreign := r.otherCluster.Load(); foreign != nil {
		return *foreign
	}
	if why := r.obstacle.Load(); why != nil && r.cfg.Cluster.NonVoter && r.confirmed.Load() && !r.rejoined.Load() {
		return *why
	}
	return ""
}

// Refusals returns which voters refuse to speak with this node, or are refused by it,
// and why.
func (r *Replica) Refusals() []string {
	var all []string
	for _, v := range r.voters() {
		if refused := r.peers.Refusal(v.ID); refused != nil {
			all = append(all, fmt.Sprintf("%s: %s", v.ID, refused.Status))
		}
	}
	return all
}

func (r *Replica) role() string {
	switch r.raft.State() {
	case raft.Leader:
		return "leader"
	case raft.Candidate:
		return "candidate"
	}
	if s, ok := r.lookup(r.cfg.ID); ok && s.Suffrage != raft.Voter {
		return "non-voter"
	}
	return "follower"
}

// info is the answer to methodInfo.
type info struct {
	Role    string `json:"role"`
	Applied uint64 `json:"applied"`
	Info    []byte `json:"info"`
	Turn    int32  `json:"snapshot,omitempty"` // see turn.go
}

func (r *Replica) info() info {
	turn := r.turn.Load()
	if r.machine.backlog.writing() {
		turn = turnWrites
	}
	return info{Role: r.role(), Applied: r.machine.applied.position().Index, Info: r.cfg.Cluster.Info(), Turn: turn}
}

func (r *Replica) serveInfo(context.Context, string, struct{}) (info, error) { return r.info(), nil }

// List asks all members for their status, for at most Config.Timeouts.Probe.
func (r *Replica) List(ctx context.Context) []MemberStatus {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Timeouts.Probe)
	defer cancel()
	servers := r.servers()
	all := make([]MemberStatus, len(servers))
	var wg sync.WaitGroup
	for i, s := range servers {
		all[i] = MemberStatus{Member: r.member(s), Voter: s.Suffrage == raft.Voter, Role: "unknown"}
		wg.Go(func() {
			in, err := r.askInfo(ctx, all[i].Member)
			if err == nil {
				all[i].Reachable, all[i].Role, all[i].Applied, all[i].Info, all[i].turn = true, in.Role, in.Applied, in.Info, in.Turn
			}
		})
	}
	wg.Wait()
	return all
}

func (r *Replica) askInfo(ctx context.Context, m Member) (info, error) {
	if m.ID == r.cfg.ID {
		return r.info(), nil
	}
	return callJSON[info](ctx, r.peers, m, methodInfo, struct{}{})
}

// The operations on the membership, run by the leader.
const (
	opAdd      = "add"
	opRemove   = "remove"
	opTransfer = "transfer"
)

type adminRequest struct {
	Op     string `json:"op"`
	Member Member `json:"member"`
	Voter  bool   `json:"voter,omitempty"`
}

// Add adds a node, or changes its address or its vote. A new voter is a
// non-voter until it has caught up; AddMember waits for that as long as ctx allows.
func (r *Replica) Add(ctx context.Context, id, address string, voter bool) error {
	if id == "" || len(id) > maxNodeID {
		return fault.New(fault.InvalidArgument, "a member's id has 1 to %d bytes", maxNodeID)
	}
	host, port, err := net.SplitHostPort(address)
	if n, invalid := strconv.ParseUint(port, 10, 16); err != nil || host == "" || invalid != nil || n == 0 {
		return fault.New(fault.InvalidArgument, "a member's address is host:port, with a port from 1 to 65535, not %q", address)
	}
	return r.onLeader(ctx, adminRequest{Op: opAdd, Member: Member{ID: id, Address: address}, Voter: voter})
}

// Remove removes a node from the cluster. A leader hands over first. The node
// keeps running, but serves no requests: see Membership.
func (r *Replica) Remove(ctx context.Context, id string) error {
	return r.onLeader(ctx, adminRequest{Op: opRemove, Member: Member{ID: id}})
}

// TransferLeadership hands leadership to the voter id, or to the most
// up-to-date one when id is empty. It waits at most Config.Timeouts.Enqueue.
func (r *Replica) TransferLeadership(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Timeouts.Enqueue)
	defer cancel()
	return r.onLeader(ctx, adminRequest{Op: opTransfer, Member: Member{ID: id}})
}

// onLeader runs req on the leader, wherever it is.
func (r *Replica) onLeader(ctx context.Context, req adminRequest) error {
	for {
		if out := r.Removed(); out != nil {
			if req.Op == opRemove && req.Member.ID == r.cfg.ID {
				return nil // this node was asked to remove itself
			}
			return out
		}
		err := error(errNotLeader)
		if _, ok := r.leading(); ok {
			_, err = r.serveAdmin(ctx, r.cfg.ID, req)
		} else if l, ok := r.leader(); ok && l.ID != r.cfg.ID {
			_, err = callJSON[struct{}](ctx, r.peers, l, methodAdmin, req)
		}
		if err == nil || !notWritten(err) || ctx.Err() != nil {
			return r.asAdminFault(err)
		}
		r.waitLeaderChange(ctx)
	}
}

func (r *Replica) asAdminFault(err error) error {
	var f *fault.Error
	switch {
	case err == nil:
		return nil
	case errors.As(err, &f) && f.Code != fault.Internal:
		return f
	case notWritten(err), definite(err):
		return noLeader("there is no leader")
	}
	return fault.New(fault.Timeout, "the change was not confirmed in time: its outcome is unknown (%v)", err)
}

func (r *Replica) serveAdmin(ctx context.Context, _ string, req adminRequest) (struct{}, error) {
	if _, ok := r.leading(); !ok {
		return struct{}{}, errNotLeader
	}
	var err error
	switch req.Op {
	case opAdd:
		err = r.add(ctx, req.Member, req.Voter)
	case opRemove:
		err = r.changeMembers(ctx, func() error { return r.remove(ctx, req.Member.ID) })
	case opTransfer:
		err = r.transfer(ctx, req.Member.ID)
	default:
		err = fault.New(fault.InvalidArgument, "unknown operation %q", req.Op)
	}
	if err != nil && definite(err) {
		err = errNotLeader
	}
	return struct{}{}, err
}

// add adds a member without a vote, and gives it one when it has caught up. Other changes go on
// in between.
func (r *Replica) add(ctx context.Context, m Member, voter bool) error {
	promote := false
	err := r.changeMembers(ctx, func() (err error) {
		promote, err = r.addUnpromoted(ctx, m, voter)
		return err
	})
	if err != nil || !promote {
		return err
	}
	if err := r.waitCaughtUp(ctx, m); err != nil {
		return err
	}
	return r.changeMembers(ctx, func() error {
		now, ok := r.lookup(m.ID)
		if !ok {
			return fault.New(fault.NotFound, "%s was removed before it had caught up", m.ID)
		}
		return r.await(ctx, r.raft.AddVoter(now.ID, now.Address, 0, r.cfg.Timeouts.Enqueue).Error)
	})
}

// addUnpromoted is the first step of add. promote reports whether the member still needs its vote.
func (r *Replica) addUnpromoted(ctx context.Context, m Member, voter bool) (promote bool, err error) {
	if err := r.freeAddress(ctx, m.ID, m.Address); err != nil {
		return false, err
	}
	now, ok := r.lookup(m.ID)
	id, addr := raft.ServerID(m.ID), raft.ServerAddress(m.Address)
	switch {
	case ok && now.Suffrage == raft.Voter && voter: // at most another address
		if now.Address == addr {
			return false, nil
		}
		return false, r.await(ctx, r.raft.AddVoter(id, addr, 0, r.cfg.Timeouts.Enqueue).Error)
	case ok && now.Suffrage == raft.Voter:
		if err := r.demote(ctx, m.ID); err != nil {
			return false, err
		}
	}
	return voter, r.await(ctx, r.raft.AddNonvoter(id, addr, 0, r.cfg.Timeouts.Enqueue).Error)
}

// lookup finds a member in the configuration.
func (r *Replica) lookup(id string) (raft.Server, bool) {
	for _, s := range r.servers() {
		if string(s.ID) == id {
			return s, true
		}
	}
	return raft.Server{}, false
}

// waitCaughtUp waits until a non-voter has applied nearly everything.
func (r *Replica) waitCaughtUp(ctx context.Context, m Member) error {
	for {
		in, err := r.askInfo(ctx, m)
		if err == nil && in.Applied+closeEnough >= r.machine.applied.position().Index {
			return nil
		}
		if !sleep(ctx, membershipPause) {
			return fault.New(fault.Timeout, "%s is a non-voter now and has not caught up yet: ask again to give it a vote", m.ID)
		}
	}
}

func (r *Replica) remove(ctx context.Context, id string) error {
	gone, ok := r.lookup(id)
	if !ok {
		return fault.New(fault.NotFound, "there is no member %q", id)
	}
	if err := r.releaseVoter(ctx, id); err != nil {
		return err
	}
	removal := r.raft.RemoveServer(raft.ServerID(id), 0, r.cfg.Timeouts.Enqueue)
	if err := r.await(ctx, removal.Error); err != nil {
		return err
	}
	_ = r.machine.applied.wait(ctx, removal.Index()) // from then on it is known here
	r.spawn(func() { _, _ = r.sayHello(r.member(gone)) })
	return nil
}

// changeMembers runs change while no other change of the members runs, so that what it has
// checked still holds when raft gets the new configuration.
func (r *Replica) changeMembers(ctx context.Context, change func() error) error {
	select {
	case r.changing <- struct{}{}:
		defer func() { <-r.changing }()
		return change()
	case <-ctx.Done():
		return errNotLeader
	}
}

// demote makes a voter a non-voter.
func (r *Replica) demote(ctx context.Context, id string) error {
	if err := r.releaseVoter(ctx, id); err != nil {
		return err
	}
	return r.await(ctx, r.raft.DemoteVoter(raft.ServerID(id), 0, r.cfg.Timeouts.Enqueue).Error)
}

// releaseVoter prepares the cluster to lose a voter. It fails if the remaining voters
// have no majority. If the voter is this leader, it hands over and returns
// errNotLeader, and the next leader does the rest.
func (r *Replica) releaseVoter(ctx context.Context, id string) error {
	if s, ok := r.lookup(id); !ok || s.Suffrage != raft.Voter {
		return nil
	}
	patience, cancel := context.WithTimeout(ctx, r.cfg.Timeouts.Enqueue/2)
	defer cancel()
	left, up := r.countVoters(patience, id)
	for up < election.Majority(left) && left > 0 && sleep(patience, membershipPause) { // a busy one may be slow to answer
		left, up = r.countVoters(patience, id)
	}
	switch {
	case left == 0:
		return fault.New(fault.InvalidArgument, "%s is the last voter", id)
	case up < election.Majority(left):
		return fault.New(fault.InvalidArgument, "%s is needed: of the other %d voters only %d would be up. Start them, or remove those that are lost, first", id, left, up)
	case id != r.cfg.ID:
		return nil
	}
	if err := r.handOver(ctx, ""); err != nil {
		return err
	}
	return errNotLeader
}

// countVoters counts the voters except one, and how many of them answer.
func (r *Replica) countVoters(ctx context.Context, id string) (all, up int) {
	for _, m := range r.List(ctx) {
		if m.Voter && m.ID != id {
			all++
			if m.Reachable {
				up++
			}
		}
	}
	return all, up
}

func (r *Replica) transfer(ctx context.Context, id string) error {
	if id == r.cfg.ID {
		return nil
	}
	if id == "" {
		if len(r.voters()) < 2 {
			return fault.New(fault.InvalidArgument, "there is no other voter")
		}
		return r.handOver(ctx, "")
	}
	for _, v := range r.voters() {
		if v.ID == id {
			return r.handOver(ctx, id)
		}
	}
	if r.isMember(id) {
		return fault.New(fault.InvalidArgument, "%s has no vote", id)
	}
	return fault.New(fault.NotFound, "there is no member %q", id)
}
