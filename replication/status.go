package replication

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/replication/peer"
)

// Status is the status of this node.
type Status struct {
	ID           string
	Cluster      string // the cluster's id; empty until the first leader has generated it
	Term         uint64
	Leader       Member // the current leader; zero if none is known
	Leads        bool   // whether this node is the leader and has committed an entry in its term
	Role         string
	Voter        bool
	Suspended    bool   // whether this node is a non-voter only until it has caught up
	Confirmed    bool   // whether a majority has confirmed that this node did not start on stale data
	Joining      bool   // whether this node is unconfirmed, or is still catching up after joining without data
	Settled      bool   // whether this node is a member with its configured address and voting role
	Waits        string // the reason why Leader is zero or Settled is false
	AppliedIndex uint64
	CommitIndex  uint64
	LastIndex    uint64
}

// Status returns the status of this node without asking others.
func (r *Replica) Status() Status {
	s := Status{
		ID: r.cfg.ID, Term: r.raft.CurrentTerm(), Role: r.raft.Roster.Role(), Confirmed: r.Self.Confirmed(),
		Joining:      r.Self.Joining(),
		Settled:      r.joiner.Settled(),
		Suspended:    r.joiner.Suspended(),
		AppliedIndex: r.machine.Applied.Index(),
		CommitIndex:  r.raft.KnownCommit(),
		LastIndex:    r.raft.LastIndex(),
	}
	if c := r.identity.Cluster(); c.Known() {
		s.Cluster = c.String()
	}
	var led bool
	if s.Leader, led = r.raft.Leadership.Leader(); !led {
		s.Waits = r.Gossip.NoQuorum()
	}
	s.Waits = cmp.Or(s.Waits, r.joiner.BlockedBy())
	s.Leads, s.Voter = r.raft.Leadership.Leads(), r.raft.Roster.IsVoter(r.cfg.ID)
	return s
}

// MemberIDs returns the ids of the members in this node's configuration, without asking others.
func (r *Replica) MemberIDs() (ids []string) {
	for _, s := range r.raft.Roster.Servers() {
		ids = append(ids, string(s.ID))
	}
	return ids
}

// Trouble describes problems that need an operator's attention although this node works: a configured peer belongs
// to another cluster, a process is running on a copy of a member's data directory and was refused, or this node is
// configured as a non-voter but cannot be demoted. It returns "" if there are none.
func (r *Replica) Trouble() string {
	all := []string{r.Gossip.Rivals(), r.Gossip.Copies(), r.joiner.DemotionBlockedBy()}
	return strings.Join(slices.DeleteFunc(all, func(text string) bool { return text == "" }), "; ")
}

// Delay describes what is holding this node up: a snapshot that it is receiving, or an entry that it cannot
// commit. It returns "" if neither is the case.
func (r *Replica) Delay() string { return cmp.Or(r.raft.Receiving(), r.raft.Overdue()) }

// RoundTrip returns the measured round-trip time from this node to a majority of the voters.
func (r *Replica) RoundTrip() time.Duration {
	majority, _ := r.raft.VoterRoundTrips()
	return majority
}

// WithTimeout returns a context for requests to other members. local is the timeout that suits a local
// network; it is extended according to the measured round-trip times.
func (r *Replica) WithTimeout(ctx context.Context, local time.Duration) (context.Context, context.CancelFunc) {
	return r.port.WithTimeout(ctx, local, peer.NestedTrips)
}

// Refusals returns one line for each voter whose last handshake with this node was refused by either side. The line
// holds the voter's id and the reason.
func (r *Replica) Refusals() []string {
	var all []string
	for _, v := range r.raft.Roster.Voters() {
		if refused := r.port.Refusal(v.ID); refused != nil {
			all = append(all, fmt.Sprintf("%s: %s", v.ID, refused.Status))
		}
	}
	return all
}
