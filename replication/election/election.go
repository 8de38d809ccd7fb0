// Package election decides, from what the voters report, whether an election is needed and which node
// should be the candidate (election.go), and which voter should succeed a leader that hands over (successor.go). It
// uses neither a clock nor the network. Its test cases are the scripts in testdata.
package election

import (
	"cmp"
	"math/bits"
	"slices"
	"time"
)

// Majority returns the size of a quorum among the given number of voters.
func Majority(voters int) int { return voters/2 + 1 }

// View is a node's view of the leadership, as it is sent to other voters.
type View struct {
	ID         string `json:"id"`
	Confirmed  bool   `json:"votes"` // whether the node may vote and be a candidate
	Term       uint64 `json:"term"`
	Leads      bool   `json:"leads"`    // whether the node is the leader
	Standing   bool   `json:"standing"` // whether the node is a candidate
	Leaderless bool   `json:"orphan"`   // whether the node sees no live leader
	LastIndex  uint64 `json:"index"`    // index of the node's last log entry
	LastTerm   uint64 `json:"last_term"`
	Stalled    bool   `json:"stalled"` // whether the node is stuck on its disk, or in applying entries
	// Distance is the node's round-trip time to a majority, on the logarithmic scale of the function Distance.
	Distance int `json:"distance,omitempty"`
}

// nearby is the round-trip time below which all nodes count as equally close.
const nearby = 10 * time.Millisecond

// Distance maps roundTrip to a logarithmic scale that starts at 1. The scale is coarse so that jitter
// seldom changes the order of the nodes.
func Distance(roundTrip time.Duration) int { return 1 + bits.Len64(uint64(roundTrip/nearby)) }

// compare orders possible candidates, best first. The node with the most up-to-date log comes first, because a
// voter refuses a candidate whose log is behind its own. Ties go to a node that is not stalled, then to a node that
// is already a candidate, then to the node with the shortest round trip to a majority, then to the lowest id.
func compare(a, b View) int {
	return cmp.Or(compareLogs(a, b), trueFirst(!a.Stalled, !b.Stalled), trueFirst(a.Standing, b.Standing),
		cmp.Compare(a.Distance, b.Distance), cmp.Compare(a.ID, b.ID))
}

// compareLogs orders a and b by their logs, the more up-to-date log first.
func compareLogs(a, b View) int {
	return cmp.Or(cmp.Compare(b.LastTerm, a.LastTerm), cmp.Compare(b.LastIndex, a.LastIndex))
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// Watch detects a leader that has gone silent. It counts calls of Check instead of measuring time, so that
// a pause of this process is not mistaken for silence of the leader.
type Watch struct {
	// Messages is the number of consecutive checks without a raft message after which the leader counts as
	// silent. Raft messages can be delayed by a slow disk.
	Messages int
	// Signs is the number of consecutive checks with neither a raft message nor an answer to a ping after
	// which the leader counts as silent. Answering a ping needs no disk.
	Signs int

	term            uint64
	messages, signs int // checks since the last raft message, and since the last sign of life
	asked           int // checks since the last ping
	delay           int // the latency of the last ping, counted in checks
}

// checksPerPing is the number of checks after which even an active leader is pinged, to measure its
// latency.
const checksPerPing = 20

// Check records whether a raft message or an answer to a ping has arrived from the leader of term since the
// previous call.
func (w *Watch) Check(term uint64, message, answer bool) {
	if term != w.term { // Assume a high latency for a new leader until it answers a ping.
		*w = Watch{Messages: w.Messages, Signs: w.Signs, term: term, asked: checksPerPing, delay: checksPerPing}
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

// Ask reports whether the caller should ping the leader now, provided that no ping is in flight.
func (w *Watch) Ask() bool { return w.signs > 1 || w.asked > checksPerPing }

// Asked records that a ping was sent.
func (w *Watch) Asked() { w.asked = 0 }

// Silent reports whether the leader has been silent for too many checks, according to w.Messages or w.Signs. The
// latency of the last ping is added to w.Signs.
func (w *Watch) Silent() bool { return w.messages >= w.Messages || w.signs >= w.Signs+w.delay }

// Survey collects the views of the other voters on behalf of a node that sees no leader.
type Survey struct {
	voters     int
	term       uint64
	leaderless []View
	led        bool
}

// NewSurvey returns an empty Survey. voters is the total number of voters, and term is the caller's current
// term.
func NewSurvey(voters int, term uint64) *Survey { return &Survey{voters: voters, term: term} }

// Add records the view of one voter. Pass the zero View for a voter that did not answer.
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

// Turn returns the caller's place in the order of candidates: the number of voters that see no leader and are
// better candidates than the caller. mine is the caller's own view. term is the highest term among the caller and
// all voters that see no leader.
//
// Version 0.5 orders candidates without regard to stalls, and may wait for a stalled caller. Such a caller therefore
// counts a better candidate that is not stalled as if it were all voters.
func (s *Survey) Turn(mine View) (turn int, term uint64) {
	term = mine.Term
	for _, v := range s.leaderless {
		term = max(term, v.Term)
		switch {
		case compare(v, mine) >= 0:
		case mine.Stalled && !v.Stalled:
			turn += s.voters
		default:
			turn++
		}
	}
	return turn, term
}

// Substitute returns the best candidate that is not stalled, if the caller is stalled and that candidate lacks some
// of the caller's entries. mine is the caller's own view.
func (s *Survey) Substitute(mine View) (_ View, ok bool) {
	able := slices.DeleteFunc(slices.Clone(s.leaderless), func(v View) bool { return v.Stalled })
	if !mine.Stalled || len(able) == 0 {
		return View{}, false
	}
	best := slices.MinFunc(able, compare)
	return best, compareLogs(mine, best) < 0
}

// FirstPause is the initial backoff: the time that an election is given to finish before another election may
// start.
const FirstPause = 150 * time.Millisecond

// Backoff enforces a pause between elections. The pause doubles up to Longest, so that candidates on slow
// machines do not disrupt each other forever.
type Backoff struct {
	Longest time.Duration
	// Transit is the network delay of an election's messages. After a new term is seen, the pause lasts at
	// least this long.
	Transit time.Duration

	term  uint64
	pause time.Duration // the length of the most recent pause
	next  time.Time     // the earliest start of the next election
}

// Due reports whether an election may start at time now. If term differs from the last term that b has seen, Due
// assumes that another node has just started an election, and returns false.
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

// Reset clears the backoff, so that the next election may begin at once. It is called when term has a
// leader.
func (b *Backoff) Reset(term uint64) { *b = Backoff{Longest: b.Longest, term: term} }
