package consensus

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/peer"
)

// Campaign makes this node stand for election at once, in a term above term. It skips raft's
// timers and pre-vote; the vote itself is raft's own.
func (r *Raft) Campaign(term uint64) {
	if term > r.CurrentTerm() { // a candidate in an old term is ignored
		r.enterTerm(term + 1)
	}
	r.endCandidacy()
	r.injectSoon(&raft.TimeoutNowRequest{RPCHeader: anonymous()})
}

// Transfer hands the leadership to a voter, after it has caught up.
func (r *Raft) Transfer(ctx context.Context, to peer.Member) error {
	transfer := r.core.LeadershipTransferToServer(raft.ServerID(to.ID), raft.ServerAddress(to.Address))
	return r.core.await(ctx, transfer.Error)
}

// ForceTransfer asks a voter to stand for election. Unlike Transfer it bypasses raft's main loop,
// so it works while that waits for the disk.
func (r *Raft) ForceTransfer(to peer.Member) error {
	req := &raft.TimeoutNowRequest{RPCHeader: anonymous()}
	return r.transport.TimeoutNow(raft.ServerID(to.ID), raft.ServerAddress(to.Address), req, &raft.TimeoutNowResponse{})
}

// VoteRequests delivers the requests for this node's vote, until stop is called.
func (r *Raft) VoteRequests() (requests <-chan raft.Observation, stop func()) {
	return observe[raft.RequestVoteRequest](r.core.Raft)
}

// HasOlderLog reports whether one of VoteRequests comes from a candidate whose log is older than
// this node's, so that raft refuses the vote.
func (r *Raft) HasOlderLog(request raft.Observation) bool {
	req, ok := request.Data.(raft.RequestVoteRequest)
	if !ok || len(req.Addr) == 0 { // that of enterTerm has no sender
		return false
	}
	last := r.LastEntry()
	return req.LastLogTerm < last.Term || req.LastLogTerm == last.Term && req.LastLogIndex < last.Index
}

// endCandidacy makes a candidate a follower again, so that it can stand at once. By itself
// it waits for its timer, even if it has lost and follows the leader of its term.
func (r *Raft) endCandidacy() {
	if r.State() == raft.Candidate {
		r.enterTerm(r.CurrentTerm() + 1)
	}
}

// enterTerm makes this node a follower in a new term, by a request for a vote that is refused.
func (r *Raft) enterTerm(term uint64) {
	r.injectSoon(&raft.RequestVoteRequest{RPCHeader: anonymous(), Term: term, LeadershipTransfer: true})
}

// injectTimeout is how long to wait for raft's main loop. Later the message is outdated.
const injectTimeout = 100 * time.Millisecond

// injectSoon passes a message to raft as if a peer had sent it, and waits until it was handled.
// It drops the message if raft does not accept it within injectTimeout.
func (r *Raft) injectSoon(command any) {
	ctx, cancel := context.WithTimeout(r.cfg.Tasks, injectTimeout)
	defer cancel()
	r.transport.call(ctx, command, nil)
}

// anonymous returns the header of a message without a sender.
func anonymous() raft.RPCHeader { return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax} }

// voteGate is the stable store as raft sees it. It stores no vote until this node's start is
// confirmed. The transport cannot enforce that alone: a sole voter is elected without a message.
type voteGate struct {
	raft.StableStore
	confirmed func() bool
}

// SetUint64 implements raft.StableStore.
func (g voteGate) SetUint64(key []byte, val uint64) error {
	if string(key) == "LastVoteTerm" && !g.confirmed() {
		return ErrNotConfirmed
	}
	return g.StableStore.SetUint64(key, val)
}
