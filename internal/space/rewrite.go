package space

import (
	"cmp"
	"slices"
)

// Snapshots share files, which accumulate replaced and deleted data. The previous snapshot must exist until the next
// snapshot is complete, so rewriting all files at once needs room for another copy of the data. Without that room,
// each snapshot rewrites a few files, and the space that this frees lets the next snapshot rewrite more.

// Effort says how much a snapshot does to get rid of replaced and deleted data.
type Effort int

const (
	// Unconstrained means that the disk has room for rewriting all files, so the stores follow their own policies.
	Unconstrained Effort = iota
	// Routine rewrites the files that have grown by half.
	Routine
	// Thorough rewrites the files that have grown by a few percent.
	Thorough
)

// worthwhile reports whether r frees enough for its cost.
func (e Effort) worthwhile(r Rewrite) bool {
	if e == Thorough {
		return r.Gain > r.Cost/32
	}
	return r.Gain > r.Cost/2
}

// leastStep is how much a snapshot may rewrite on a full disk, out of the Reserve.
const leastStep = 40 << 20

// Rewrite describes a file that a snapshot could rewrite. The zero value is never chosen.
type Rewrite struct {
	Cost int64 // the bytes that the snapshot would write in addition
	Gain int64 // the bytes by which the snapshot would be smaller
}

func (r Rewrite) yield() float64 { return float64(r.Gain) / float64(max(r.Cost, 1)) }

// Allowance measures the disk, and returns how many bytes a snapshot may write beyond the debt. It leaves half of the
// space to concurrent writes.
func (a *Account) Allowance() int64 {
	a.Measure()
	if a.isRead() {
		return max(a.Available()-Cleanup, 0) / 2
	}
	return max((a.Available()-Reserve)/2, min(leastStep, a.Available()-ForEntries), 0)
}

func (a *Account) isRead() bool { return a != nil && a.readers.Load() > 0 }

// Choose selects the rewrites that free the most space within the Allowance, of which the caller has already used
// the given bytes. waste is the space that further Thorough snapshots could free.
func (a *Account) Choose(all []Rewrite, effort Effort, used int64) (chosen []bool, waste int64) {
	order := make([]int, len(all))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(i, j int) int { return cmp.Compare(all[j].yield(), all[i].yield()) })
	allowance := max(a.Allowance()-used, 0)
	// A node that refuses writes has nothing to lose, so it may spend all of its space on one large file.
	desperate := a.State() == Low && !a.isRead()
	chosen = make([]bool, len(all))
	for _, i := range order {
		r := all[i]
		fits := r.Cost <= allowance || desperate && r.Cost <= a.Available()-used-ForEntries
		switch {
		case fits && effort.worthwhile(r):
			chosen[i] = true
			allowance = max(allowance-r.Cost, 0)
			desperate = desperate && r.Cost == 0
		case Thorough.worthwhile(r):
			waste += r.Gain
		}
	}
	return chosen, waste
}
