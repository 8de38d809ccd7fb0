package election

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// Report is what a leader has learned about another member in order to choose a successor.
type Report struct {
	View
	Voter    bool
	Applied  uint64 // index of the last entry that the member has applied
	Priority int
	Unfit    bool     // whether the member should avoid the leadership, for example because its disk is low
	Misses   []string // the ids of the members that this member cannot reach
	Backers  []string // the ids of the voters that this member reaches, and that may vote

	// MissedRoundTrip is the longest round trip to a member in Misses that was given too little time to answer, or zero.
	MissedRoundTrip time.Duration
}

// votes reports whether the member counts towards a quorum.
func (r Report) votes() bool { return r.Voter && r.Confirmed }

// unlinked reports whether either of two members cannot reach the other.
func (r Report) unlinked(other Report) bool {
	return slices.Contains(r.Misses, other.ID) || slices.Contains(other.Misses, r.ID)
}

// Flaw is a reason not to make a voter the leader. Greater values are worse.
type Flaw int

const (
	// Flawless means that nothing speaks against the voter.
	Flawless Flaw = iota
	// Unfit means that Report.Unfit is set.
	Unfit
	// CutsOff means that the voter has no link to the leader, or to a member that the leader reaches.
	CutsOff
	// Lags means that the voter has yet to apply entries, which may take any length of time.
	Lags
)

// Choice says which voters may succeed a leader.
type Choice struct {
	Among  []string // the ids of the voters to choose from; if it is empty, all voters are considered
	Accept Flaw     // the worst flaw that a successor may have
}

// Succession is what a leader knows when it chooses a successor.
type Succession struct {
	Leader  string
	Term    uint64   // the leader's term
	Voters  int      // the number of voters, including the leader
	Applied uint64   // the index that a voter must have applied in order not to lag
	Reports []Report // the reports of all other members that the leader reaches
}

// Successors returns the voters to which the leader can transfer its leadership, best first: by their flaws, then
// by priority, then by distance. A stalled voter is never among them. The result is empty if the leader has been
// replaced without noticing, or if the leader and the voters that it reaches do not form a quorum.
func (s Succession) Successors(c Choice) []Report {
	if s.replaced() {
		return nil
	}
	voters := slices.DeleteFunc(slices.Clone(s.Reports), func(r Report) bool { return !r.votes() })
	if len(voters)+1 < Majority(s.Voters) {
		return nil
	}
	return s.rank(slices.DeleteFunc(voters, func(r Report) bool {
		wanted := len(c.Among) == 0 || slices.Contains(c.Among, r.ID)
		return !wanted || r.Stalled || s.flaw(r) > c.Accept
	}))
}

// MinCutOff is the number of voters that must be cut off from a leader before it hands over. The trouble of a single
// voter is no reason for an election.
const MinCutOff = 2

// BetterConnected returns the voters that should lead instead of a leader to which other voters cannot send their
// writes, best first. Such a successor is linked to a majority, which includes at least MinCutOff voters that are cut
// off from the leader. It is also linked to more voters than the leader is, so the leadership cannot move in a circle.
func (s Succession) BetterConnected() []Report {
	if s.replaced() {
		return nil
	}
	served := s.linkedTo(Report{View: View{ID: s.Leader}})
	var better []Report
	for _, r := range s.Reports {
		linked := s.linkedTo(r)
		gained := slices.DeleteFunc(slices.Clone(linked), func(id string) bool { return slices.Contains(served, id) })
		helps := s.hasMajority(r) && len(linked) > len(served) && len(gained) >= MinCutOff
		if helps && r.votes() && !r.Stalled {
			better = append(better, r)
		}
	}
	return s.rank(better)
}

// linkedTo returns the ids of the voters that voter could serve as their leader, including itself.
func (s Succession) linkedTo(voter Report) []string {
	linked := map[string]bool{}
	for _, id := range voter.Backers { // Nothing else is known about the voters that the leader does not reach.
		linked[id] = true
	}
	linked[s.Leader] = !slices.Contains(voter.Misses, s.Leader)
	for _, other := range s.Reports {
		linked[other.ID] = other.votes() && !voter.unlinked(other)
	}
	maps.DeleteFunc(linked, func(_ string, ok bool) bool { return !ok })
	return slices.Collect(maps.Keys(linked))
}

// hasMajority reports whether voter is linked to a majority.
func (s Succession) hasMajority(voter Report) bool {
	return len(s.linkedTo(voter)) >= Majority(s.Voters)
}

// rank sorts eligible successors, best first, and returns them. Voters that are linked to no majority come last.
func (s Succession) rank(eligible []Report) []Report {
	slices.SortFunc(eligible, func(a, b Report) int {
		return cmp.Or(
			trueFirst(s.hasMajority(a), s.hasMajority(b)),
			cmp.Compare(s.flaw(a), s.flaw(b)),
			cmp.Compare(min(b.Applied, s.Applied), min(a.Applied, s.Applied)),
			cmp.Compare(b.Priority, a.Priority),
			cmp.Compare(a.Distance, b.Distance),
			compare(a.View, b.View),
		)
	})
	return eligible
}

// replaced reports whether a later term has a leader. A later term alone may stem from an election that has failed.
func (s Succession) replaced() bool {
	return slices.ContainsFunc(s.Reports, func(r Report) bool {
		return r.Term > s.Term && (r.Leads || r.votes() && !r.Leaderless)
	})
}

// flaw returns the worst flaw of voter.
func (s Succession) flaw(voter Report) Flaw {
	switch {
	case voter.Applied < s.Applied:
		return Lags
	case slices.Contains(voter.Misses, s.Leader) || slices.ContainsFunc(s.Reports, voter.unlinked):
		return CutsOff
	case voter.Unfit:
		return Unfit
	}
	return Flawless
}
