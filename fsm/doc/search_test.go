package doc_test

import (
	"flag"
	"fmt"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/corpus"
	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/search"
	"github.com/kissvdb/kissvdb/fsm/state"
)

var texts = flag.Int("texts", 100_000, "the documents of BenchmarkSearch")

// BenchmarkSearch asks for the best 10 of texts with 100 words.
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
