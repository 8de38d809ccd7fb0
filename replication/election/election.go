// Package election decides from what the voters see whether somebody stands for
// election, and who. It has no clock and no network; testdata has its cases.
package election

import (
	"cmp"
	"slices"
	"time"
)

// Majority is how many of so many voters have to agree.
func Majority(voters int) int { return voters/2 + 1 }

// View is what a node sees of the leadership, as it tells the voters.
type View struct {
	ID         string `json:"id"`
	Confirmed  bool   `json:"votes"` // it may vote and stand
	Term       uint64 `json:"term"`
	Leads      bool   `json:"leads"`    // it leads itself
	Standing   bool   `json:"standing"` // it is a candidate
	Leaderless bool   `json:"orphan"`   // it sees nobody who leads
	LastIndex  uint64 `json:"index"`    // of the last entry of its log
	LastTerm   uint64 `json:"last_term"`
	Stalled    bool   `json:"stalled"` // its log has been waiting for the disk for a while
}

// compare orders the nodes that could stand: the longest log first, since nobody
// else could win, then who has begun, then by name.
func compare(a, b View) int {
	begun := func(v View) int {
		if v.Standing {
			return 0
		}
		return 1
	}
	return cmp.Or(cmp.Compare(b.LastTerm, a.LastTerm), cmp.Compare(b.LastIndex, a.LastIndex),
		cmp.Compare(begun(a), begun(b)), cmp.Compare(a.ID, b.ID))
}

// Watch decides when a leader is silent. It counts checks instead of time: a process that
// was paused itself has missed what the leader sent.
type Watch struct {
	// So many checks in a row make a leader silent that find
	Messages int // no message of its raft, which may wait for a disk
	Signs    int // no message and no answer, which needs no disk

	term            uint64
	messages, signs int // checks since the last one
	asked           int // checks since the last question
	delay           int // how many the last answer took
}

// askAgain is after how many checks a leader is asked even if it sends messages, to know
// how long its answers take.
const askAgain = 20

// Check takes what has come since the last check from the leader of a term: a message of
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

// Ask reports whether to ask the leader something, unless a question is open.
func (w *Watch) Ask() bool { return w.signs > 1 || w.asked > askAgain }

// Asked notes that it is being asked.
func (w *Watch) Asked() { w.asked = 0 }

// Silent reports whether the leader is silent. Slow answers make the watch patient.
func (w *Watch) Silent() bool { return w.messages >= w.Messages || w.signs >= w.Signs+w.delay }

// Survey is what a voter that sees nobody who leads hears from the others.
type Survey struct {
	voters     int
	term       uint64
	leaderless []View
	led        bool
}

// NewSurvey begins one among so many voters, by a node in a term.
func NewSurvey(voters int, term uint64) *Survey { return &Survey{voters: voters, term: term} }

// Add takes an answer; the zero View is that of a node that gave none.
func (s *Survey) Add(v View) {
	s.led = s.led || v.Leads && v.Term >= s.term
	if v.Leaderless && v.Confirmed {
		s.leaderless = append(s.leaderless, v)
	}
}

// Led reports whether somebody says that it leads.
func (s *Survey) Led() bool { return s.led }

// Agreed reports whether a majority, the asker included, sees nobody who leads.
func (s *Survey) Agreed() bool { return !s.led && len(s.leaderless)+1 >= Majority(s.voters) }

// Turn returns how many nodes should stand before the asker, whose view is mine,
// and the highest term that any of them knows.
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

// Successors returns those that a leader among so many voters can hand over to, by
// the answers of the others, the best first. There are none when one of them leads
// already, or when too few are there to elect one.
func Successors(voters int, answers []View) []View {
	if slices.ContainsFunc(answers, func(v View) bool { return v.Leads }) {
		return nil
	}
	able := slices.DeleteFunc(slices.Clone(answers), func(v View) bool { return !v.Confirmed || v.Stalled })
	if len(able)+1 < Majority(voters) {
		return nil
	}
	slices.SortFunc(able, compare)
	return able
}

// FirstPause is how long an election under way is left alone, at first.
const FirstPause = 150 * time.Millisecond

// Backoff keeps elections apart. The pause doubles up to Longest, so that on slow
// machines candidates do not cancel each other for ever.
type Backoff struct {
	Longest time.Duration

	term  uint64
	pause time.Duration // the last one
	next  time.Time     // nothing is begun before
}

// Due reports whether an election may be begun now. A new term is one that somebody
// else has begun.
func (b *Backoff) Due(now time.Time, term uint64) bool {
	over := !now.Before(b.next)
	if term == b.term {
		return over
	}
	b.term = term
	if over {
		b.Started(now)
	}
	return false
}

// Started notes that an election has been begun.
func (b *Backoff) Started(now time.Time) {
	b.pause = min(max(2*b.pause, FirstPause), b.Longest)
	b.next = now.Add(b.pause)
}

// Reset lets the next election begin at once: there is a leader in this term.
func (b *Backoff) Reset(term uint64) { *b = Backoff{Longest: b.Longest, term: term} }
