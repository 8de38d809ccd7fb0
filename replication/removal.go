package replication

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// A removed member stays out until an operator adds it again. Every node compares
// each committed configuration with the one before, remembers who was removed, and
// tells the others in its hellos. So every leader refuses a removed node that starts
// with its old settings, and the node itself learns of it even if it was down.

// removal says when a node was removed.
type removal struct {
	Index   uint64 `json:"index"`             // of the first configuration without it
	Address string `json:"address,omitempty"` // its last one
}

// maxRemovals bounds what is remembered: the oldest are forgotten.
const maxRemovals = 256

// configured stores a committed configuration. Older ones are ignored, because the log
// is replayed after a start.
func (id *identity) configured(index uint64, servers []raft.Server) error {
	return id.update(func(s *identityState) bool {
		if index <= s.Configured {
			return false
		}
		members := map[string]string{}
		for _, server := range servers {
			members[string(server.ID)] = string(server.Address)
		}
		for name, address := range s.Members {
			if _, still := members[name]; !still {
				s.remove(name, removal{Index: index, Address: address})
			}
		}
		s.Configured, s.Members = index, members
		return true
	})
}

// learn stores what another node knows about removals.
func (id *identity) learn(removed map[string]removal) error {
	return id.update(func(s *identityState) (changed bool) {
		for name, r := range removed {
			changed = len(name) <= maxNodeID && s.remove(name, r) || changed
		}
		return changed
	})
}

// admitted stores that this node is a member since an index, whatever earlier
// configurations in its own log say. vote is empty until it is what its settings ask for.
func (id *identity) admitted(index uint64, join, vote string) error {
	return id.update(func(s *identityState) bool {
		changed := index > s.Admitted || s.Joined != join || s.Vote != vote
		s.Admitted, s.Joined, s.Vote = max(s.Admitted, index), join, vote
		return changed
	})
}

// markRemoved stores that this node was removed, after anything that it knows.
func (id *identity) markRemoved() error {
	return id.update(func(s *identityState) bool {
		return s.remove(s.NodeID, removal{Index: max(s.Configured, s.Admitted) + 1})
	})
}

// remove notes a removal, and reports whether it was not known.
func (s *identityState) remove(name string, r removal) bool {
	if r.Index <= s.Removed[name].Index {
		return false
	}
	if s.Removed == nil {
		s.Removed = map[string]removal{}
	}
	if _, known := s.Removed[name]; !known && len(s.Removed) >= maxRemovals {
		oldest := slices.MinFunc(slices.Collect(maps.Keys(s.Removed)), func(a, b string) int {
			return cmp.Compare(s.Removed[a].Index, s.Removed[b].Index)
		})
		if r.Index <= s.Removed[oldest].Index {
			return false
		}
		delete(s.Removed, oldest)
	}
	s.Removed[name] = r
	return true
}

// removed returns how a node was removed; false when it was not, or is a member
// again.
func (s *identityState) removed(name string) (removal, bool) {
	r, known := s.Removed[name]
	_, member := s.Members[name]
	back := member && s.Configured > r.Index || name == s.NodeID && s.Admitted >= r.Index
	return r, known && !back
}

// removals returns all nodes that were removed and are no members.
func (id *identity) removals() map[string]removal {
	s := id.get()
	all := maps.Clone(s.Removed)
	maps.DeleteFunc(all, func(name string, _ removal) bool {
		_, out := s.removed(name)
		return !out
	})
	return all
}

// joinSettingChanged reports whether a former member was started with another
// Config.Cluster.Join, which means that the operator wants it back.
func (id *identity) joinSettingChanged(join string) bool {
	s := id.get()
	return join != "" && s.Configured > 0 && s.Joined != join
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

// Membership returns a context that ends when this node is removed from the cluster.
// Its cause is a *fault.Error that says what to do. After the node was added again,
// Membership returns another context.
func (r *Replica) Membership() context.Context { return r.membership.Load().ctx }

// Removed returns the cause when this node was removed from the cluster.
func (r *Replica) Removed() error {
	if ctx := r.Membership(); ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return nil
}

// updateMembership is called after every change of the known removals.
func (r *Replica) updateMembership() {
	r.memberMu.Lock()
	defer r.memberMu.Unlock()
	known := r.identity.get()
	_, out := known.removed(r.cfg.ID)
	now := r.membership.Load()
	switch {
	case out == (now.ctx.Err() != nil):
	case out:
		err := fault.New(fault.NoLeader, "node %s was removed from the cluster, and neither reads nor writes: ask another one. To take it in again, add it there as a member (POST /v1/cluster/members)", r.cfg.ID)
		r.log.Info("this node was removed from the cluster; to take it in again, add it as a member, or start it with --join where it had another one or none")
		now.end(err)
		r.wakePump()
	default:
		r.log.Info("this node is a member of the cluster again")
		r.membership.Store(newMembership())
	}
}

// configured is called for every configuration that is committed.
func (r *Replica) configured(index uint64, servers []raft.Server) error {
	defer r.updateMembership()
	return r.identity.configured(index, servers)
}

// restored is called when a snapshot has replaced entries, which may include
// configurations.
func (r *Replica) restored(index uint64) error {
	select {
	case <-r.started:
		if err := r.storage.Log.Installed(index); err != nil {
			return err
		}
	default: // it is this node's own snapshot
	}
	snapshots, err := r.storage.Snapshots.List()
	if err != nil || len(snapshots) == 0 {
		return err
	}
	return r.configured(snapshots[0].ConfigurationIndex, snapshots[0].Configuration.Servers)
}

// learnRemovals stores the removals that a peer knows.
func (r *Replica) learnRemovals(removed map[string]removal) {
	if len(removed) > 0 && r.identity.learn(removed) == nil {
		r.updateMembership()
	}
}

// markRemoved is called when the others no longer know this node.
func (r *Replica) markRemoved() error {
	if r.Removed() != nil {
		return nil
	}
	defer r.updateMembership()
	return r.identity.markRemoved()
}

// refuseRemoved refuses a removed node that asks to join with its old settings. It may
// join if the operator has changed them, or if another machine uses the same id.
func (r *Replica) refuseRemoved(req joinRequest) error {
	known := r.identity.get()
	was, out := known.removed(req.Member.ID)
	if !out || req.Again || req.Fresh && was.Address != "" && was.Address != req.Member.Address {
		return nil
	}
	return fault.New(fault.Unauthorized, "node %s was removed from this cluster: to take it in again, add it as a member (POST /v1/cluster/members on another node)", req.Member.ID)
}
