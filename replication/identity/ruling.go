package identity

import (
	"cmp"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/peer"
)

// Ruling says why a member has a vote or none, since an index of the log. Nodes exchange their
// rulings, and keep the latest for each member.
type Ruling struct {
	Index uint64 `json:"index"`
	Vote  Vote   `json:"vote"`
}

// Vote is the content of a Ruling. At the same index, a greater one prevails.
type Vote uint8

// The values are stored, and sent to peers.
const (
	Suspended Vote = iota + 1 // the member has lost data, and regains its vote with it
	Granted                   // it has become a voter after one of the other rulings
	Withdrawn                 // an operator wants it to have no vote
)

func (r Ruling) after(other Ruling) bool {
	return cmp.Or(cmp.Compare(r.Index, other.Index), cmp.Compare(r.Vote, other.Vote)) > 0
}

// LearnRulings stores those rulings that are later than the known ones.
func (id *Store) LearnRulings(rulings map[string]Ruling) error {
	if len(rulings) == 0 {
		return nil
	}
	return id.update(func(s *State) (changed bool) {
		for name, r := range rulings {
			last, known := s.Rulings[name]
			_, member := s.Members[name]
			gone := !member && r.Index <= s.Configured
			if gone || !r.after(last) || len(name) > peer.MaxNodeID || !known && len(s.Rulings) >= maxPeers {
				continue
			}
			if s.Rulings == nil {
				s.Rulings = map[string]Ruling{}
			}
			s.Rulings[name], changed = r, true
		}
		return changed
	})
}

// overrule ends the rulings that the configuration at an index has overtaken.
func (s *State) overrule(index uint64, servers []raft.Server) {
	for name, r := range s.Rulings {
		if _, member := s.Members[name]; !member && r.Index <= index {
			delete(s.Rulings, name)
		}
	}
	for _, server := range servers {
		r, known := s.Rulings[string(server.ID)]
		if known && server.Suffrage == raft.Voter && r.Vote != Granted && r.Index <= index {
			s.Rulings[string(server.ID)] = Ruling{Index: index, Vote: Granted}
		}
	}
}
