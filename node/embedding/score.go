package embedding

import (
	"cmp"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/vector"
)

// strongRelevance is the text score from which the best match of the words weighs as much as the best match of the
// meaning. A shared stop word scores far less, and a few rare words score more.
const strongRelevance = 9

// scoredPassage is a passage with its combined score.
type scoredPassage struct {
	*vector.Candidate
	score float64
}

// combine merges two rankings of at most depth passages into one, best first. A passage scores from 0 to 2, of which
// textWeight is the share of the words. docs/decisions/0057-embedding.md gives the reasons for the formula.
func combine(found vector.Candidates, depth int, textWeight float64) []scoredPassage {
	passages := make([]scoredPassage, 0, len(found.Nearest)+len(found.Relevant))
	places := make(map[string]int, len(found.Nearest))
	meaning, words := meaningScale(found.Nearest), wordScale(found.Relevant, depth)
	meaning.top, words.top = 2*(1-textWeight), 2*textWeight
	for i := range found.Nearest {
		c := &found.Nearest[i]
		places[c.ID] = i
		passages = append(passages, scoredPassage{c, meaning.of(c.Similarity)})
	}
	for i := range found.Relevant {
		c := &found.Relevant[i]
		if place, ok := places[c.ID]; ok {
			passages[place].score += words.of(c.Relevance)
		} else { // An approximate search may have missed a passage that is near.
			passages = append(passages, scoredPassage{c, meaning.of(c.Similarity) + words.of(c.Relevance)})
		}
	}
	slices.SortFunc(passages, func(a, b scoredPassage) int {
		if a.score != b.score {
			return cmp.Compare(b.score, a.score)
		}
		return cmp.Or(cmp.Compare(b.Similarity, a.Similarity), cmp.Compare(a.ID, b.ID))
	})
	return passages
}

// scale maps the scores of one ranking to the range from 0 to top.
type scale struct{ low, width, top float64 }

func (s scale) of(score float64) float64 { return s.top * min(max(score-s.low, 0)/s.width, 1) }

// meaningScale stretches the cosines of a ranking, because each model has a range of its own. Among few passages, a
// narrow range rather means that the model cannot tell them apart, so it is stretched less.
func meaningScale(nearest []vector.Candidate) scale {
	if len(nearest) == 0 {
		return scale{width: 1}
	}
	first, last := nearest[0].Similarity, nearest[len(nearest)-1].Similarity
	return scale{low: last, width: max(first-last, 1/float64(len(nearest)))}
}

// wordScale begins at the score of the best passage that the ranking may have left out.
func wordScale(relevant []vector.Candidate, depth int) scale {
	var first, last float64
	if len(relevant) > 0 {
		first = relevant[0].Relevance
	}
	if len(relevant) == depth {
		last = relevant[depth-1].Relevance
	}
	return scale{low: last, width: max(first-last, strongRelevance)}
}
