package membership

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/identity"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// Self is the standing of this node in its cluster. It does not depend on raft, which already
// reports configurations to it while it starts. It is safe for concurrent use.
type Self struct {
	id        string
	identity  *identity.Store
	log       *slog.Logger
	onRemoved func()

	confirmed atomic.Bool // a majority has confirmed this start
	rejoining atomic.Bool // this node has lost its data, and is not a full member again yet

	mu      sync.Mutex // held by update
	current atomic.Pointer[membership]
}

// membership lasts while this node is not known to be removed.
type membership struct {
	ctx context.Context
	end context.CancelCauseFunc
}

func newMembership() *membership {
	ctx, end := context.WithCancelCause(context.Background())
	return &membership{ctx: ctx, end: end}
}

// NewSelf returns the standing that ident has stored. onRemoved is called when the node learns of
// its removal, and must not block.
func NewSelf(ident *identity.Store, log *slog.Logger, onRemoved func()) *Self {
	stored := ident.State()
	s := &Self{id: stored.NodeID, identity: ident, log: log, onRemoved: onRemoved}
	s.rejoining.Store(stored.Joining)
	s.current.Store(newMembership())
	s.update()
	return s
}

// Confirmed reports whether a majority has confirmed this start, so that the node may vote.
func (s *Self) Confirmed() bool { return s.confirmed.Load() }

// Joining reports whether this start is unconfirmed, or the node is still catching up after it
// has joined without data.
func (s *Self) Joining() bool { return !s.Confirmed() || s.rejoining.Load() }

// Membership returns a context that ends when this node is removed from the cluster.
// Its cause is a *fault.Error that says what to do. After the node was added again,
// Membership returns another context.
func (s *Self) Membership() context.Context { return s.current.Load().ctx }

// Removed returns the cause when this node was removed from the cluster.
func (s *Self) Removed() error {
	if ctx := s.Membership(); ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return nil
}

// AdoptCluster stores the id of the cluster. It is called on the goroutine that applies or, for
// a node that joins, before any entry.
func (s *Self) AdoptCluster(c peer.ClusterID) error {
	known := s.identity.Cluster().Known()
	if err := s.identity.SetCluster(c); err != nil {
		return err
	}
	if !known {
		s.log.Info("this node belongs to a cluster", "cluster", c.String())
	}
	return nil
}

// Configured must be called for every configuration that is committed.
func (s *Self) Configured(index uint64, servers []raft.Server) error {
	defer s.update()
	return s.identity.Configured(index, servers)
}

// learnRemovals stores the tombstones of a peer.
func (s *Self) learnRemovals(removed map[string]identity.Removal) {
	if len(removed) > 0 && s.identity.Learn(removed) == nil {
		s.update()
	}
}

// markRemoved is called when the others no longer count this node as a member.
func (s *Self) markRemoved() error {
	if s.Removed() != nil {
		return nil
	}
	defer s.update()
	return s.identity.MarkRemoved()
}

// update is called after every change of the tombstones.
func (s *Self) update() {
	s.mu.Lock()
	defer s.mu.Unlock()
	known := s.identity.State()
	_, out := known.RemovalOf(s.id)
	now := s.current.Load()
	switch {
	case out == (now.ctx.Err() != nil):
	case out:
		err := fault.New(fault.NoLeader, "node %s was removed from the cluster, and neither reads nor writes: ask another one. To take it in again, add it there as a member (POST /v1/cluster/members)", s.id)
		s.log.Info("this node was removed from the cluster; to take it in again, add it as a member, or start it with --join where it had another one or none")
		now.end(err)
		s.onRemoved()
	default:
		s.log.Info("this node is a member of the cluster again")
		s.current.Store(newMembership())
	}
}
