package search

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// TestTypoIndexMissesNothing checks that typoIndex finds every word that a brute-force comparison with
// Distance finds, for typos at all positions of a word.
func TestTypoIndexMissesNothing(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(1, 2))
	letter := func() rune { return []rune("abcdefghñá")[rng.IntN(10)] }
	for range 200 {
		word := make([]rune, oneTypoLetters+rng.IntN(7))
		for i := range word {
			word[i] = letter()
		}
		var terms []string
		index := typoIndex{}
		for i := range 150 {
			r := slices.Clone(word)
			for range 1 + i%2 {
				switch at := rng.IntN(len(r)); rng.IntN(4) {
				case 0:
					r[at] = letter()
				case 1:
					r = slices.Delete(r, at, at+1)
				case 2:
					r = slices.Insert(r, at+rng.IntN(2), letter())
				default:
					r[at], r[max(at-1, 0)] = r[max(at-1, 0)], r[at]
				}
			}
			terms = append(terms, string(r))
			index.add(i, string(r))
		}
		visited := map[int]bool{}
		index.near(string(word), func(i int, _ letters) { visited[i] = true })
		for i, term := range terms {
			if !visited[i] && Distance(string(word), term) <= lettersOf(string(word)).maxTypos() {
				t.Fatalf("%s is not found for %s", term, string(word))
			}
		}
	}
}
