package search

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/cache"
	"github.com/kissvdb/kissvdb/fsm/filter"
)

// twinDoc is a document of the twin, which scans and uses floating point.
type twinDoc struct {
	id     string
	fields map[string][]string // "" = all of them
	tags   []int
}

// twinQuery is a query by its parts.
type twinQuery struct {
	words, excluded []string // a word may end with a star
	phrase          []string
	english         bool
	weights         map[string]float64
	tag             int // -1 = no filter
}

var twinWords = func() (words []string) {
	for _, stem := range strings.Fields("walk talk stalk jump pump lift shift drift connect correct collect transform transport x1") {
		words = append(words, stem, stem+"s", stem+"ed", stem+"ing")
	}
	return words
}()

// twinWord returns frequent words and rare ones.
func twinWord(rng *rand.Rand) string {
	return twinWords[int(math.Pow(rng.Float64(), 4)*float64(len(twinWords)))]
}

func twinText(rng *rand.Rand, n int) (words []string) {
	for range n {
		words = append(words, twinWord(rng))
	}
	return words
}

func newTwinDoc(rng *rand.Rand, id string) (twinDoc, row) {
	title, body := twinText(rng, rng.IntN(3)), twinText(rng, rng.IntN(1+rng.IntN(1+rng.IntN(60))))
	if rng.IntN(500) == 0 {
		title = []string{"unique" + strings.Repeat("x", rng.IntN(4))}
	}
	d := twinDoc{id, map[string][]string{"title": title, "body": body, "": slices.Concat(title, body)}, []int{rng.IntN(3), rng.IntN(200)}}
	doc, _ := json.Marshal(map[string]any{"title": strings.Join(title, " "), "body": strings.Join(body, ", "), "tags": d.tags})
	return d, row{id: id, doc: string(doc)}
}

func newTwinQuery(rng *rand.Rand) (q twinQuery) {
	word := func() string {
		w := twinWords[rng.IntN(len(twinWords))]
		return []string{w, w, twinWord(rng), w[:1+rng.IntN(len(w))] + "*", w + "z", "z" + w[1:] + "z", "uniquexx"}[rng.IntN(7)]
	}
	for range 1 + rng.IntN(5) {
		q.words = append(q.words, word())
	}
	if rng.IntN(4) == 0 {
		q.excluded = []string{word()}
	}
	if rng.IntN(5) == 0 {
		q.phrase = twinText(rng, 1+rng.IntN(3))
	}
	q.english, q.tag = rng.IntN(2) == 0, max(-1, rng.IntN(8)-4)
	q.weights = []map[string]float64{nil, {"title": 3, "body": 1}, {"title": 0.5}}[rng.IntN(3)]
	return q
}

func (q *twinQuery) parse(t *testing.T) (parsed *Query, f *filter.Filter) {
	input, language := fmt.Sprintf(`%s "%s" -%s`, strings.Join(q.words, " "), strings.Join(q.phrase, " "), strings.Join(q.excluded, "")), ""
	if q.english {
		language = "english"
	}
	if q.tag >= 0 {
		f, _ = filter.Parse(fmt.Appendf(nil, `{"tags":{"$contains":%d}}`, q.tag))
	}
	return mustParse(t, input, language, q.weights), f
}

func (q *twinQuery) fields() map[string]float64 {
	if q.weights == nil {
		return map[string]float64{"": 1}
	}
	return q.weights
}

// shares returns the words of the documents that stand for a word of the query.
func (q *twinQuery) shares(docs []twinDoc, word string, typos bool) map[string]float64 {
	present, shares := map[string]bool{}, map[string]float64{}
	for field := range q.fields() {
		for _, d := range docs {
			for _, w := range d.fields[field] {
				present[w] = true
			}
		}
	}
	english, _ := languageNamed("english")
	word, isPrefix := strings.CutSuffix(word, "*")
	plain := func(w string) bool { return !isPrefix && !strings.Contains(w+word, "1") }
	for w := range present {
		switch {
		case w == word:
			shares[w] = 1
		case isPrefix && strings.HasPrefix(w, word):
			shares[w] = prefixShare
		case q.english && plain(w) && english.stemOf(w) == english.stemOf(word):
			shares[w] = stemShare
		}
	}
	if len(shares) > 0 || !typos {
		return shares
	}
	for w := range present {
		if n := twinDistance(word, w, 2); plain(w) && (n == 1 && len(word) >= 5 || n == 2 && len(word) >= 9) {
			shares[w] = typoShare / float64(n)
		}
	}
	return shares
}

// twinDistance returns the number of typos between two words, or more than limit.
func twinDistance(a, b string, limit int) int {
	switch {
	case a == "" || b == "":
		return len(a) + len(b)
	case a[0] == b[0]:
		return twinDistance(a[1:], b[1:], limit)
	case limit == 0:
		return 1
	}
	rest := min(twinDistance(a[1:], b, limit-1), twinDistance(a, b[1:], limit-1), twinDistance(a[1:], b[1:], limit-1))
	if len(a) > 1 && len(b) > 1 && a[0] == b[1] && a[1] == b[0] {
		rest = min(rest, twinDistance(a[2:], b[2:], limit-1))
	}
	return 1 + rest
}

// bm25 returns the score of each document that has one of some words.
func (q *twinQuery) bm25(docs []twinDoc, shares map[string]float64) map[string]float64 {
	frequencies, best := map[string]float64{}, map[string]float64{}
	for field, weight := range q.fields() {
		var length, nonEmpty float64
		for _, d := range docs {
			length, nonEmpty = length+float64(len(d.fields[field])), nonEmpty+float64(min(1, len(d.fields[field])))
		}
		for _, d := range docs {
			for _, w := range d.fields[field] {
				if shares[w] > 0 {
					frequencies[d.id] += weight / (0.25 + 0.75*float64(len(d.fields[field]))/(length/nonEmpty))
					best[d.id] = max(best[d.id], shares[w])
				}
			}
		}
	}
	n := float64(len(frequencies))
	for id, f := range frequencies {
		best[id] *= math.Log(1+(float64(len(docs))-n+0.5)/(n+0.5)) * f * 2.2 / (f + 1.2)
	}
	return best
}

// run returns the scores of all matches, and the counts of their tags.
func (q *twinQuery) run(docs []twinDoc) (scores map[string]float64, tags map[string]int) {
	scores, tags = map[string]float64{}, map[string]int{}
	var all []map[string]float64
	for _, w := range q.words {
		all = append(all, q.shares(docs, w, true))
	}
	for _, w := range q.phrase {
		all = append(all, map[string]float64{w: 1})
	}
	for _, shares := range all {
		for id, score := range q.bm25(docs, shares) {
			scores[id] += score
		}
	}
	for _, w := range q.excluded {
		for id := range q.bm25(docs, q.shares(docs, w, slices.Contains(q.words, w))) {
			delete(scores, id)
		}
	}
	for _, d := range docs {
		hasPhrase := func(field string) bool {
			return (q.weights == nil || q.weights[field] > 0) &&
				strings.Contains(" "+strings.Join(d.fields[field], " ")+" ", " "+strings.Join(q.phrase, " ")+" ")
		}
		if q.tag >= 0 && !slices.Contains(d.tags, q.tag) || q.phrase != nil && !hasPhrase("title") && !hasPhrase("body") {
			delete(scores, d.id)
		}
		if _, matches := scores[d.id]; matches {
			for _, tag := range slices.Compact(slices.Clone(d.tags)) {
				tags[fmt.Sprint(tag)]++
			}
		}
	}
	return scores, tags
}

// TestTwin compares a collection that grows and loses rows with the twin. Nodes that have the same
// documents in other rows, or too little memory, must give the very same answers.
func TestTwin(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(1, 2))
	var (
		docs  []twinDoc
		grown = &collection{segmentRows: 1 << 20}
		small = &collection{segmentRows: 4096, cache: cache.New()}
	)
	small.cache.SetLimit(100 << 10)
	for round := range 12 {
		for range 1 + round*round*round*3/2 {
			d, r := newTwinDoc(rng, fmt.Sprint(rng.Uint64()))
			r.dead = rng.IntN(3) == 0
			if grown.rows = append(grown.rows, r); !r.dead {
				docs = append(docs, d)
			}
		}
		small.rows = grown.rows
		restarted := &collection{segmentRows: 700, rows: slices.DeleteFunc(slices.Clone(grown.rows), func(r row) bool { return r.dead })}
		slices.Reverse(restarted.rows)
		for range 20 - round {
			q, k := newTwinQuery(rng), 1+rng.IntN(30)
			parsed, f := q.parse(t)
			got := grown.search(t, parsed, f, k)
			scores, tags := q.run(docs)
			checkHits(t, &q, got, scores, k)
			for _, other := range []*collection{small, restarted} {
				a := other.search(t, parsed, f, k)
				if a.count != got.count || !slices.Equal(a.ids, got.ids) || !slices.Equal(a.scores, got.scores) {
					t.Fatalf("%+v: one node has %+v, another %+v", q, got, a)
				}
				checkFacet(t, a.search, tags)
			}
		}
	}
	if small.cache.Stats().Refusals == 0 || len(grown.rows) <= 4096 {
		t.Errorf("%d rows do not test enough: %+v", len(grown.rows), small.cache.Stats())
	}
}

func checkHits(t *testing.T, q *twinQuery, got answer, scores map[string]float64, k int) {
	t.Helper()
	want := slices.Sorted(maps.Values(scores))
	slices.Reverse(want)
	if got.count != len(want) || len(got.ids) != min(k, len(want)) {
		t.Fatalf("%+v has %d hits of %d, want %d of %d", q, len(got.ids), got.count, k, len(want))
	}
	for i, id := range got.ids {
		if math.Abs(got.scores[i]-want[i]) > 1e-5 || math.Abs(got.scores[i]-scores[id]) > 1e-5 ||
			i > 0 && got.scores[i] == got.scores[i-1] && id < got.ids[i-1] {
			t.Fatalf("%+v: hit %d is %s with %v; it has %v, and that place %v", q, i, id, got.scores[i], scores[id], want[i])
		}
	}
}

func checkFacet(t *testing.T, s *Search, counts map[string]int) {
	t.Helper()
	var want []FacetValue
	for value, count := range counts {
		want = append(want, FacetValue{value, count})
	}
	slices.SortFunc(want, func(a, b FacetValue) int { return cmp.Or(b.Count-a.Count, cmp.Compare(a.Value, b.Value)) })
	if got, err := s.Facet(t.Context(), "tags"); err != nil || !slices.Equal(got, want[:min(len(want), 100)]) {
		t.Fatalf("the facet is %v, want %v: %v", got, want, err)
	}
}

// TestVocabularyForgets replaces all documents again and again, with other words.
func TestVocabularyForgets(t *testing.T) {
	t.Parallel()
	c, q := newCollection(), mustParse(t, "absent", "", nil)
	rng := rand.New(rand.NewPCG(1, 2))
	for range 50 {
		words := make([]byte, 8000)
		for i := range words {
			if words[i] = 'a' + byte(rng.IntN(26)); i%8 == 0 {
				words[i] = ' '
			}
		}
		c.rows, c.indexes = []row{{id: "0", doc: quoted(string(words))[0]}}, nil
		c.search(t, q, nil, 1)
	}
	if n := c.vocabulary.Bytes(); n == 0 || n > 10_000*(termBytes+8) {
		t.Errorf("the vocabulary of 1,000 words takes %d bytes", n)
	}
}
