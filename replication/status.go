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
	Cluster      string // empty until the first leader has named it
	Term         uint64
	Leader       Member // zero while unknown
	Leads        bool   // this node is the leader, and its term is open
	Role         string
	Voter        bool
	Confirmed    bool   // a majority confirmed this start
	Joining      bool   // it is unconfirmed, or has joined without data and has not caught up
	Settled      bool   // this node is the kind of member that it is configured to be
	Waits        string // why it is not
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
		AppliedIndex: r.machine.Applied.Index(),
		CommitIndex:  r.raft.CommitIndex(),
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

// Trouble returns what an operator should look at although this node works: a configured peer
// belongs to another cluster, a refused copy runs, or the node cannot give up its vote. Empty = nothing.
func (r *Replica) Trouble() string {
	all := []string{r.Gossip.Rivals(), r.Gossip.Copies(), r.joiner.DemotionBlockedBy()}
	return strings.Join(slices.DeleteFunc(all, func(text string) bool { return text == "" }), "; ")
}

// Delay describes a snapshot that this node is copying, or an entry that it cannot commit. Empty = neither.
func (r *Replica) Delay() string { return cmp.Or(r.raft.Receiving(), r.raft.Overdue()) }

// RoundTrip returns the measured time in which this node hears from a majority of the voters.
func (r *Replica) RoundTrip() time.Duration {
	majority, _ := r.raft.VoterRoundTrips()
	return majority
}

// WithTimeout returns a context for requests to other members. local is their timeout on a local network.
func (r *Replica) WithTimeout(ctx context.Context, local time.Duration) (context.Context, context.CancelFunc) {
	return r.port.WithTimeout(ctx, local, peer.NestedTrips)
}

// Refusals returns which voters refuse connections from this node, or are refused by it,
// and why.
func (r *Replica) Refusals() []string {
	var all []string
	for _, v := range r.raft.Roster.Voters() {
		if refused := r.port.Refusal(v.ID); refused != nil {
			all = append(all, fmt.Sprintf("%s: %s", v.ID, refused.Status))
		}
	}
	return all
}
