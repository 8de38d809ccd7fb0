package embedding

import "testing"

// TestGoalOfTheFirstSweepEnds covers a document whose first turn comes before any offset is known to be examined.
func TestGoalOfTheFirstSweepEnds(t *testing.T) {
	q, missing := newQueue(), []passage{{id: "p"}}
	q.add(job{id: "hot"}, need{passages: 1})
	for _, position := range []uint64{0, 7} {
		q.reach("hot", q.goalOf("hot", position, missing).position)
		if done := q.done(); done != position {
			t.Errorf("the changes up to %d are dealt with, want %d", done, position)
		}
	}
}
