package replication

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/election"
)

// A leader that stops hands over first, so that there is no failover. raft would pick the
// node with the longest log even if it is down, so we ask first who could lead.

const (
	// stallNoticed is how long a write to the log may take before the disk counts as
	// stalled, and its node cannot become the leader.
	stallNoticed = 500 * time.Millisecond
	// transferPatience bounds how long to wait for the answers.
	transferPatience = 250 * time.Millisecond
)

// transferCandidates returns the voters that could lead, the best first.
func (r *Replica) transferCandidates(ctx context.Context) (candidates []Member) {
	ctx, cancel := context.WithTimeout(ctx, transferPatience)
	defer cancel()
	voters := r.voters()
	answers, asked := r.ask(ctx, leaderQuery{})
	views := make([]election.View, asked)
	for i := range views {
		views[i] = <-answers
	}
	for _, v := range election.Successors(len(voters), views) {
		i := slices.IndexFunc(voters, func(m Member) bool { return m.ID == v.ID })
		candidates = append(candidates, voters[i])
	}
	return candidates
}

// handOver transfers leadership to the voter to, or to the best one if to is empty. After
// an error this node still leads.
func (r *Replica) handOver(ctx context.Context, to string) error {
	var last error = errors.New("it does not answer, or is not ready to lead")
	for _, next := range r.transferCandidates(ctx) {
		if to != "" && next.ID != to {
			continue
		}
		last = r.await(ctx, r.raft.LeadershipTransferToServer(raft.ServerID(next.ID), raft.ServerAddress(next.Address)).Error)
		if last == nil || r.raft.State() != raft.Leader {
			return nil
		}
	}
	if to == "" {
		to = "another voter"
	}
	return fault.New(fault.NoLeader, "leadership was not handed to %s: %v", to, last)
}

// StepDown transfers leadership if this node leads, and waits until it knows the new
// leader. A process should call it before it stops serving, so that no write is refused.
func (r *Replica) StepDown(ctx context.Context) error {
	if r.raft.State() != raft.Leader || len(r.voters()) < 2 {
		return nil
	}
	for {
		if r.raft.State() == raft.Leader { // again, if the other node was not elected
			if err := r.handOver(ctx, ""); err != nil {
				return err
			}
		}
		if l, ok := r.leader(); ok && l.ID != r.cfg.ID {
			return nil
		}
		if ctx.Err() != nil || r.ctx.Err() != nil {
			return errors.New("leadership was handed over, and nobody has taken it yet")
		}
		r.waitLeaderChange(ctx)
	}
}

// leaveStalledDisk hands over if this node leads and its disk has stalled for long. Its
// heartbeats continue, so no other node would stand, and raft's main loop waits for the
// disk, so the next leader is told directly. left is when that was last done; the new
// value is returned.
func (r *Replica) leaveStalledDisk(left time.Time) time.Time {
	stalled, limit := r.storage.Log.PendingWrite(), r.cfg.Timeouts.Heartbeat*3/2
	if r.raft.State() != raft.Leader || stalled < limit || time.Since(left) < limit {
		return left
	}
	for _, next := range r.transferCandidates(r.ctx) {
		r.log.Warn("the disk has stalled: handing over leadership", "for", stalled, "to", next.ID)
		req := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
		err := r.transport.TimeoutNow(raft.ServerID(next.ID), raft.ServerAddress(next.Address), req, &raft.TimeoutNowResponse{})
		if err == nil {
			break
		}
		r.log.Warn("leadership could not be handed over", "to", next.ID, "error", err)
	}
	return time.Now()
}
