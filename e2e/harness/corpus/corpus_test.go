package corpus

import (
	"math"
	"strings"
	"testing"
)

func TestGenerator(t *testing.T) {
	const texts = 2000
	g := NewGenerator()
	counts := map[string]int{}
	var letters int
	for i := range texts {
		for word := range strings.FieldsSeq(g.Text(i)) {
			counts[word]++
			letters += len(word)
		}
	}
	share := func(rank int) float64 { return float64(counts[g.words[rank-1]]) / (texts * textWords) }
	for _, c := range []struct {
		name      string
		got, want float64
	}{
		{"share of the most frequent word", share(1), 0.08},
		{"share of the tenth", share(10), 0.008},
		{"letters of a word in the texts", float64(letters) / (texts * textWords), 5},
		{"letters of a word in the vocabulary", float64(len(strings.Join(g.words, ""))) / vocabulary, 8},
	} {
		if math.Abs(c.got/c.want-1) > 0.1 {
			t.Errorf("%s: %.4f, want %v", c.name, c.got, c.want)
		}
	}
}

func TestNDCG(t *testing.T) {
	j := &Judged{
		Questions: []Item{{ID: "1"}, {ID: "2"}},
		relevant:  map[string]map[string]bool{"1": {"a": true, "b": true}, "2": {"c": true}},
	}
	want := (1 + 0.5) / (1 + 1/math.Log2(3)) / 2
	if got := j.NDCG([][]string{{"a", "c", "b"}, nil}); math.Abs(got-want) > 1e-12 {
		t.Errorf("got %v, want %v", got, want)
	}
}
