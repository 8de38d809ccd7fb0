package consensus

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/session"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// Campaign starts an election with this node as the candidate, in a term greater than the given term. It
// skips raft's election timeout and pre-vote, but the voting itself is left to raft.
func (r *Raft) Campaign(term uint64) {
	if term > r.CurrentTerm() { // Voters would ignore a candidate with an outdated term.
		r.enterTerm(term + 1)
	}
	r.endCandidacy()
	r.injectSoon(&raft.TimeoutNowRequest{RPCHeader: anonymous()})
}

// Transfer transfers the leadership to the voter with the given id, once that voter has caught up.
func (r *Raft) Transfer(ctx context.Context, id string) error {
	return r.core.await(ctx, r.core.LeadershipTransferToServer(raft.ServerID(id), r.addressOf(id)).Error)
}

// ForceTransfer asks the voter with the given id to start an election. Unlike Transfer it bypasses raft's main loop,
// so it works even while the main loop is blocked.
func (r *Raft) ForceTransfer(id string) error {
	req := &raft.TimeoutNowRequest{RPCHeader: anonymous()}
	return r.transport.TimeoutNow(raft.ServerID(id), r.addressOf(id), req, &raft.TimeoutNowResponse{})
}

// Relay sends the voter with the given id the entries that follow its last entry, so that it can win this node's
// vote. It sends one message of limited size, and reports whether the voter has stored it before ctx ends.
//
// The message bears the term of its last entry. The leader of that term had the same log up to that entry, so the
// message is one that this leader could have sent, and that the network could have delayed. Like such a message, it
// is refused by a voter that has entered a later term.
func (r *Raft) Relay(ctx context.Context, id string, last session.Position) bool {
	req := &raft.AppendEntriesRequest{RPCHeader: anonymous(), PrevLogEntry: last.Index, PrevLogTerm: last.Term}
	// A new leader could replace entries while they are being read, but only after it has raised the term.
	term := r.CurrentTerm()
	if previous := r.readEntry(last.Index); previous == nil || previous.Term != last.Term {
		return false
	}
	for bytes := 0; len(req.Entries) < ReadEntries && bytes < maxRelayBytes; {
		e := r.readEntry(last.Index + 1 + uint64(len(req.Entries)))
		if e == nil || storage.IsPlaceholder(e) {
			break
		}
		req.Entries, req.Term = append(req.Entries, e), e.Term
		bytes += len(e.Data)
	}
	if req.Term != term || r.CurrentTerm() != term {
		return false
	}
	// The voter may have been elected since it reported its last entry. A leader that is sent entries steps down.
	if leader, _ := r.Leadership.Leader(); leader.ID == id {
		return false
	}
	var resp raft.AppendEntriesResponse
	send := func() error {
		return r.transport.sendEntries(raft.ServerID(id), r.addressOf(id), req, &resp)
	}
	err := r.core.await(ctx, func() error { return pastDeadConnections(send) })
	return err == nil && resp.Success
}

// maxRelayBytes is the size at which Relay stops adding entries to its message.
const maxRelayBytes = 4 << 20

// addressOf returns the address of the member with the given id, or "" if there is no such member.
func (r *Raft) addressOf(id string) raft.ServerAddress {
	s, _ := r.Roster.Lookup(id)
	return raft.ServerAddress(r.Roster.Member(s).Address)
}

// VoteRequests returns a channel that receives the RequestVote messages that reach this node, until stop is called.
func (r *Raft) VoteRequests() (requests <-chan raft.Observation, stop func()) {
	return observe[raft.RequestVoteRequest](r.core.Raft)
}

// HasOlderLog reports whether request, which was received from VoteRequests, comes from a candidate whose
// log is behind this node's log. Raft does not vote for such a candidate.
func (r *Raft) HasOlderLog(request raft.Observation) bool {
	req, ok := request.Data.(raft.RequestVoteRequest)
	if !ok || len(req.Addr) == 0 { // A request without a sender was injected by enterTerm.
		return false
	}
	last := r.LastEntry()
	return req.LastLogTerm < last.Term || req.LastLogTerm == last.Term && req.LastLogIndex < last.Index
}

// endCandidacy turns this node back into a follower if it is a candidate, so that it can start a new
// election at once. Raft would otherwise remain a candidate until its election timeout, even after losing
// the election.
func (r *Raft) endCandidacy() {
	if r.State() == raft.Candidate {
		r.enterTerm(r.CurrentTerm() + 1)
	}
}

// enterTerm makes this node a follower in the given term. It injects a vote request for that term; raft
// adopts the term and refuses the vote.
func (r *Raft) enterTerm(term uint64) {
	r.injectSoon(&raft.RequestVoteRequest{RPCHeader: anonymous(), Term: term, LeadershipTransfer: true})
}

// injectTimeout is how long an injected message may wait for raft's main loop before it is dropped as
// stale.
const injectTimeout = 100 * time.Millisecond

// injectSoon passes a message to raft as if a peer had sent it, and waits until it was handled.
// It drops the message if raft does not accept it within injectTimeout.
func (r *Raft) injectSoon(command any) {
	ctx, cancel := context.WithTimeout(r.cfg.Tasks, injectTimeout)
	defer cancel()
	r.transport.call(ctx, command, nil)
}

// anonymous returns an RPC header that has the protocol version, but neither the id nor the address of a sender.
func anonymous() raft.RPCHeader { return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax} }
