// Package search ranks documents, and the metadata of vectors, by their relevance to a text as
// people type it. It uses the index of words that filters use.
//
// A result depends only on the rows that are live at the offset of the read: not on their order,
// on dead rows, on what is cached, or on the processor. It is therefore the same on all nodes.
//
//	search.go                    the steps of a search
//	query.go, parser.go          the query syntax
//	clause.go, phrase.go         which words and sequences of words match
//	language.go, stopwords.go    stems and stop words
//	typo.go, compound.go         edit distance; words that are written as one or as two
//	vocabulary.go                a cache of the words of a collection, by stem
//	window.go, postings.go       the postings of a query, and the rows that match
//	bm25.go, scorer.go           base scores, computed from the index
//	bonus.go, bound.go           the word order bonus, and its upper bound from the index
//	rank.go                      the best matches
//	highlight.go, facet.go       highlights and facet counts
package search

import (
	"context"

	"github.com/kissvdb/kissvdb/fsm/filter"
)

// Segment is a group of rows of a collection, as of the offset of the read.
type Segment struct {
	Index  *filter.Index
	Source filter.Source
	Rows   uint32
	// Live holds the rows that are visible to the reader. Only these rows affect scores and typo
	// correction.
	Live filter.Bitmap
	// Matches holds the live rows that are eligible as hits. Run removes the rows that do not match the
	// query.
	Matches filter.Bitmap
}

// Hit is a row that matches.
type Hit struct {
	Segment int
	Row     uint32
	Score   float64
}

// Search is one evaluation of a query.
type Search struct {
	query      *Query
	vocabulary *Vocabulary
	segments   []Segment
	windows    []window
	clauses    []clause // one clause for each word of the query
	statistics statistics
}

// Run evaluates q and removes the rows that do not match from each segment's Matches. v is the vocabulary
// of the collection. The error is ctx.Err(), or fault.Overloaded if there is not enough memory.
func Run(ctx context.Context, q *Query, segments []Segment, v *Vocabulary) (*Search, error) {
	s := &Search{query: q, vocabulary: v, segments: segments, clauses: newClauses(q)}
	if len(s.clauses) == 0 || len(segments) == 0 {
		return s, ctx.Err()
	}
	if err := s.load(ctx); err != nil {
		return nil, err
	}
	if err := s.findVariants(ctx); err != nil {
		return nil, err
	}
	for i := range s.clauses {
		c := &s.clauses[i]
		c.sorted = q.variantsOf(c)
		c.ranges, c.ends = make([]termRange, 0, len(s.windows)), make([]int, 0, len(s.windows))
	}
	for i := range s.windows {
		if err := s.match(ctx, i); err != nil {
			return nil, err
		}
	}
	for i := range s.clauses {
		s.clauses[i].idf = idf(s.clauses[i].rows, s.statistics.rows)
	}
	return s, nil
}

// findVariants finds the inflections, typo corrections and compounds that match each query word. Typos are
// corrected only if no form of the word occurs in the collection.
//
// If such a word is still being typed, and no word in the collection begins with it, it is also treated as a
// prefix with one typo. For example, "elepj" then matches "elephant".
func (s *Search) findVariants(ctx context.Context) error {
	for _, by := range []relation{byStem, byTypo} {
		var related []*clause
		for i := 0; i < len(s.clauses) && ctx.Err() == nil; i++ {
			if c := &s.clauses[i]; c.has(by) && (by == byStem || !s.occurs(c, false)) {
				if by == byTypo && c.completesTypo {
					c.completesTypo = !s.occurs(c, true)
				}
				related = append(related, c)
			}
		}
		for field := 0; field < len(s.query.fields) && len(related) > 0; field++ {
			if err := s.expand(ctx, related, field, by); err != nil {
				return err
			}
		}
	}
	for i := 0; i < len(s.windows) && ctx.Err() == nil; i++ {
		for _, b := range s.windows[i].allBlocks {
			s.addCompounds(b)
		}
	}
	return ctx.Err()
}
