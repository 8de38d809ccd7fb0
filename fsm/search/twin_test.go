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

// twinDoc is a document for the twin, a reference implementation of search that scans all documents and
// scores in floating point.
type twinDoc struct {
	id     string
	texts  map[string]string   // the text of the title and of the body
	fields map[string][]string // the words of each field; the key "" has all words
	// terms holds the words of each field, plus adjacent pairs such as "walk+talk" for short texts.
	terms map[string][]string
	tags  []int
}

// twinQuery is a query in structured form, for the reference implementation.
type twinQuery struct {
	words, excluded []string // a word may end with a star
	phrase          []string
	english, all    bool
	weights         map[string]float64
	tag             int // the tag to filter by, or -1 for no filter
}

var twinWords = func() (words []string) {
	for _, stem := range strings.Fields("walk talk stalk jump pump lift shift drift connect correct collect transform transport x1 walkwalk") {
		words = append(words, stem, stem+"s", stem+"ed", stem+"ing")
	}
	return words
}()

// twinWord returns a random word from a skewed distribution.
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
	d := twinDoc{
		id:     id,
		texts:  map[string]string{"title": strings.Join(title, " "), "body": strings.Join(body, ", ")},
		fields: map[string][]string{"title": title, "body": body, "": slices.Concat(title, body)},
		terms:  map[string][]string{},
		tags:   []int{rng.IntN(3), rng.IntN(200)},
	}
	for field, content := range d.texts {
		words := d.fields[field]
		for i, w := range words {
			d.terms[field] = append(d.terms[field], w)
			if i > 0 && len(content) <= 64 && !strings.Contains(words[i-1]+w, "1") {
				d.terms[field] = append(d.terms[field], words[i-1]+"+"+w)
			}
		}
		d.terms[""] = append(d.terms[""], d.terms[field]...)
	}
	doc, _ := json.Marshal(map[string]any{"title": d.texts["title"], "body": d.texts["body"], "tags": d.tags})
	return d, row{id: id, doc: string(doc)}
}

func newTwinQuery(rng *rand.Rand) (q twinQuery) {
	word := func() string {
		w := twinWords[rng.IntN(len(twinWords))]
		return []string{w, twinWord(rng), twinWord(rng), w[:1+rng.IntN(len(w))] + "*", w + "z", "z" + w[1:] + "z", "uniquexx"}[rng.IntN(7)]
	}
	for range 1 + rng.IntN(1+rng.IntN(5)) {
		q.words = append(q.words, word())
	}
	if rng.IntN(4) == 0 {
		q.excluded = []string{word()}
	}
	if rng.IntN(5) == 0 {
		q.phrase = twinText(rng, 1+rng.IntN(3))
	}
	q.english, q.all, q.tag = rng.IntN(2) == 0, rng.IntN(5) == 0, max(-1, rng.IntN(8)-4)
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
	return parseWith(t, input, Options{Language: language, Weights: q.weights, All: q.all}), f
}

func (q *twinQuery) fields() map[string]float64 {
	if q.weights == nil {
		return map[string]float64{"": 1}
	}
	return q.weights
}

// present returns the terms of the documents.
func (q *twinQuery) present(docs []twinDoc) map[string]bool {
	present := map[string]bool{}
	for field := range q.fields() {
		for _, d := range docs {
			for _, term := range d.terms[field] {
				present[term] = true
			}
		}
	}
	return present
}

// shares returns the terms that match the given unquoted query word, each with the fraction of the score
// that it earns. The map present holds all terms of the documents.
func (q *twinQuery) shares(present map[string]bool, typed string) map[string]float64 {
	english, _ := languageNamed("english")
	word, isPrefix := strings.CutSuffix(typed, "*")
	plain := func(w string) bool { return !strings.ContainsAny(w+word, "1+") }
	shares, loose, typo := map[string]float64{}, slices.Contains(q.words, typed), typoShare
	for w := range present {
		if w == word {
			shares[w] = 1
		} else if q.english && plain(w) && english.stemOf(w) == english.stemOf(word) {
			shares[w] = stemShare
		}
	}
	if isPrefix {
		typo *= prefixShare
	}
	typos := loose && len(shares) == 0
	for w := range present {
		first, second, isJoined := strings.Cut(w, "+")
		n := twinDistance(word, w, 2)
		switch {
		case shares[w] > 0:
		case isJoined && loose && first+second == word:
			shares[w] = compoundShare
		case isJoined && loose && isPrefix && len(word) >= 5 && len(word) > len(first) && strings.HasPrefix(first+second, word):
			shares[w] = compoundShare * prefixShare
		case !isJoined && isPrefix && strings.HasPrefix(w, word):
			shares[w] = prefixShare
		case typos && plain(w) && (n == 1 && len(word) >= 5 || n == 2 && len(word) >= 9):
			shares[w] = typo / float64(n)
		}
		for i := range q.words {
			if share := q.joinShare(i, w); share > shares[w] && (q.words[i] == typed || q.words[i+1] == typed) {
				shares[w] = share
			}
		}
	}
	return shares
}

// joinShare returns the share of the score that term earns by matching q.words[i] and q.words[i+1] written
// as one word.
func (q *twinQuery) joinShare(i int, term string) float64 {
	if i+1 >= len(q.words) || strings.Contains(term, "+") {
		return 0
	}
	second, isPrefix := strings.CutSuffix(q.words[i+1], "*")
	switch word := strings.TrimSuffix(q.words[i], "*") + second; {
	case term == word:
		return compoundShare
	case isPrefix && len(second) >= 3 && strings.HasPrefix(term, word):
		return compoundShare * prefixShare
	}
	return 0
}

// twinClause is a query word in the reference implementation.
type twinClause struct {
	shares map[string]float64
	idf    float64
}

// matched reports, for each word of a text, which query words it matches. best holds the highest share
// found for each query word.
func (q *twinQuery) matched(clauses []twinClause, terms []string) (words [][]bool, best []float64) {
	best = make([]float64, len(clauses))
	for _, term := range terms {
		matches, second := make([]bool, len(clauses)), make([]bool, len(clauses))
		for i, c := range clauses {
			best[i] = max(best[i], c.shares[term])
			second[i] = i > 0 && q.joinShare(i-1, term) > 0
			matches[i] = c.shares[term] > 0 && !second[i] || q.joinShare(i, term) > 0
		}
		switch isJoined := strings.Contains(term, "+"); {
		case isJoined && slices.Contains(matches, true):
			words = append(words[:len(words)-2], matches)
		case slices.Contains(second, true):
			words = append(words, matches, second)
		case !isJoined:
			words = append(words, matches)
		}
	}
	return words, best
}

// bonus returns the word order bonus of d.
func (q *twinQuery) bonus(d *twinDoc, clauses []twinClause) (bonus float64) {
	pairs := make([]float64, len(clauses))
	for field, content := range d.texts {
		scale := 1.0
		if q.weights != nil {
			scale = q.weights[field] / max(q.weights["title"], q.weights["body"])
		}
		words, shares := q.matched(clauses, d.terms[field])
		exact, complete, sum := len(words) == len(clauses), true, 0.0
		for i, c := range clauses {
			for j := 1; i > 0 && j < len(words); j++ {
				if words[j-1][i-1] && words[j][i] {
					pairs[i] = max(pairs[i], 0.5*scale*min(clauses[i-1].idf, c.idf))
				}
			}
			exact = exact && words[i][i]
			complete = complete && slices.ContainsFunc(words, func(matches []bool) bool { return matches[i] })
			sum += 4 * scale * c.idf * shares[i]
		}
		if !exact {
			matching := slices.DeleteFunc(slices.Clone(words), func(matches []bool) bool { return !slices.Contains(matches, true) })
			sum *= 0.6 * float64(min(len(matching), len(clauses))) / float64(len(words))
		}
		if complete && len(content) <= 256 {
			bonus = max(bonus, sum)
		}
	}
	for _, p := range pairs {
		bonus += p
	}
	return bonus
}

// twinDistance returns the number of typos between a and b. If that exceeds limit, it may return any number
// above limit.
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

// bm25 returns the score of each document that contains any term in shares, and the combined inverse
// document frequency of these terms.
func (q *twinQuery) bm25(docs []twinDoc, shares map[string]float64) (_ map[string]float64, idf float64) {
	frequencies, best := map[string]float64{}, map[string]float64{}
	for field, weight := range q.fields() {
		var length, nonEmpty float64
		for _, d := range docs {
			length, nonEmpty = length+float64(len(d.fields[field])), nonEmpty+float64(min(1, len(d.fields[field])))
		}
		for _, d := range docs {
			for _, w := range d.terms[field] {
				if shares[w] > 0 {
					frequencies[d.id] += weight / (0.25 + 0.75*float64(len(d.fields[field]))/(length/nonEmpty))
					best[d.id] = max(best[d.id], shares[w])
				}
			}
		}
	}
	n := float64(len(frequencies))
	idf = math.Log(1 + (float64(len(docs))-n+0.5)/(n+0.5))
	for id, f := range frequencies {
		best[id] *= idf * f * 2.2 / (f + 1.2)
	}
	return best, idf
}

// run returns the scores of all matches, and the counts of their tags.
func (q *twinQuery) run(docs []twinDoc) (scores map[string]float64, tags map[string]int) {
	scores, tags = map[string]float64{}, map[string]int{}
	var clauses []twinClause
	present, matching := q.present(docs), map[string]int{}
	for _, w := range q.words {
		clauses = append(clauses, twinClause{shares: q.shares(present, w)})
	}
	for _, w := range q.phrase {
		clauses = append(clauses, twinClause{shares: map[string]float64{w: 1}})
	}
	for i := range clauses {
		var own map[string]float64
		own, clauses[i].idf = q.bm25(docs, clauses[i].shares)
		for id, score := range own {
			scores[id] += score
			matching[id]++
		}
	}
	for _, w := range q.excluded {
		excluded, _ := q.bm25(docs, q.shares(present, w))
		for id := range excluded {
			delete(scores, id)
		}
	}
	for _, d := range docs {
		if q.all && matching[d.id] < len(clauses) {
			delete(scores, d.id)
		}
		hasPhrase := func(field string) bool {
			return (q.weights == nil || q.weights[field] > 0) &&
				strings.Contains(" "+strings.Join(d.fields[field], " ")+" ", " "+strings.Join(q.phrase, " ")+" ")
		}
		if q.tag >= 0 && !slices.Contains(d.tags, q.tag) || q.phrase != nil && !hasPhrase("title") && !hasPhrase("body") {
			delete(scores, d.id)
		}
		if _, matches := scores[d.id]; matches {
			scores[d.id] += q.bonus(&d, clauses)
			for _, tag := range slices.Compact(slices.Clone(d.tags)) {
				tags[fmt.Sprint(tag)]++
			}
		}
	}
	return scores, tags
}

// TestTwin compares searches with the reference implementation while rows are added and deleted. Nodes that
// store the same documents in different rows, or have too little memory, must give identical answers.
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
			scores, tags := q.run(docs)
			parsed.maxRead = len(grown.rows)
			checkHits(t, &q, grown.search(t, parsed, f, k), scores, k)
			parsed.maxRead = 1 + rng.IntN(50)
			got := grown.search(t, parsed, f, k)
			checkPrefix(t, &q, got, grown.search(t, parsed, f, 3*k))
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

// checkPrefix compares two answers to the same query with different limits. The hits of the shorter answer
// must be the first hits of the longer answer, and their scores must agree with Search.Scores.
func checkPrefix(t *testing.T, q *twinQuery, short, long answer) {
	t.Helper()
	if n := len(short.ids); !slices.Equal(short.ids, long.ids[:n]) || !slices.Equal(short.scores, long.scores[:n]) {
		t.Fatalf("%+v has %+v, and with a higher limit %+v", q, short, long)
	}
	scores, err := short.search.Scores(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, h := range long.hits {
		if bound, _ := scores.Bound(h.Segment, h.Row); bound < h.Score || scores.Of(h.Segment, h.Row) != h.Score {
			t.Fatalf("%+v has the hit %+v, but Scores differs", q, h)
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

// TestVocabularyForgets checks that the vocabulary does not keep growing when all documents are repeatedly
// replaced with new words.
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
