package consensus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/peer"
)

// Roster gives access to the latest cluster configuration in this node's log, committed or not, and to the
// addresses of the members. Only the leader can change the configuration, and the caller must check that a
// change is safe. The methods that make a change return when it is committed.
//
// Nodes can change their addresses, even all at once. There is then no leader to update the configuration
// until a majority of the nodes have found each other. So every node remembers the address at which it last
// reached each member, and prefers that address as long as the member answers there.
type Roster struct {
	core      *core
	addresses addresses
}

// Servers returns the members with their configured addresses.
func (r *Roster) Servers() []raft.Server {
	f := r.core.GetConfiguration()
	if f.Error() != nil {
		return nil
	}
	return f.Configuration().Servers
}

// Empty reports whether this node has no configuration yet.
func (r *Roster) Empty() bool { return len(r.Servers()) == 0 }

// Lookup returns the member with the given id, as the configuration lists it.
func (r *Roster) Lookup(id string) (raft.Server, bool) {
	for _, s := range r.Servers() {
		if string(s.ID) == id {
			return s, true
		}
	}
	return raft.Server{}, false
}

// IsMember reports whether the node with the given id is in the configuration.
func (r *Roster) IsMember(id string) bool {
	_, ok := r.Lookup(id)
	return ok
}

// IsVoter reports whether the node with the given id is a voting member.
func (r *Roster) IsVoter(id string) bool {
	s, ok := r.Lookup(id)
	return ok && s.Suffrage == raft.Voter
}

// Voters returns the members that may vote.
func (r *Roster) Voters() (voters []peer.Member) {
	for _, s := range r.Servers() {
		if s.Suffrage == raft.Voter {
			voters = append(voters, r.Member(s))
		}
	}
	return voters
}

// OtherVoters returns the voters except this node.
func (r *Roster) OtherVoters() []peer.Member {
	return slices.DeleteFunc(r.Voters(), func(v peer.Member) bool { return v.ID == r.core.id })
}

// Role returns this node's role: "leader", "candidate", "non-voter" or "follower".
func (r *Roster) Role() string {
	switch r.core.State() {
	case raft.Leader:
		return "leader"
	case raft.Candidate:
		return "candidate"
	}
	if s, ok := r.Lookup(r.core.id); ok && s.Suffrage != raft.Voter {
		return "non-voter"
	}
	return "follower"
}

// Member converts s to a peer.Member. It prefers the address at which s was last reached to the configured
// address.
func (r *Roster) Member(s raft.Server) peer.Member {
	return peer.Member{ID: string(s.ID), Address: r.addresses.of(s)}
}

// Reached records the address at which a node was reached.
func (r *Roster) Reached(id, address string) {
	r.addresses.seen.Store(raft.ServerID(id), raft.ServerAddress(address))
}

// Bootstrap writes the first configuration, unless there is one.
func (r *Roster) Bootstrap(voters []peer.Member) error {
	var c raft.Configuration
	for _, m := range voters {
		c.Servers = append(c.Servers, raft.Server{
			ID: raft.ServerID(m.ID), Address: raft.ServerAddress(m.Address), Suffrage: raft.Voter,
		})
	}
	err := r.core.BootstrapCluster(c).Error()
	if err != nil && !errors.Is(err, raft.ErrCantBootstrap) {
		return fmt.Errorf("bootstrap: %w", err)
	}
	return nil
}

// AddVoter adds or promotes a member, or changes its address.
func (r *Roster) AddVoter(ctx context.Context, m peer.Member) error {
	change := r.core.AddVoter(raft.ServerID(m.ID), raft.ServerAddress(m.Address), 0, r.core.enqueueTimeout)
	return r.core.await(ctx, change.Error)
}

// AddNonvoter adds m as a non-voter. If m is already a member, only its address is updated, so a voter is not
// demoted.
func (r *Roster) AddNonvoter(ctx context.Context, m peer.Member) error {
	change := r.core.AddNonvoter(raft.ServerID(m.ID), raft.ServerAddress(m.Address), 0, r.core.enqueueTimeout)
	return r.core.await(ctx, change.Error)
}

// Demote makes a voter a non-voter.
func (r *Roster) Demote(ctx context.Context, id string) error {
	return r.core.await(ctx, r.core.DemoteVoter(raft.ServerID(id), 0, r.core.enqueueTimeout).Error)
}

// Remove removes the member with the given id, and returns the log index of the new configuration.
func (r *Roster) Remove(ctx context.Context, id string) (index uint64, err error) {
	future := r.core.RemoveServer(raft.ServerID(id), 0, r.core.enqueueTimeout)
	if err := r.core.await(ctx, future.Error); err != nil {
		return 0, err
	}
	return future.Index(), nil
}

// addresses remembers where members were reached since this node started.
type addresses struct{ seen sync.Map } // seen maps raft.ServerID to raft.ServerAddress.

// of returns the address at which s was last reached, or its configured address if it has not been reached
// yet.
func (a *addresses) of(s raft.Server) string {
	if addr, err := a.ServerAddr(s.ID); err == nil {
		return string(addr)
	}
	return string(s.Address)
}

// ServerAddr implements raft.ServerAddressProvider. After an error, raft uses the configured address.
func (a *addresses) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	if addr, ok := a.seen.Load(id); ok {
		return addr.(raft.ServerAddress), nil
	}
	return "", errors.New("the member has not been reached yet")
}
