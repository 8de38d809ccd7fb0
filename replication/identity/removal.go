package identity

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/peer"
)

// A removed member stays out until an operator adds it again. Every node compares each committed configuration with
// the previous one, keeps a tombstone for each member that was removed, and gossips the tombstones to its peers. So
// every leader refuses a removed node that starts with its old settings, and the node itself learns of its removal
// even if it was down. A tombstone carries the log index of a configuration that lacks the node, so the tombstone
// has no effect once the node has been added again at a later index.

// Removal is the tombstone of a removed member.
type Removal struct {
	Index   uint64 `json:"index"`             // log index of the first configuration without the member
	Address string `json:"address,omitempty"` // the member's last address
}

// maxRemovals limits the number of tombstones. At the limit, the oldest tombstone is evicted.
const maxRemovals = 256

// Configured stores servers as the configuration that was committed at index, and creates a tombstone for each
// member that is no longer listed. It ignores a configuration that is not newer than the stored configuration,
// because old configurations are applied again when the log is replayed after a restart.
func (id *Store) Configured(index uint64, servers []raft.Server) error {
	return id.update(func(s *State) bool {
		if index <= s.Configured {
			return false
		}
		members := map[string]string{}
		for _, server := range servers {
			members[string(server.ID)] = string(server.Address)
		}
		for name, address := range s.Members {
			if _, still := members[name]; !still {
				s.remove(name, Removal{Index: index, Address: address})
			}
		}
		s.Configured, s.Members = index, members
		s.overrule(index, servers)
		return true
	})
}

// Learn merges the tombstones that another node has sent into the stored tombstones.
func (id *Store) Learn(removed map[string]Removal) error {
	return id.update(func(s *State) (changed bool) {
		for name, r := range removed {
			changed = len(name) <= peer.MaxNodeID && s.remove(name, r) || changed
		}
		return changed
	})
}

// Admitted records that this node is a member as of the given log index, even if earlier configurations in its own
// log do not list it. The arguments "join" and "vote" are stored as State.Joined and State.Vote. The caller passes
// an empty "vote" until the node has its configured role.
func (id *Store) Admitted(index uint64, join, vote string) error {
	return id.update(func(s *State) bool {
		changed := index > s.Admitted || s.Joined != join || s.Vote != vote
		s.Admitted, s.Joined, s.Vote = max(s.Admitted, index), join, vote
		return changed
	})
}

// remove stores r as the tombstone of the named node unless r is outdated, and reports whether it has stored r.
func (s *State) remove(name string, r Removal) bool {
	if r.Index <= s.Removed[name].Index {
		return false
	}
	if s.Removed == nil {
		s.Removed = map[string]Removal{}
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

// RemovalOf returns the tombstone of the named node. It returns false if there is none, or if the node has
// been added again.
func (s *State) RemovalOf(name string) (Removal, bool) {
	r, known := s.Removed[name]
	_, member := s.Members[name]
	back := member && s.Configured > r.Index || name == s.NodeID && s.Admitted >= r.Index
	return r, known && !back
}

// Removals returns the tombstones of all removed nodes that have not been added again.
func (id *Store) Removals() map[string]Removal {
	s := id.State()
	all := maps.Clone(s.Removed)
	maps.DeleteFunc(all, func(name string, _ Removal) bool {
		_, out := s.RemovalOf(name)
		return !out
	})
	return all
}

// JoinSettingChanged reports whether join differs from the join addresses with which this node was last a
// member. For a removed node, such a change means that the operator wants it to rejoin.
func (id *Store) JoinSettingChanged(join string) bool {
	s := id.State()
	return join != "" && s.Configured > 0 && s.Joined != join
}
