// Package search ranks documents, and the metadata of vectors, by their relevance to a text as
// people type it. It uses the index of words that filters use.
//
// A result depends only on the rows that are live at the offset of the read: not on their order,
// on dead rows, on what is cached, or on the processor. So it is equal on all nodes.
//
//	search.go                    the steps of a search
//	query.go                     the syntax of a text
//	clause.go, phrase.go         which words and sequences of words match
//	language.go, stopwords.go    stems and stop words
//	typo.go                      edit distance
//	vocabulary.go                a cache of the words of a collection, by stem
//	window.go                    the postings of a query, and the rows that match
//	rank.go, bm25.go             the best matches, and their scores
//	highlight.go, facet.go       what is reported about matches
package search

import (
	"context"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/filter"
)

// Segment is rows of a collection at one offset.
type Segment struct {
	Index  *filter.Index
	Source filter.Source
	Rows   uint32
	// Live is the rows that exist for the reader. They alone determine scores and typos.
	Live filter.Bitmap
	// Matches is the live rows that may be hits. Run removes those that do not match.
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
	clauses    []clause // one for each word of the query
	statistics statistics
}

// Run removes the rows that do not match q from the Matches of the segments. v is the vocabulary
// of their collection. The error is that of ctx, or fault.Overloaded for lack of memory.
func Run(ctx context.Context, q *Query, segments []Segment, v *Vocabulary) (*Search, error) {
	s := &Search{query: q, vocabulary: v, segments: segments, clauses: newClauses(q)}
	if len(s.clauses) == 0 || len(segments) == 0 {
		return s, ctx.Err()
	}
	if err := s.load(ctx); err != nil {
		return nil, err
	}
	all := make([]*clause, len(s.clauses))
	for i := range all {
		all[i] = &s.clauses[i]
	}
	if err := s.resolve(ctx, all, byStem); err != nil {
		return nil, err
	}
	unknown := slices.DeleteFunc(all, func(c *clause) bool { return c.rows > 0 || c.maxTypos == 0 })
	if err := s.resolve(ctx, unknown, byTypo); err != nil {
		return nil, err
	}
	for i := range s.windows {
		if err := s.match(ctx, i); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// resolve finds the variants of some clauses, and then their postings.
func (s *Search) resolve(ctx context.Context, clauses []*clause, by relation) error {
	related := slices.DeleteFunc(slices.Clone(clauses), func(c *clause) bool { return !c.has(by) })
	for field := 0; field < len(s.query.fields) && len(related) > 0; field++ {
		if err := s.expand(ctx, related, field, by); err != nil {
			return err
		}
	}
	for _, c := range clauses {
		if err := ctx.Err(); err != nil {
			return err
		}
		s.lookUp(c)
	}
	return nil
}
