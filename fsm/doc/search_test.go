package doc_test

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness/corpus"
	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/search"
	"github.com/kissvdb/kissvdb/fsm/state"
)

// TestSortedSearch compares the pages of a sorted search with the result of fetching all hits and then
// sorting them.
func TestSortedSearch(t *testing.T) {
	t.Parallel()
	// A search computes the score bonus for word order only for a limited number of matches. Use more
	// documents than that.
	const size = 3000
	store, change, random := state.New(), record.Change{}, rand.New(rand.NewPCG(1, 2))
	for i := range size {
		text := ""
		for range 1 + random.IntN(6) {
			text += []string{"red ", "green ", "blue ", "black "}[random.IntN(4)]
		}
		value := fmt.Appendf(nil, `{"n":%d,"text":%q}`, random.IntN(10), text)
		change.Reset(1, change.Offset)
		store.Put(&change, &record.StatePut{Key: fmt.Append(nil, "doc:c:", i), Value: value})
		store.Commit(func(_, _ *state.Item) {})
	}
	reader := doc.New(store, nil).Reader("c", change.Offset, change.Time)
	ask := func(text string, by *filter.Sort, limit int) []doc.Hit {
		q, err := search.Parse(text, search.Options{})
		if err != nil {
			t.Fatal(err)
		}
		results, err := reader.Search(t.Context(), &doc.Search{Text: q, Sort: by, Limit: limit})
		if err != nil {
			t.Fatal(err)
		}
		return results.Hits
	}
	n := func(h doc.Hit) int { return int(h.Item.Value()[len(`{"n":`)]) }
	for paths, compare := range map[string]func(a, b doc.Hit) int{
		"n":          func(a, b doc.Hit) int { return n(a) - n(b) },
		"-n -$score": func(a, b doc.Hit) int { return cmp.Or(n(b)-n(a), cmp.Compare(b.Score, a.Score)) },
		"-$score n":  func(a, b doc.Hit) int { return cmp.Or(cmp.Compare(b.Score, a.Score), n(a)-n(b)) },
	} {
		by, err := filter.ParseSearchSort(strings.Fields(paths))
		if err != nil {
			t.Fatal(err)
		}
		for _, text := range []string{"red", "red green", "green bl* red"} {
			want := ask(text, nil, size)
			slices.SortFunc(want, func(a, b doc.Hit) int {
				return cmp.Or(compare(a, b), cmp.Compare(a.Item.Key(), b.Item.Key()))
			})
			for _, limit := range []int{1, 20, 1200} {
				if !reflect.DeepEqual(ask(text, by, limit), want[:limit]) {
					t.Errorf("the first %d for %q by %s differ", limit, text, paths)
				}
			}
		}
	}
}

var texts = flag.Int("texts", 100_000, "the documents of BenchmarkSearch")

// BenchmarkSearch searches for the 10 best hits among documents of 100 words each.
func BenchmarkSearch(b *testing.B) {
	var (
		store, change = state.New(), record.Change{}
		words, bytes  = corpus.NewGenerator(), 0
	)
	for i := range *texts {
		value := fmt.Appendf(nil, `{"text":%q,"shelf":%d}`, words.Text(i), i%50)
		change.Reset(1, change.Offset)
		store.Put(&change, &record.StatePut{Key: fmt.Append(nil, "doc:texts:", i), Value: value})
		store.Commit(func(_, _ *state.Item) {})
		bytes += len(value)
	}
	var index *doc.Index
	ask := func(b *testing.B, text, language string, q doc.Search) {
		var err error
		if q.Text, err = search.Parse(text, search.Options{Language: language}); err == nil {
			q.Limit = 10
			_, err = index.Reader("texts", change.Offset, change.Time).Search(b.Context(), &q)
		}
		if err != nil {
			b.Fatal(err)
		}
	}
	b.Run("first", func(b *testing.B) {
		for b.Loop() {
			index = doc.New(store, nil)
			ask(b, "absentword", "english", doc.Search{})
		}
		b.ReportMetric(float64(index.Size()())/float64(bytes), "bytes/byte")
	})
	for _, c := range []struct {
		name, format, language string
		doc.Search
	}{
		{name: "question", format: "%s"},
		{name: "language", format: "%s", language: "english"},
		{name: "typo", format: "%sxx"},
		{name: "beginning", format: "%.30s*"},
		{name: "phrase", format: `"%.12s"`},
		{name: "facet", format: "%s", Search: doc.Search{Facets: []string{"shelf"}, Highlight: true}},
	} {
		b.Run(c.name, func(b *testing.B) {
			if index == nil {
				index = doc.New(store, nil)
			}
			ask(b, "absentword", c.language, c.Search)
			for i := 0; b.Loop(); i++ {
				ask(b, fmt.Sprintf(c.format, words.Question(i)), c.language, c.Search)
			}
		})
	}
}
