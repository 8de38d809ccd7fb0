package membership

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/identity"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// Self is the standing of this node in its cluster. It does not depend on raft, which already
// reports configurations to it while it starts. It is safe for concurrent use.
type Self struct {
	id        string
	address   string // its peer address
	identity  *identity.Store
	log       *slog.Logger
	onRemoved func()

	confirmed atomic.Bool // a majority has confirmed this start; written by the Joiner
	unsettled task.Signal // wakes the Joiner

	mu      sync.Mutex // held by update and markLost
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

// NewSelf returns the standing that ident has stored, for a node at an address. onRemoved is called
// when the node learns of its removal, and must not block.
func NewSelf(ident *identity.Store, address string, log *slog.Logger, onRemoved func()) *Self {
	s := &Self{
		id: ident.State().NodeID, address: address, identity: ident, log: log, onRemoved: onRemoved,
		unsettled: task.NewSignal(),
	}
	s.current.Store(newMembership())
	s.update()
	return s
}

// Confirmed reports whether a majority has confirmed this start, and no peer has contradicted since,
// so that the node may vote.
func (s *Self) Confirmed() bool { return s.confirmed.Load() && !s.identity.State().Lost }

// Joining reports whether this start is unconfirmed, or the node is still catching up after it
// has joined without data.
func (s *Self) Joining() bool { return !s.Confirmed() || s.identity.State().Joining }

// IsCopy reports whether the directory was refused as the copy of a running member, and is not at
// that member's address.
func (s *Self) IsCopy() bool {
	stored := s.identity.State()
	return stored.CopyOf != "" && s.address != stored.CopyOf && s.address != stored.Members[s.id]
}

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
		s.update()
		s.log.Info("this node belongs to a cluster", "cluster", c.String())
	}
	return nil
}

// Configured must be called for every configuration that is committed.
func (s *Self) Configured(index uint64, servers []raft.Server) error {
	defer s.update()
	return s.identity.Configured(index, servers)
}

// learn stores the tombstones and rulings of a peer. The stable store reports an error.
func (s *Self) learn(removed map[string]identity.Removal, rulings map[string]identity.Ruling) {
	if len(removed) > 0 && s.identity.Learn(removed) == nil {
		s.update()
	}
	_ = s.identity.LearnRulings(rulings)
}

// markLost is called when the directory may lack votes or entries of its member.
func (s *Self) markLost() error {
	s.mu.Lock() // several peers may say so at once
	defer s.mu.Unlock()
	if s.identity.State().Lost {
		return nil
	}
	s.log.Warn("this data directory is an older copy, or another process has taken its place: " +
		"joining the cluster again")
	defer s.unsettled.Notify()
	return s.identity.MarkLost()
}

// markCopy is called when the member runs at another address.
func (s *Self) markCopy(address string) error {
	defer s.unsettled.Notify()
	return s.identity.MarkCopy(address)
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
		err := fault.New(fault.NoLeader,
			"node %s was removed from the cluster, and neither reads nor writes: ask another one. "+
				"To take it in again, add it there as a member (POST /v1/cluster/members)", s.id)
		s.log.Info("this node was removed from the cluster; to take it in again, add it as a member, " +
			"or start it with a --join value that differs from its last one")
		now.end(err)
		s.onRemoved()
	default:
		s.log.Info("this node is a member of the cluster again")
		s.current.Store(newMembership())
	}
}
