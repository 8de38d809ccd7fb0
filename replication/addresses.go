package replication

import (
	"context"
	"errors"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// Nodes can change their addresses, even all at once. Only a leader can change the
// configuration in the log, and there is none until a majority has found each other.
// So every node remembers where it last reached the others, and prefers that.

// addresses remembers where members were reached since this node started.
type addresses struct{ seen sync.Map } // from a member's id to its address

func (a *addresses) set(id, addr string) { a.seen.Store(id, raft.ServerAddress(addr)) }

// of returns where a member was last reached, else its configured address.
func (a *addresses) of(s raft.Server) string {
	if addr, err := a.ServerAddr(s.ID); err == nil {
		return string(addr)
	}
	return string(s.Address)
}

// member returns s with the address where it can be reached.
func (r *Replica) member(s raft.Server) Member {
	return Member{ID: string(s.ID), Address: r.addresses.of(s)}
}

// ServerAddr implements raft.ServerAddressProvider.
func (a *addresses) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	if addr, ok := a.seen.Load(string(id)); ok {
		return addr.(raft.ServerAddress), nil
	}
	return "", errors.New("not met yet")
}

// helloVoter says hello to a voter at its last address, and then at the one in the list
// of founders, which the operator may have changed.
func (r *Replica) helloVoter(v Member) (helloReply, error) {
	reply, err := r.sayHello(v)
	for _, p := range r.cfg.Cluster.Peers {
		if err != nil && p.ID == v.ID && p.Address != v.Address {
			reply, err = r.sayHello(p)
		}
	}
	return reply, err
}

// addressChanged reports whether the configuration has another address for this node.
func (r *Replica) addressChanged() bool {
	s, ok := r.lookup(r.cfg.ID)
	return ok && string(s.Address) != r.cfg.Network.Address
}

// freeAddress prepares the configuration for a member at addr. Another member with that
// address loses it if it was reached elsewhere: the two may have swapped addresses.
func (r *Replica) freeAddress(ctx context.Context, id, addr string) error {
	for _, s := range r.servers() {
		if string(s.ID) == id || string(s.Address) != addr {
			continue
		}
		if r.addresses.of(s) == addr {
			return fault.New(fault.AlreadyExists, "member %s has the address %s: use another one, or remove that member first", s.ID, addr)
		}
		// It will ask for its new address itself. AddNonvoter does not take its vote.
		nowhere := raft.ServerAddress(string(s.ID) + ".moved:0")
		return r.await(ctx, r.raft.AddNonvoter(s.ID, nowhere, 0, r.cfg.Timeouts.Enqueue).Error)
	}
	return nil
}
