package search

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/kissvdb/kissvdb/fsm/cache"
	"github.com/kissvdb/kissvdb/fsm/text"
)

// Vocabulary finds the variants of a word without reading the terms of every block. It caches a lexicon for
// each searched field of a collection. A lexicon may contain terms that no longer occur, but they do not
// affect results. The zero value is empty.
type Vocabulary struct {
	lexicons cache.Map[lexicon] // one lexicon per field path
}

// Bytes returns about how much memory the vocabulary takes.
func (v *Vocabulary) Bytes() int64 { return v.lexicons.Bytes() }

// lexicon holds the distinct terms in the index blocks of one field, omitting terms for which hasVariants
// is false.
type lexicon struct {
	mu sync.RWMutex
	contents
}

type contents struct {
	// tag is a unique pointer that is stored in text.Block.Tag to mark the blocks whose terms have been
	// added.
	tag     *byte
	known   map[string]struct{}
	terms   []string
	letters []letters // letters[i] summarizes terms[i]
	typos   typoIndex
	stemmed map[*language]stemIndex
	bytes   int64
}

// stemIndex maps stems to the terms of a lexicon. It is built incrementally, and stemIndex.terms is the
// number of terms that have been stemmed so far.
type stemIndex struct {
	terms  int
	byStem map[string][]string
}

// termBytes and stemBytes are the approximate memory overhead per term in a lexicon and in a stemIndex,
// respectively.
const (
	termBytes = 152
	stemBytes = 96
)

// stemsPerStep is the number of terms that one call of lexicon.grow stems.
const stemsPerStep = 4096

// expand searches the given field for variants of each of the clauses, and adds them to the clause. The
// last argument selects the kind of variant: byStem or byTypo.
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

// expansion is a search for one kind of variant of a list of clauses.
type expansion struct {
	clauses  []*clause
	by       relation
	language *language // the language for stemming; nil when searching for typos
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

// search adds the variants found in l to the clauses. It returns the blocks that l does not include, which
// the caller must scan.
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

// complete adds to c's variants the terms that have a prefix within one typo of c's word.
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

// covers reports whether the lexicon includes the terms of all the given blocks, ignoring blocks that are
// marked Partial. If a language is given, all terms must also have been stemmed for that language.
func (x *contents) covers(blocks []*text.Block, l *language) bool {
	return x.missing(blocks) == nil && (l == nil || x.stemmed[l].terms == len(x.terms))
}

func (x *lexicon) isComplete(blocks []*text.Block, l *language) bool {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.covers(blocks, l)
}

// grow adds one block to the lexicon, or stems a batch of terms. It starts over if most of the lexicon's
// terms no longer occur. It is a step function for cache.Entry.Build.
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
