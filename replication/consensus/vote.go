package consensus

import "github.com/hashicorp/raft"

// Raft stores a vote under these two keys, in this order.
const (
	keyVoteTerm      = "LastVoteTerm"
	keyVoteCandidate = "LastVoteCand"
)

// voteStore wraps raft's stable store, and changes how votes are stored in two ways. Only raft's main loop writes
// to it.
//
// It refuses a vote until Config.Confirmed allows this node to take part in elections. Filtering messages in the
// transport is not enough, because a sole voter elects itself without sending any.
//
// It also stores the candidate before the term. In raft's order, a crash between the two writes would leave a vote
// for the previous candidate in the new term, which raft would then grant without comparing logs. In the reverse
// order, the crash changes only the vote of an earlier term. That vote is never used again, because raft has
// already stored the new term as its current term.
type voteStore struct {
	raft.StableStore
	confirmed func() bool
	term      uint64 // the term of the vote that is being stored
}

// SetUint64 implements raft.StableStore.
func (s *voteStore) SetUint64(key []byte, val uint64) error {
	if string(key) != keyVoteTerm {
		return s.StableStore.SetUint64(key, val)
	}
	if !s.confirmed() {
		return ErrNotConfirmed
	}
	s.term = val
	return nil
}

// Set implements raft.StableStore.
func (s *voteStore) Set(key, val []byte) error {
	if err := s.StableStore.Set(key, val); err != nil || string(key) != keyVoteCandidate {
		return err
	}
	return s.StableStore.SetUint64([]byte(keyVoteTerm), s.term)
}
