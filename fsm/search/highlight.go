package search

import (
	"cmp"
	"slices"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/text"
)

// Range is a half-open range [start, end) of code points in a string.
type Range [2]int

// Highlights returns where the words and phrases of the query occur in a document. The result maps the path
// of each matching string to sorted, non-overlapping ranges. See filter.NamedTexts for the form of the
// paths.
func (s *Search) Highlights(id, doc string) map[string][]Range {
	var (
		all      = map[string][]Range{}
		splitter = text.Splitter{Offsets: true, Joins: true}
		matchers []phraseMatcher
		ranges   []Range // byte ranges in the current string
	)
	for _, p := range s.query.phrases {
		if !p.excluded {
			matchers = append(matchers, phraseMatcher{sequence: p.sequence})
		}
	}
	visit := func(t *text.Token) {
		for i := range s.clauses {
			if c := &s.clauses[i]; c.loose && c.tokenShare(t) > 0 {
				ranges = append(ranges, Range{t.From, t.To})
				break
			}
		}
		for i := range matchers {
			if from, found := matchers[i].step(t); found {
				ranges = append(ranges, Range{from, t.To})
			}
		}
	}
	for _, f := range s.query.fields {
		filter.NamedTexts(id, doc, f.path, func(path []byte, value string) {
			for i := range matchers {
				matchers[i].reset()
			}
			ranges = nil
			if splitter.Split(value, visit); ranges != nil {
				all[string(path)] = inCodePoints(merged(ranges), value)
			}
		})
	}
	return all
}

// merged sorts ranges, and joins those that overlap or touch.
func merged(ranges []Range) []Range {
	slices.SortFunc(ranges, func(x, y Range) int { return cmp.Compare(x[0], y[0]) })
	joined := ranges[:1]
	for _, r := range ranges[1:] {
		if last := &joined[len(joined)-1]; r[0] <= last[1] {
			last[1] = max(last[1], r[1])
		} else {
			joined = append(joined, r)
		}
	}
	return joined
}

// inCodePoints converts sorted ranges in value from byte offsets to code point offsets, in place.
func inCodePoints(ranges []Range, value string) []Range {
	at, count := 0, 0
	for i := range ranges {
		for j, offset := range ranges[i] {
			at, count = offset, count+utf8.RuneCountInString(value[at:offset])
			ranges[i][j] = count
		}
	}
	return ranges
}
