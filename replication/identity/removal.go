package identity

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/peer"
)

// A removed member stays out until an operator adds it again. Every node compares each
// committed configuration with the previous one, keeps a tombstone for those that were removed,
// and sends the tombstones in its hellos. So every leader refuses a removed node that starts
// with its old settings, and the node itself learns of its removal even if it was down.
// A tombstone has the index of a configuration that lacks the node, so it never outranks a later admission.

// Removal is the tombstone of a removed member.
type Removal struct {
	Index   uint64 `json:"index"`             // of the first configuration without it
	Address string `json:"address,omitempty"` // its last one
}

// maxRemovals limits the tombstones; the oldest are evicted.
const maxRemovals = 256

// Configured stores a committed configuration. Older ones are ignored, because the log
// is replayed after a start.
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

// Learn stores the tombstones of another node.
func (id *Store) Learn(removed map[string]Removal) error {
	return id.update(func(s *State) (changed bool) {
		for name, r := range removed {
			changed = len(name) <= peer.MaxNodeID && s.remove(name, r) || changed
		}
		return changed
	})
}

// Admitted stores that this node is a member since an index, whatever earlier
// configurations in its own log say. vote is empty until its settings are in effect.
func (id *Store) Admitted(index uint64, join, vote string) error {
	return id.update(func(s *State) bool {
		changed := index > s.Admitted || s.Joined != join || s.Vote != vote
		s.Admitted, s.Joined, s.Vote = max(s.Admitted, index), join, vote
		return changed
	})
}

// remove stores a tombstone, and reports whether it is new.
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

// RemovalOf returns the tombstone of a node; false if there is none, or the node is a member again.
func (s *State) RemovalOf(name string) (Removal, bool) {
	r, known := s.Removed[name]
	_, member := s.Members[name]
	back := member && s.Configured > r.Index || name == s.NodeID && s.Admitted >= r.Index
	return r, known && !back
}

// Removals returns the tombstones of all nodes that are not members again.
func (id *Store) Removals() map[string]Removal {
	s := id.State()
	all := maps.Clone(s.Removed)
	maps.DeleteFunc(all, func(name string, _ Removal) bool {
		_, out := s.RemovalOf(name)
		return !out
	})
	return all
}

// JoinSettingChanged reports whether a former member was started with another
// join setting, which means that the operator wants it back.
func (id *Store) JoinSettingChanged(join string) bool {
	s := id.State()
	return join != "" && s.Configured > 0 && s.Joined != join
}
