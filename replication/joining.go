package replication

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// joinRequest asks the leader to make a node a member. Fresh: it has no data, so it
// must not keep a vote from before.
type joinRequest struct {
	Member  Member `json:"member"`
	Voter   bool   `json:"voter"`
	Fresh   bool   `json:"fresh"`
	Applied uint64 `json:"applied"`
	Start   start  `json:"start"`
	Info    []byte `json:"info,omitempty"`  // its Config.Cluster.Info
	Again   bool   `json:"again,omitempty"` // add it even if it was removed
}

type joinReply struct {
	Leader  *Member `json:"leader,omitempty"` // to be asked instead
	Done    bool    `json:"done"`
	Cluster string  `json:"cluster"`
	Boot    uint64  `json:"boot"`  // the highest boot number seen of this node
	Index   uint64  `json:"index"` // of the log, at which it is a member
}

// serveJoin takes the next step for a node that wants to be a member.
func (r *Replica) serveJoin(ctx context.Context, from string, req joinRequest) (joinReply, error) {
	if _, ok := r.leading(); !ok {
		if l, known := r.leader(); known && l.ID != r.cfg.ID {
			return joinReply{Leader: &l}, nil
		}
		return joinReply{}, errNotLeader
	}
	if from != req.Member.ID {
		return joinReply{}, fault.New(fault.InvalidArgument, "node %q asks in the name of %q", from, req.Member.ID)
	}
	if err := r.cfg.Cluster.AdmitMember(req.Info); err != nil {
		return joinReply{}, err
	}
	reply := joinReply{Cluster: r.identity.cluster().String(), Boot: r.identity.get().Peers[from].Boot}
	if r.hasDuplicate(ctx, from, req.Start, req.Member.Address) {
		return joinReply{}, errDuplicate(from)
	}
	err := r.changeMembers(ctx, func() (err error) {
		reply.Done, err = r.joinStep(ctx, req)
		return err
	})
	if err != nil {
		if definite(err) {
			err = errNotLeader
		}
		return joinReply{}, err
	}
	reply.Index = r.raft.CommitIndex()
	return reply, nil
}

// joinStep takes the next step towards what a node asks for. done: nothing is left.
func (r *Replica) joinStep(ctx context.Context, req joinRequest) (done bool, err error) {
	m := req.Member
	now, ok := r.lookup(m.ID)
	if !ok {
		if err := r.refuseRemoved(req); err != nil {
			return false, err
		}
	}
	if err := r.freeAddress(ctx, m.ID, m.Address); err != nil {
		return false, err
	}
	// A removed node with the same id may have had another address.
	r.addresses.set(m.ID, m.Address)
	id, addr := raft.ServerID(m.ID), raft.ServerAddress(m.Address)
	voter := ok && now.Suffrage == raft.Voter
	switch {
	case req.Fresh && voter:
		r.log.Info("a voter has lost its data, and cannot vote until it has caught up", "member", m.ID)
		return false, r.await(ctx, r.raft.DemoteVoter(id, 0, r.cfg.Timeouts.Enqueue).Error)
	case !ok || now.Address != addr && !voter:
		return false, r.await(ctx, r.raft.AddNonvoter(id, addr, 0, r.cfg.Timeouts.Enqueue).Error)
	case voter && now.Address != addr:
		return false, r.await(ctx, r.raft.AddVoter(id, addr, 0, r.cfg.Timeouts.Enqueue).Error)
	case voter && !req.Voter:
		return true, r.demote(ctx, m.ID)
	case voter, !req.Voter && !req.Fresh:
		return true, nil
	case req.Applied+closeEnough < r.machine.applied.position().Index || req.Fresh:
		return false, nil
	}
	return true, r.await(ctx, r.raft.AddVoter(id, addr, 0, r.cfg.Timeouts.Enqueue).Error)
}

// join asks the leader to take one step: to add this node as a non-voter or, once it
// has caught up, as a voter. stillFresh is false once the cluster knows the new start.
func (r *Replica) join(fresh bool) (stillFresh bool, err error) {
	req := joinRequest{
		Member:  Member{ID: r.cfg.ID, Address: r.cfg.Network.Address},
		Voter:   !r.cfg.Cluster.NonVoter,
		Fresh:   fresh,
		Applied: r.machine.applied.position().Index,
		Start:   r.identity.start(),
		Info:    r.cfg.Cluster.Info(),
		Again:   r.identity.joinSettingChanged(r.joinSetting()),
	}
	if fresh {
		r.rejoined.Store(true)
	}
	reply, err := r.askJoin(req)
	if fault.Is(err, fault.Unauthorized) { // it was removed, and does not know it
		if err := r.markRemoved(); err != nil {
			return fresh, err
		}
		return fresh, shortError(r.Removed())
	}
	if err != nil {
		return fresh, err
	}
	r.keepsVote.Store(false)
	if err := r.identity.admitted(reply.Index, r.joinSetting(), ""); err != nil {
		return fresh, err
	}
	r.updateMembership()
	if fresh {
		c, err := peer.ParseClusterID(reply.Cluster)
		if err == nil {
			err = r.adoptCluster(c)
		}
		if err != nil {
			return fresh, err
		}
		return false, r.identity.renew(reply.Boot)
	}
	if !reply.Done {
		return false, errors.New("this node copies the data of the cluster, and has not caught up yet")
	}
	// Trust the leader: this node's own log may still give it a vote that was
	// taken away.
	r.rejoined.Store(false)
	if err := r.identity.rejoined(); err != nil || r.settled() {
		return false, err
	}
	return false, errors.New("the leader has not sent the last change of the configuration yet")
}

// JoinSetting is how a node is configured to join.
type JoinSetting struct {
	Join     []string
	NonVoter bool
}

func (r *Replica) configuredJoin() JoinSetting {
	if r.cfg.Cluster.Configured != nil {
		return *r.cfg.Cluster.Configured
	}
	return JoinSetting{Join: r.cfg.Cluster.Join, NonVoter: r.cfg.Cluster.NonVoter}
}

// joinSetting returns the configured Join in the form in which it is stored.
func (r *Replica) joinSetting() string { return strings.Join(r.configuredJoin().Join, ",") }

// voteSetting returns the configured NonVoter in the form in which it is stored; empty for
// a node that does not join.
func (r *Replica) voteSetting() string {
	switch s := r.configuredJoin(); {
	case len(s.Join) == 0:
		return ""
	case s.NonVoter:
		return "non-voter"
	}
	return "voter"
}

// askJoin asks the known nodes, and then the leader that they name. Of several errors
// it prefers one that is about this node.
func (r *Replica) askJoin(req joinRequest) (joinReply, error) {
	if _, ok := r.leading(); ok {
		ctx, cancel := context.WithTimeout(r.ctx, r.cfg.Timeouts.Enqueue)
		defer cancel()
		return r.serveJoin(ctx, r.cfg.ID, req)
	}
	var last error = errNotLeader
	for _, m := range r.contacts() {
		for range 3 {
			ctx, cancel := context.WithTimeout(r.ctx, r.cfg.Timeouts.Enqueue)
			reply, err := callJSON[joinReply](ctx, r.peers, m, methodJoin, req)
			cancel()
			if err != nil {
				if notWritten(last) {
					last = err
				}
				break
			}
			if reply.Leader == nil {
				return reply, nil
			}
			m = *reply.Leader
		}
	}
	return joinReply{}, fmt.Errorf("join: %w", last)
}

// contacts returns the nodes to ask; those of Config.Cluster.Join have no id.
func (r *Replica) contacts() []Member {
	var all []Member
	if l, ok := r.leader(); ok && l.ID != r.cfg.ID {
		all = append(all, l)
	}
	for _, a := range r.cfg.Cluster.Join {
		all = append(all, Member{Address: a})
	}
	for _, p := range r.cfg.Cluster.Peers {
		if p.ID != r.cfg.ID {
			all = append(all, p)
		}
	}
	for _, s := range r.servers() {
		if s.ID != raft.ServerID(r.cfg.ID) {
			all = append(all, r.member(s))
		}
	}
	return all
}
