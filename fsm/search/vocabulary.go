package search

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/kissvdb/kissvdb/fsm/cache"
	"github.com/kissvdb/kissvdb/fsm/text"
)

// Vocabulary finds the variants of a word without reading the terms of every block. It has a
// lexicon for each field of a collection, in the cache. A lexicon may have terms that no longer
// occur, which changes no result. The zero value is empty.
type Vocabulary struct {
	lexicons cache.Map[lexicon] // by path
}

// Bytes returns about how much memory the vocabulary takes.
func (v *Vocabulary) Bytes() int64 { return v.lexicons.Bytes() }

// lexicon is the distinct terms of some blocks, as far as they can be variants.
type lexicon struct {
	mu sync.RWMutex
	contents
}

type contents struct {
	tag     *byte // text.Block.Tag of the blocks that it includes
	known   map[string]struct{}
	terms   []string
	letters []letters // of each term
	typos   typoIndex
	stemmed map[*language]stemIndex
	bytes   int64
}

// stemIndex has the first terms of a lexicon by their stems.
type stemIndex struct {
	terms  int
	byStem map[string][]string
}

// The approximate memory for a term besides its text, in a lexicon and in a stemIndex.
const (
	termBytes = 152
	stemBytes = 96
)

// stemsPerStep is how many terms a step of a build stems.
const stemsPerStep = 4096

// expand adds the variants that occur in a field to some clauses.
func (s *Search) expand(ctx context.Context, clauses []*clause, field int, by relation) error {
	x := expansion{clauses: clauses, by: by}
	if by == byStem {
		x.language = s.query.language
	}
	var blocks []*text.Block
	for i := range s.windows {
		blocks = append(blocks, s.windows[i].blocks[field]...)
	}
	if e := s.vocabulary.lexicons.Get(s.segments[0].Index.Cache, s.query.fields[field].path); e != nil {
		if !e.Value.isComplete(blocks, x.language) {
			e.Build(func() (int64, bool) { return e.Value.grow(blocks, x.language, ctx.Err() != nil) })
		}
		blocks = x.search(ctx, &e.Value, blocks)
	}
	for i := 0; i < len(blocks) && ctx.Err() == nil; i++ {
		for term := range blocks[i].Terms() {
			x.consider(blocks[i].Term(term))
		}
	}
	return ctx.Err()
}

// expansion looks for the variants of some clauses.
type expansion struct {
	clauses  []*clause
	by       relation
	language *language // nil unless it is by stem
}

// consider compares a term with all clauses.
func (x *expansion) consider(term string) {
	if hasVariants(term) {
		v := candidate{term, x.language.stems(term), lettersOf(term)}
		for _, c := range x.clauses {
			c.consider(&v, x.by)
		}
	}
}

// search finds the variants in a lexicon. It returns those of some blocks that it does not include.
func (x *expansion) search(ctx context.Context, l *lexicon, blocks []*text.Block) []*text.Block {
	l.mu.RLock()
	defer l.mu.RUnlock()
	index := l.stemmed[x.language]
	for i := 0; i < len(x.clauses) && ctx.Err() == nil; i++ {
		c := x.clauses[i]
		for _, stem := range c.stems {
			for _, term := range index.byStem[stem] {
				c.consider(&candidate{term: term, stems: stems{stem, stem}}, x.by)
			}
		}
		if x.by == byTypo {
			l.typos.near(c.folded, func(j int, of letters) {
				c.consider(&candidate{term: l.terms[j], letters: of}, x.by)
			})
		}
		if x.by == byTypo && c.completesTypo {
			l.complete(c)
		}
	}
	for j := index.terms; x.by == byStem && j < len(l.terms) && ctx.Err() == nil; j++ {
		x.consider(l.terms[j])
	}
	return slices.DeleteFunc(blocks, l.includes)
}

// complete adds the terms whose beginning is one typo away from a clause to its variants.
func (x *contents) complete(c *clause) {
	for i, of := range x.letters {
		if c.letters.mayBegin(of) {
			c.consider(&candidate{term: x.terms[i], letters: of}, byTypo)
		}
	}
}

func (x *contents) includes(b *text.Block) bool { return b.Tag.Load() == x.tag }

// missing returns the first block that the lexicon should include and does not, or nil.
func (x *contents) missing(blocks []*text.Block) *text.Block {
	if i := slices.IndexFunc(blocks, func(b *text.Block) bool { return !b.Partial && !x.includes(b) }); i >= 0 {
		return blocks[i]
	}
	return nil
}

// covers reports whether the lexicon includes some blocks, with their stems unless l is nil.
func (x *contents) covers(blocks []*text.Block, l *language) bool {
	return x.missing(blocks) == nil && (l == nil || x.stemmed[l].terms == len(x.terms))
}

func (x *lexicon) isComplete(blocks []*text.Block, l *language) bool {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.covers(blocks, l)
}

// grow is a step of cache.Entry.Build. It starts anew if most terms are outdated.
func (x *lexicon) grow(blocks []*text.Block, l *language, canceled bool) (bytes int64, done bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	before, current := x.bytes, 0
	for _, b := range blocks {
		current += b.Terms()
	}
	if x.tag == nil || len(x.terms) > 2*current+stemsPerStep {
		x.contents = contents{
			tag:     new(byte),
			known:   map[string]struct{}{},
			typos:   typoIndex{},
			stemmed: map[*language]stemIndex{},
		}
	}
	if b := x.missing(blocks); b != nil {
		x.add(b)
	} else if l != nil {
		x.stem(l)
	}
	return x.bytes - before, canceled || x.covers(blocks, l)
}

func (x *contents) add(b *text.Block) {
	for i := range b.Terms() {
		if _, known := x.known[b.Term(i)]; known || !hasVariants(b.Term(i)) {
			continue
		}
		term := strings.Clone(b.Term(i))
		x.typos.add(len(x.terms), term)
		x.known[term], x.terms = struct{}{}, append(x.terms, term)
		x.letters = append(x.letters, lettersOf(term))
		x.bytes += termBytes + int64(len(term))
	}
	b.Tag.Store(x.tag)
}

func (x *contents) stem(l *language) {
	index := x.stemmed[l]
	if index.byStem == nil {
		index.byStem = map[string][]string{}
	}
	for end := min(len(x.terms), index.terms+stemsPerStep); index.terms < end; index.terms++ {
		term := x.terms[index.terms]
		stems := l.stems(term)
		for _, stem := range slices.Compact(stems[:]) {
			index.byStem[stem] = append(index.byStem[stem], term)
			x.bytes += stemBytes
		}
	}
	x.stemmed[l] = index
}
