package embedding

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/vector"
)

// ranking returns n candidates whose scores fall evenly from first to last. Their ids are their places.
func ranking(n int, first, last float64) (candidates []vector.Candidate) {
	for i := range n {
		score := first + (last-first)*float64(i)/float64(n-1)
		candidates = append(candidates, vector.Candidate{ID: fmt.Sprint(i), Similarity: score})
	}
	return candidates
}

func TestCombine(t *testing.T) {
	for name, c := range map[string]struct {
		nearest   []vector.Candidate
		place     int // the place in nearest of the only passage that matches the words
		relevance float64
		want      string
	}{
		"a stop word among two passages":         {ranking(2, 0.3, 0.1), 1, 0.7, "0"},
		"a stop word among twenty passages":      {ranking(20, 0.5, 0), 8, 2.6, "0"},
		"a stop word and cosines that lie close": {ranking(100, 0.84, 0.8), 40, 2.6, "0"},
		"a code among five similar passages":     {ranking(5, 0.62, 0.6), 4, 1.4, "4"},
		"a code among a hundred passages":        {ranking(100, 0.6, 0.4), 60, 8, "60"},
	} {
		match := c.nearest[c.place]
		match.Relevance = c.relevance
		got := combine(vector.Candidates{Nearest: c.nearest, Relevant: []vector.Candidate{match}}, firstDepth, evenWeight)
		if len(got) != len(c.nearest) || got[0].ID != c.want {
			t.Errorf("%s: the first of %d passages is %s, want %s", name, len(got), got[0].ID, c.want)
		}
	}
}

func TestCombineKeepsPassagesOfOneRanking(t *testing.T) {
	found := vector.Candidates{
		Nearest:  ranking(2, 0.9, 0.1),
		Relevant: []vector.Candidate{{ID: "far", Similarity: -0.5, Relevance: 20}, {ID: "last", Relevance: 2}},
	}
	var got []string
	for _, p := range combine(found, 2, evenWeight) {
		got = append(got, fmt.Sprint(p.ID, " ", p.score))
	}
	if want := []string{"0 1", "far 1", "1 0", "last 0"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestCombineWeighsTheRankings(t *testing.T) {
	found := vector.Candidates{
		Nearest:  ranking(2, 0.9, 0.1),
		Relevant: []vector.Candidate{{ID: "1", Similarity: 0.1, Relevance: 20}},
	}
	for weight, want := range map[float64][]string{
		0: {"0 2", "1 0"}, 0.25: {"0 1.5", "1 0.5"}, 0.5: {"0 1", "1 1"}, 1: {"1 2", "0 0"},
	} {
		var got []string
		for _, p := range combine(found, firstDepth, weight) {
			got = append(got, fmt.Sprint(p.ID, " ", p.score))
		}
		if !slices.Equal(got, want) {
			t.Errorf("with the weight %v, got %q, want %q", weight, got, want)
		}
	}
}
