package membership

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/consensus"
	"github.com/kissvdb/kissvdb/replication/identity"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// join sends one join request to the leader, and records whether this node was admitted or has been removed. fresh
// tells the leader that this node has no current data.
func (j *Joiner) join(fresh bool) (joinReply, error) {
	j.asking <- struct{}{}
	defer func() { <-j.asking }()
	if j.cfg.Self.surrendered.Load() {
		return joinReply{}, errSurrendered
	}
	reply, asked, err := j.askJoin(j.request(fresh))
	if fault.Is(err, fault.Unauthorized) { // This node was removed. Fetch its tombstone from the leader.
		if hello, err := j.gossip.sayHello(asked); err == nil {
			j.cfg.Self.learn(map[string]identity.Removal{j.cfg.ID: hello.Removed[j.cfg.ID]}, nil)
		}
	}
	if err != nil {
		return reply, err
	}
	j.keepsVote.Store(false)
	defer j.cfg.Self.update()
	return reply, j.cfg.Identity.Admitted(reply.Index, j.cfg.joinSetting(), "")
}

func (j *Joiner) request(fresh bool) joinRequest {
	return joinRequest{
		Member:  peer.Member{ID: j.cfg.ID, Address: j.cfg.Address},
		Voter:   j.wantsVote(),
		Fresh:   fresh,
		Applied: j.cfg.Applied.Index(),
		Start:   j.cfg.Identity.Start(),
		Info:    j.cfg.Info(),
		Again:   j.wantsBack(),
	}
}

// askJoin sends req to the known nodes in turn, following their redirects to the leader. If no node accepts req,
// askJoin prefers to return the first error that is not caused by a missing or unreachable leader. "asked" is then
// the node whose call failed with that error. The returned error satisfies consensus.NotWritten only if no node
// knows a leader.
func (j *Joiner) askJoin(req joinRequest) (_ joinReply, asked peer.Member, _ error) {
	if j.cfg.Leadership.Leads() {
		ctx, cancel := j.cfg.Port.WithTimeout(j.cfg.Tasks, j.cfg.Timeouts.Enqueue, peer.NestedTrips)
		defer cancel()
		reply, err := j.admin.ServeJoin(ctx, j.cfg.ID, req)
		return reply, req.Member, err
	}
	var refused, unreached error
	var last error = consensus.ErrNotLeader
	for _, m := range j.candidates() {
		for hops := range 3 {
			ctx, cancel := j.cfg.Port.WithTimeout(j.cfg.Tasks, j.cfg.Timeouts.Enqueue, peer.NestedTrips)
			reply, err := peer.CallJSON[joinReply](ctx, j.cfg.Port, m, peer.MethodJoin, req)
			cancel()
			switch {
			case err == nil && reply.Leader == nil:
				return reply, m, nil
			case err == nil:
				m = *reply.Leader
				continue
			case !consensus.NotWritten(err) && refused == nil:
				refused, asked = err, m
			case hops > 0 && m.ID == j.cfg.ID:
				unreached = fmt.Errorf("an earlier process of %s still leads, and is about to be replaced", m.ID)
			case hops > 0:
				unreached = fmt.Errorf("the leader %s does not answer (%s)", m.ID, shortError(err).Error())
			default:
				last = err
			}
			break
		}
	}
	return joinReply{}, asked, fmt.Errorf("join: %w", cmp.Or(refused, unreached, last))
}

// candidates returns the nodes to which a join request can be sent: those that may be the leader or know the
// leader.
func (j *Joiner) candidates() []peer.Member {
	var all []peer.Member
	if l, ok := j.cfg.Leadership.Remote(); ok {
		all = append(all, l)
	}
	all = append(all, j.cfg.contacts()...)
	for _, s := range j.cfg.Roster.Servers() {
		if s.ID != raft.ServerID(j.cfg.ID) {
			all = append(all, j.cfg.Roster.Member(s))
		}
	}
	for _, s := range j.gossip.holders() {
		m := peer.Member{ID: s.Node, Address: s.Address}
		if j.gossip.undecided() && m.Address != "" && !slices.Contains(all, m) {
			all = append(all, m)
		}
	}
	return all
}

var errSurrendered = errors.New("this node is about to replace its data")

// Surrender has the leader demote this node as if it had lost its data, and calls discard once that demotion has
// committed. If discard succeeds, this process never gets the vote back. After an error, the leader promotes the node
// again when it has caught up.
func (j *Joiner) Surrender(discard func() error) error {
	j.asking <- struct{}{}
	defer func() { <-j.asking }()
	j.cfg.Self.surrendered.Store(true)
	_, _, err := j.askJoin(j.request(true))
	if err == nil {
		err = discard()
	}
	j.cfg.Self.surrendered.Store(err == nil)
	return err
}

// Suspended reports whether this node has lost its vote only until it has caught up.
func (j *Joiner) Suspended() bool {
	s, ok := j.cfg.Roster.Lookup(j.cfg.ID)
	return ok && j.cfg.suspended(s)
}
