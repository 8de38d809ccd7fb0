package identity

import (
	"cmp"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/peer"
)

// A Ruling records why a member has lost or regained its vote, as of a log index. Nodes gossip their
// rulings, and keep the latest ruling for each member.
type Ruling struct {
	Index uint64 `json:"index"`
	Vote  Vote   `json:"vote"`
}

// Vote is the voting status that a Ruling assigns. Of two rulings with the same index, the greater Vote
// wins.
type Vote uint8

// These values are stored on disk and sent to peers, so they must not change.
const (
	// Suspended means that the member was demoted because it lost data. It regains its vote when it has
	// caught up.
	Suspended Vote = iota + 1
	// Granted means that the member has become a voter after its vote was suspended or withdrawn.
	Granted
	// Withdrawn means that an operator wants the member to be a non-voter.
	Withdrawn
)

func (r Ruling) after(other Ruling) bool {
	return cmp.Or(cmp.Compare(r.Index, other.Index), cmp.Compare(r.Vote, other.Vote)) > 0
}

// LearnRulings stores each of the given rulings that is newer than the known ruling for the same member.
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

// overrule updates the rulings that the configuration committed at index has made obsolete. It deletes the
// rulings of removed members, and changes the rulings of voters to Granted.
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
