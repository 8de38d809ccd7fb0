package search

import (
	"context"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/text"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// window is a range of up to text.WindowRows rows of a segment. A search processes one window at a time.
type window struct {
	segment       int
	first         uint32        // the window's first row within the segment
	blocks        []text.Blocks // the index blocks of each searched field
	live, matches filter.Bitmap // the window's parts of Segment.Live and Segment.Matches
	// complete holds the live rows that contain every query word that counts toward the score. It is nil if
	// there are no such rows.
	complete *text.Set
}

// allBlocks yields the blocks of the window, each with the index of its field.
func (w *window) allBlocks(yield func(field int, b *text.Block) bool) {
	for field, blocks := range w.blocks {
		for _, b := range blocks {
			if !yield(field, b) {
				return
			}
		}
	}
}

// maxUncachedBytes returns the memory limit for the temporary blocks that a search builds for the given
// number of uncached rows. A typical query needs about 10 bytes per row, but short prefixes such as a* can
// select most of the index.
func maxUncachedBytes(rows uint32) int64 { return 8<<20 + 64*int64(rows) }

// load divides the segments into windows of up to text.WindowRows rows, and finds or builds the word index
// of each window. Where the cache has no room, it builds a temporary index of only the terms that might
// match the query.
func (s *Search) load(ctx context.Context) error {
	s.statistics.fields = make([]fieldStatistics, len(s.query.fields))
	s.windows = make([]window, 0, len(s.segments))
	var (
		relevant      = s.relevant()
		uncachedRows  uint32
		uncachedBytes int64
	)
	for i := range s.segments {
		segment := &s.segments[i]
		windows := s.addWindows(i)
		for f, field := range s.query.fields {
			blocks := segment.Index.Words(field.path, segment.Rows, segment.Source)
			for row := uint32(0); row < segment.Rows && ctx.Err() == nil; {
				var b *text.Block
				if len(blocks) > 0 {
					b, blocks = blocks[0], blocks[1:]
				} else {
					b = text.BuildPartial(row, segment.Rows, segment.Source.Words(field.path), relevant)
					uncachedRows, uncachedBytes = uncachedRows+b.End-b.First, uncachedBytes+b.Bytes()
				}
				if uncachedBytes > maxUncachedBytes(uncachedRows) {
					return fault.New(fault.Overloaded,
						"the index of words is not in memory, and the text matches too many words to search without it")
				}
				w := &windows[row/text.WindowRows]
				w.blocks[f], row = append(w.blocks[f], b), b.End
				s.statistics.fields[f].add(b.Total(w.live))
			}
			if err := ctx.Err(); err != nil {
				return err
			}
		}
	}
	return nil
}

// addWindows adds the windows of a segment, and returns them.
func (s *Search) addWindows(i int) []window {
	segment, before := &s.segments[i], len(s.windows)
	s.statistics.rows += segment.Live.Count()
	for first := uint32(0); first < segment.Rows; first += text.WindowRows {
		w := window{segment: i, first: first, blocks: make([]text.Blocks, len(s.query.fields))}
		from, to := first/64, (min(first+text.WindowRows, segment.Rows)+63)/64
		w.live, w.matches = segment.Live[from:to], segment.Matches[from:to]
		s.windows = append(s.windows, w)
	}
	return s.windows[before:]
}

func bitmap(s *text.Set) filter.Bitmap { return s[:] }

// match removes the rows that do not match the query from the window's matches. It must be called for the
// windows in order.
func (s *Search) match(ctx context.Context, window int) error {
	w := &s.windows[window]
	some, every := s.lookUp(window)
	if every != (text.Set{}) {
		w.complete = new(every)
	}
	switch {
	case s.query.all:
		w.matches.And(every[:])
	case s.query.ranks:
		w.matches.And(some[:])
	}
	for i := range s.query.phrases {
		p := &s.query.phrases[i]
		var found text.Set
		copy(found[:], w.matches)
		for _, word := range p.words {
			var rows text.Set
			s.clauses[word].addRows(&rows, window)
			bitmap(&found).And(rows[:])
		}
		if len(p.sequence) > 1 {
			if err := s.verify(ctx, w, p, bitmap(&found)); err != nil {
				return err
			}
		}
		if p.excluded {
			w.matches.AndNot(found[:])
		} else {
			w.matches.And(found[:])
		}
	}
	return ctx.Err()
}

// verify reads the given rows of w, and removes from rows each row that does not contain the phrase p.
func (s *Search) verify(ctx context.Context, w *window, p *phrase, rows filter.Bitmap) error {
	var (
		splitter text.Splitter
		matcher  = phraseMatcher{sequence: p.sequence}
		found    bool
	)
	step := func(t *text.Token) {
		if !found {
			_, found = matcher.step(t)
		}
	}
	for row := range rows.All {
		if err := ctx.Err(); err != nil {
			return err
		}
		found = false
		for f := 0; f < len(s.query.fields) && !found; f++ {
			for value := range s.segments[w.segment].Source.Texts(w.first+row, s.query.fields[f].path) {
				matcher.reset()
				splitter.Split(value, step)
			}
		}
		if !found {
			rows.Unset(row)
		}
	}
	return nil
}
