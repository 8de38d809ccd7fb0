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

// Self tracks this node's own membership status. It does not depend on raft, because raft already reports
// configurations to Self while raft is starting. It is safe for concurrent use.
type Self struct {
	id        string
	address   string // this node's peer address
	identity  *identity.Store
	log       *slog.Logger
	onRemoved func()

	confirmed   atomic.Bool // set by the Joiner when a majority has confirmed the boot number
	surrendered atomic.Bool // see Joiner.Surrender
	unsettled   task.Signal // wakes the Joiner

	mu      sync.Mutex // held by update and markLost
	current atomic.Pointer[membership]
}

// membership holds a context that is canceled when this node learns that it was removed.
type membership struct {
	ctx context.Context
	end context.CancelCauseFunc
}

func newMembership() *membership {
	ctx, end := context.WithCancelCause(context.Background())
	return &membership{ctx: ctx, end: end}
}

// NewSelf returns the Self of the node with the given peer address, initialized from ident. onRemoved is
// called when the node learns of its removal, and must not block.
func NewSelf(ident *identity.Store, address string, log *slog.Logger, onRemoved func()) *Self {
	s := &Self{
		id: ident.State().NodeID, address: address, identity: ident, log: log, onRemoved: onRemoved,
		unsettled: task.NewSignal(),
	}
	s.current.Store(newMembership())
	s.update()
	return s
}

// Confirmed reports whether this node may vote: a majority has confirmed that its boot number is current,
// and no peer has reported it as outdated since.
func (s *Self) Confirmed() bool { return s.confirmed.Load() && !s.identity.State().Lost }

// Joining reports whether this node is not Confirmed yet, is still catching up after joining without
// data, or is about to give up its data.
func (s *Self) Joining() bool {
	return !s.Confirmed() || s.identity.State().Joining || s.surrendered.Load()
}

// IsCopy reports whether the peers have refused this node's data directory because it is a copy of a running
// member's directory. The refusal does not apply if this process runs at that member's address.
func (s *Self) IsCopy() bool {
	stored := s.identity.State()
	return stored.CopyOf != "" && s.address != stored.CopyOf && s.address != stored.Members[s.id]
}

// Membership returns a context that ends when this node is removed from the cluster.
// Its cause is a *fault.Error that says what to do. After the node was added again,
// Membership returns another context.
func (s *Self) Membership() context.Context { return s.current.Load().ctx }

// Removed returns an error if this node was removed from the cluster, and nil otherwise.
func (s *Self) Removed() error {
	if ctx := s.Membership(); ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return nil
}

// AdoptCluster stores c as the cluster id. It is called on the goroutine that applies entries or, on a
// joining node, before any entry is applied.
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

// learn stores what a peer has reported about removed members (removed) and about the reasons why members were
// demoted or promoted (rulings). It ignores write errors, which the stable store reports itself.
func (s *Self) learn(removed map[string]identity.Removal, rulings map[string]identity.Ruling) {
	if len(removed) > 0 && s.identity.Learn(removed) == nil {
		s.update()
	}
	_ = s.identity.LearnRulings(rulings)
}

// markLost records that the data directory may lack votes or entries, and wakes the Joiner to join again.
func (s *Self) markLost() error {
	s.mu.Lock() // Several peers may report the loss concurrently.
	defer s.mu.Unlock()
	if s.identity.State().Lost {
		return nil
	}
	s.log.Warn("this data directory is an older copy, or another process has taken its place: " +
		"joining the cluster again")
	defer s.unsettled.Notify()
	return s.identity.MarkLost()
}

// markCopy records that this process runs on a copy of the data directory, while the real member runs at
// address.
func (s *Self) markCopy(address string) error {
	defer s.unsettled.Notify()
	return s.identity.MarkCopy(address)
}

// update cancels or renews the Membership context according to whether this node is removed. It must be
// called after every change of the tombstones.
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
				"To readmit it, add it there as a member (POST /v1/cluster/members)", s.id)
		s.log.Info("this node was removed from the cluster; to readmit it, add it as a member, " +
			"or start it with a --join value that differs from its last one")
		now.end(err)
		s.onRemoved()
	default:
		s.log.Info("this node is a member of the cluster again")
		s.current.Store(newMembership())
	}
}
