package failover

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/election"
	"github.com/kissvdb/kissvdb/replication/peer"
)

const (
	// stallThreshold is how long a write to the log may take before the disk counts as stalled. A node with a
	// stalled disk is not chosen as the leader's successor.
	stallThreshold = 500 * time.Millisecond
	// successorTimeout is how long the leader waits for the other voters to report whether they could take over. It
	// suits a local network, and is extended according to the measured round-trip time.
	successorTimeout = 250 * time.Millisecond
)

// Handover transfers this node's leadership to another voter, so that no failover is needed. Raft would
// pick the node with the longest log even if that node is down, so Handover first asks the voters which of
// them could lead. It is safe for concurrent use.
type Handover struct{ cfg *Config }

// NewHandover returns a Handover.
func NewHandover(cfg *Config) *Handover { return &Handover{cfg} }

// To transfers the leadership to the voter with the given id, or to the best successor if the id is empty.
// After an error this node is still the leader.
func (h *Handover) To(ctx context.Context, to string) error {
	var last error = errors.New("it does not answer, or is not ready to lead")
	for _, next := range h.successors(ctx) {
		if to != "" && next.ID != to {
			continue
		}
		last = h.cfg.Raft.Transfer(ctx, next)
		if last == nil || h.cfg.Raft.State() != raft.Leader {
			return nil
		}
	}
	if to == "" {
		to = "another voter"
	}
	return fault.New(fault.NoLeader, "leadership was not handed to %s: %v", to, last)
}

// StepDown transfers leadership if this node leads, and waits until the new leader is
// known. A process should call it before it stops serving, so that no write is refused.
func (h *Handover) StepDown(ctx context.Context) error {
	if h.cfg.Raft.State() != raft.Leader || len(h.cfg.Roster.Voters()) < 2 {
		return nil
	}
	for {
		if h.cfg.Raft.State() == raft.Leader { // This node leads again if its successor was not elected.
			if err := h.To(ctx, ""); err != nil {
				return err
			}
		}
		if _, ok := h.cfg.Leadership.Remote(); ok {
			return nil
		}
		if ctx.Err() != nil || h.cfg.Tasks.Err() != nil {
			return errors.New("leadership was handed over, and nobody has taken it yet")
		}
		h.cfg.Leadership.WaitChange(ctx)
	}
}

// ifDiskStalled transfers the leadership if this node leads and its disk has been stalled for too long. Such a
// leader still sends heartbeats, so no other node would start an election. The transfer bypasses raft's main loop,
// which is blocked on the disk. ifDiskStalled returns the time of the latest attempt to transfer the leadership,
// which the caller passes to the next call as "last".
func (h *Handover) ifDiskStalled(last time.Time) time.Time {
	stalled, limit := h.cfg.PendingWrite(), h.cfg.Timeouts.Heartbeat*3/2
	if h.cfg.Raft.State() != raft.Leader || stalled < limit || time.Since(last) < limit {
		return last
	}
	for _, next := range h.successors(h.cfg.Tasks) {
		h.cfg.Logger.Warn("the disk has stalled: handing over leadership", "for", stalled, "to", next.ID)
		err := h.cfg.Raft.ForceTransfer(next)
		if err == nil {
			break
		}
		h.cfg.Logger.Warn("leadership could not be handed over", "to", next.ID, "error", err)
	}
	return time.Now()
}

// successors returns the voters that could lead, the best first.
func (h *Handover) successors(ctx context.Context) (candidates []peer.Member) {
	_, farthest := h.cfg.Raft.VoterRoundTrips()
	ctx, cancel := context.WithTimeout(ctx, successorTimeout+peer.CallTrips*farthest)
	defer cancel()
	voters := h.cfg.Roster.Voters()
	others := slices.DeleteFunc(slices.Clone(voters), func(m peer.Member) bool { return m.ID == h.cfg.ID })
	answers := h.cfg.ask(ctx, others, Query{})
	views := make([]election.View, len(others))
	for i := range views {
		views[i] = <-answers
	}
	for _, v := range election.Successors(len(voters), views) {
		i := slices.IndexFunc(voters, func(m peer.Member) bool { return m.ID == v.ID })
		candidates = append(candidates, voters[i])
	}
	return candidates
}
