// Package election decides from the views of the voters whether an election is needed, and who
// stands. It uses neither clock nor network; its test cases are the scripts in testdata.
package election

import (
	"cmp"
	"math/bits"
	"slices"
	"time"
)

// Majority returns the quorum of a number of voters.
func Majority(voters int) int { return voters/2 + 1 }

// View is a node's view of the leadership, as it is sent to other voters.
type View struct {
	ID         string `json:"id"`
	Confirmed  bool   `json:"votes"` // it may vote and stand
	Term       uint64 `json:"term"`
	Leads      bool   `json:"leads"`    // it is the leader
	Standing   bool   `json:"standing"` // it is a candidate
	Leaderless bool   `json:"orphan"`   // it sees no leader
	LastIndex  uint64 `json:"index"`    // of the last entry of its log
	LastTerm   uint64 `json:"last_term"`
	Stalled    bool   `json:"stalled"` // it has been waiting for the disk for a while
	// Distance grades the round trip from the node to a majority; see Distance. Version 0.4 sends none.
	Distance int `json:"distance,omitempty"`
}

// nearby is the round trip below which all distances are equal.
const nearby = 10 * time.Millisecond

// Distance grades a round trip from 1 upwards, by powers of two, so that noise seldom changes the order of the nodes.
func Distance(roundTrip time.Duration) int { return 1 + bits.Len64(uint64(roundTrip/nearby)) }

// compareDistance orders two nodes by their distances, if both know them and so arrive at the same order.
func compareDistance(a, b View) int {
	if a.Distance == 0 || b.Distance == 0 {
		return 0
	}
	return cmp.Compare(a.Distance, b.Distance)
}

// compare orders the nodes that could stand: the longest log first, since no
// other could win, then candidates, then the node nearest to a majority, then by id.
func compare(a, b View) int {
	rank := func(v View) int {
		if v.Standing {
			return 0
		}
		return 1
	}
	return cmp.Or(cmp.Compare(b.LastTerm, a.LastTerm), cmp.Compare(b.LastIndex, a.LastIndex),
		cmp.Compare(rank(a), rank(b)), compareDistance(a, b), cmp.Compare(a.ID, b.ID))
}

// Watch decides when a leader is silent. It counts checks instead of time: a process that
// was paused itself has missed what the leader sent.
type Watch struct {
	// A leader is silent after so many checks in a row:
	Messages int // without a message of its raft, which may wait for a disk
	Signs    int // without a message or an answer to a ping, which needs no disk

	term            uint64
	messages, signs int // checks since the last one
	asked           int // checks since the last ping
	delay           int // how many the last answer took
}

// askAgain is after how many checks a leader is pinged even if it sends messages, to measure
// its latency.
const askAgain = 20

// Check records what has arrived since the last check from the leader of a term: a message of
// its raft, or an answer.
func (w *Watch) Check(term uint64, message, answer bool) {
	if term != w.term { // until it answers, it may be far away
		*w = Watch{Messages: w.Messages, Signs: w.Signs, term: term, asked: askAgain, delay: askAgain}
	}
	w.messages++
	w.signs++
	w.asked++
	if answer {
		w.signs, w.delay = 0, w.asked-1
	}
	if message {
		w.signs, w.messages = 0, 0
	}
}

// Ask reports whether to ping the leader, unless a ping is in flight.
func (w *Watch) Ask() bool { return w.signs > 1 || w.asked > askAgain }

// Asked records that a ping was sent.
func (w *Watch) Asked() { w.asked = 0 }

// Silent reports whether the leader is silent. Its latency extends the timeout.
func (w *Watch) Silent() bool { return w.messages >= w.Messages || w.signs >= w.Signs+w.delay }

// Survey collects the views of the other voters, for one that sees no leader.
type Survey struct {
	voters     int
	term       uint64
	leaderless []View
	led        bool
}

// NewSurvey returns an empty Survey among so many voters, for a node in term.
func NewSurvey(voters int, term uint64) *Survey { return &Survey{voters: voters, term: term} }

// Add records an answer; the zero View is that of a node that gave none.
func (s *Survey) Add(v View) {
	s.led = s.led || v.Leads && v.Term >= s.term
	if v.Leaderless && v.Confirmed {
		s.leaderless = append(s.leaderless, v)
	}
}

// Led reports whether a node claims to be the leader.
func (s *Survey) Led() bool { return s.led }

// Agreed reports whether a majority, including the caller, sees no leader.
func (s *Survey) Agreed() bool { return !s.led && len(s.leaderless)+1 >= Majority(s.voters) }

// Turn returns how many nodes should stand before the caller, whose view is mine,
// and the highest term among them.
func (s *Survey) Turn(mine View) (turn int, term uint64) {
	term = mine.Term
	for _, v := range s.leaderless {
		term = max(term, v.Term)
		if compare(v, mine) < 0 {
			turn++
		}
	}
	return turn, term
}

// Successors returns the nodes that a leader among so many voters can hand over to, given the
// answers of the others, the best first. There are none if one of them leads already, or if
// those that are eligible are no quorum.
func Successors(voters int, answers []View) []View {
	if slices.ContainsFunc(answers, func(v View) bool { return v.Leads }) {
		return nil
	}
	eligible := slices.DeleteFunc(slices.Clone(answers), func(v View) bool { return !v.Confirmed || v.Stalled })
	if len(eligible)+1 < Majority(voters) {
		return nil
	}
	slices.SortFunc(eligible, compare)
	// A leader completes the log of its successor, so a few entries count less than the distance.
	current := 0
	for current < len(eligible) && eligible[current].LastIndex+fewEntries >= eligible[0].LastIndex {
		current++
	}
	slices.SortStableFunc(eligible[:current], compareDistance)
	return eligible
}

// fewEntries is by how much the logs of healthy followers differ while they are asked.
const fewEntries = 16

// FirstPause is the initial backoff: how long an election may run undisturbed.
const FirstPause = 150 * time.Millisecond

// Backoff keeps elections apart. The pause doubles up to Longest, so that on slow
// machines candidates do not cancel each other forever.
type Backoff struct {
	Longest time.Duration
	// Transit is how long the messages of an election are on their way. It extends the pause after a new term.
	Transit time.Duration

	term  uint64
	pause time.Duration // the last one
	next  time.Time     // the earliest start of the next election
}

// Due reports whether an election may start now. A new term counts as an election that
// another node has started.
func (b *Backoff) Due(now time.Time, term uint64) bool {
	over := !now.Before(b.next)
	if term == b.term {
		return over
	}
	b.term = term
	if over {
		b.Started(now)
	}
	if end := now.Add(b.Transit); end.After(b.next) {
		b.next = end
	}
	return false
}

// Started records that an election has started.
func (b *Backoff) Started(now time.Time) {
	b.pause = min(max(2*b.pause, FirstPause), b.Longest)
	b.next = now.Add(b.pause)
}

// Reset lets the next election begin at once: there is a leader in this term.
func (b *Backoff) Reset(term uint64) { *b = Backoff{Longest: b.Longest, term: term} }
