package replication

import (
	"context"
	"errors"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/election"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// Rebuild asks the member with the given id, which must have halted or be unable to catch up, to replace its data
// with a copy from the other members. The error is a *fault.Error.
func (h *Halter) Rebuild(ctx context.Context, id string) error {
	if id == h.r.cfg.ID {
		_, err := h.serveRebuild(ctx, id, struct{}{})
		return err
	}
	roster := h.r.raft.Roster
	s, ok := roster.Lookup(id)
	if !ok {
		return fault.New(fault.NotFound, "there is no member %q", id)
	}
	_, err := peer.CallJSON[struct{}](ctx, h.r.port, roster.Member(s), peer.MethodRebuild, struct{}{})
	if _, refused := errors.AsType[*fault.Error](err); err == nil || refused {
		return err
	}
	return fault.New(fault.Timeout, "%s does not answer, and must run to be rebuilt: %v", id, err)
}

// serveRebuild serves peer.MethodRebuild.
func (h *Halter) serveRebuild(ctx context.Context, _ string, _ struct{}) (struct{}, error) {
	if h.Err() == nil {
		if err := h.checkStuck(ctx); err != nil {
			return struct{}{}, err
		}
	}
	if !h.othersHaveQuorum(ctx) {
		return struct{}{}, fault.New(fault.InvalidArgument, "%s keeps its data, because the other nodes have no majority "+
			"that could rebuild it: start them, or restore the cluster from the backup of one node", h.r.cfg.ID)
	}
	return struct{}{}, fault.From(h.r.cfg.Divergence.Rebuild(ctx))
}

// checkStuck returns an error unless this node is a follower that fails to catch up with the leader.
func (h *Halter) checkStuck(ctx context.Context) error {
	id := h.r.cfg.ID
	if h.r.raft.State() == raft.Leader {
		return fault.New(fault.InvalidArgument, "%s has not halted and is the leader, which cannot be rebuilt", id)
	}
	ctx, cancel := h.r.WithTimeout(ctx, 2*h.r.cfg.Timeouts.Probe)
	defer cancel()
	if h.r.ReadIndex(ctx) == nil {
		return fault.New(fault.InvalidArgument, "%s has not halted and is up to date, so it needs no rebuild", id)
	}
	return nil
}

// othersHaveQuorum reports whether the cluster has a leader and a quorum without this node. It relies on a member
// that is up to date, because this node may have missed changes of the membership.
func (h *Halter) othersHaveQuorum(ctx context.Context) bool {
	for _, m := range h.others() {
		if answer, err := h.askQuorum(ctx, m); err == nil {
			// A halted node cannot be part of the quorum that has answered m, but a stuck node can.
			return h.Err() != nil || h.majorityIsCurrent(ctx, answer.Voters)
		}
	}
	return false
}

// majorityIsCurrent reports whether a majority of the given voters is up to date, without counting this node.
func (h *Halter) majorityIsCurrent(ctx context.Context, voters []Member) bool {
	current := 0
	for _, m := range voters {
		if m.ID == h.r.cfg.ID {
			continue
		}
		if _, err := h.askQuorum(ctx, m); err == nil {
			current++
		}
	}
	return current >= election.Majority(len(voters))
}

// quorumAnswer is the reply to peer.MethodQuorum.
type quorumAnswer struct {
	Voters []Member `json:"voters"`
}

// askQuorum returns an error unless member m can confirm with a quorum that it has applied all committed entries.
func (h *Halter) askQuorum(ctx context.Context, m Member) (quorumAnswer, error) {
	ctx, cancel := h.r.WithTimeout(ctx, 2*h.r.cfg.Timeouts.Probe)
	defer cancel()
	return peer.CallJSON[quorumAnswer](ctx, h.r.port, m, peer.MethodQuorum, struct{}{})
}

// serveQuorum serves peer.MethodQuorum.
func (h *Halter) serveQuorum(ctx context.Context, _ string, _ struct{}) (quorumAnswer, error) {
	if err := h.r.ReadIndex(ctx); err != nil {
		return quorumAnswer{}, err
	}
	return quorumAnswer{Voters: h.r.raft.Roster.Voters()}, nil
}
