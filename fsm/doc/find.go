package doc

import (
	"cmp"
	"context"
	"math/bits"
	"slices"
	"sort"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/search"
	"github.com/kissvdb/kissvdb/fsm/state"
)

// Reader is the documents of a collection at one offset.
type Reader struct {
	name     string     // with a colon
	segments []*segment // of the last one, only the rows in last are visible
	last     []row
	live     int // the number of documents; -1 = they must be counted
	offset   uint64
	now      int64
	where    *filter.Filter // of the documents that exist for the reader

	vocabulary *search.Vocabulary
}

// Name returns the name of the collection.
func (r *Reader) Name() string { return r.name[:len(r.name)-1] }

// Readers returns a Reader for each collection, in byte order of their names.
func (x *Index) Readers(offset uint64, now int64) []*Reader {
	readers := make([]*Reader, 0, x.collections.Len())
	x.collections.Scan(func(name string, c *collection) bool {
		readers = append(readers, c.reader(name, offset, now))
		return true
	})
	slices.SortFunc(readers, func(a, b *Reader) int { return cmp.Compare(a.Name(), b.Name()) })
	return readers
}

// Reader returns the documents of a collection. offset and now are the current offset
// and time of the store.
func (x *Index) Reader(collection string, offset uint64, now int64) *Reader {
	name := collection + ":"
	c, ok := x.collections.Get(name)
	if !ok {
		return &Reader{name: name, offset: offset, now: now}
	}
	return c.reader(name, offset, now)
}

func (c *collection) reader(name string, offset uint64, now int64) *Reader {
	live := c.live
	if c.expiring > 0 {
		live = -1
	}
	return &Reader{name: name, segments: c.segments, last: c.segments[len(c.segments)-1].rows, live: live,
		offset: offset, now: now, vocabulary: &c.vocabulary}
}

// Within limits r to the documents in a scope, and returns it.
func (r *Reader) Within(scope *filter.Scope) *Reader {
	if r.where = scope.Of(record.Documents, r.Name()); r.where != nil {
		r.live = -1
	}
	return r
}

// rows returns the visible rows of a segment.
func (r *Reader) rows(i int) []row {
	if i == len(r.segments)-1 {
		return r.last
	}
	return r.segments[i].rows
}

// source returns the documents of a segment.
func (r *Reader) source(i int) filter.Source {
	rows, idStart := r.rows(i), len(record.DocumentPrefix)+len(r.name)
	return func(row uint32) (id, doc string) { return rows[row].item.Key()[idStart:], rows[row].item.Value() }
}

// liveRows returns the rows of a segment that exist for the reader, in the memory of dst.
func (r *Reader) liveRows(dst filter.Bitmap, i int) filter.Bitmap {
	rows := r.rows(i)
	live := r.segments[i].index.Rows(dst, r.where, uint32(len(rows)), r.source(i))
	for w := range live {
		for mortal := live[w] & r.segments[i].mortal[w].Load(); mortal != 0; mortal &= mortal - 1 {
			if row := w*64 + bits.TrailingZeros64(mortal); !rows[row].alive(r.offset, r.now) {
				live.Unset(uint32(row))
			}
		}
	}
	return live
}

// Query selects documents.
type Query struct {
	Filter *filter.Filter // nil = all
	Sort   *filter.Sort   // nil = by id; documents with equal fields are by id, too
	After  string         // begin after this position, which Next returns; without a Sort it is an id
	Limit  int            // at least 1
}

// Find returns the first documents that match, in the order of the query, and whether
// there are more. The error is that of ctx, or fault.InvalidArgument for After or the filter.
func (r *Reader) Find(ctx context.Context, q *Query) (found []*state.Item, more bool, err error) {
	p := page{by: q.Sort, limit: q.Limit + 1}
	if p.after, err = q.after(record.DocumentPrefix + r.name); err != nil {
		return nil, false, err
	}
	collect := func(s *segment, rows []row, matches filter.Bitmap) { r.collect(&p, s, rows, matches) }
	if err := r.each(ctx, q.Filter, collect); err != nil {
		return nil, false, err
	}
	p.trim()
	for _, entry := range p.entries[:min(len(p.entries), q.Limit)] {
		found = append(found, entry.item)
	}
	return found, len(p.entries) > q.Limit, nil
}

// Count returns the number of documents that match. The errors are those of Find.
func (r *Reader) Count(ctx context.Context, f *filter.Filter) (n int, err error) {
	if f == nil && r.live >= 0 {
		return r.live, ctx.Err()
	}
	err = r.each(ctx, f, func(_ *segment, rows []row, matches filter.Bitmap) {
		for i := range matches.All {
			if rows[i].alive(r.offset, r.now) {
				n++
			}
		}
	})
	return n, err
}

// each calls do for each segment with its visible rows and those that match, dead ones
// included. The error is that of check.
func (r *Reader) each(
	ctx context.Context, f *filter.Filter, do func(s *segment, rows []row, matches filter.Bitmap),
) error {
	var matches filter.Bitmap
	for i, s := range r.segments {
		if err := r.check(ctx, f, i); err != nil {
			return err
		}
		rows := r.rows(i)
		n, source := uint32(len(rows)), r.source(i)
		matches = s.index.Rows(matches, cmp.Or(f, r.where), n, source)
		if f != nil {
			s.index.Restrict(matches, r.where, n, source)
		}
		do(s, rows, matches)
	}
	return nil
}

// CheckWork returns the error with which Find would refuse a filter for its work, or that of ctx.
func (r *Reader) CheckWork(ctx context.Context, f *filter.Filter) error {
	for i := range r.segments {
		if err := r.check(ctx, f, i); err != nil {
			return err
		}
	}
	return nil
}

// check returns the error of ctx, or that of a filter which takes too much work on a document of a
// segment.
func (r *Reader) check(ctx context.Context, f *filter.Filter, i int) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	rows, source := r.rows(i), r.source(i)
	sees := func(row uint32) bool { return rows[row].alive(r.offset, r.now) && r.where.Match(source(row)) }
	return r.segments[i].index.CheckWork(f, uint32(len(rows)), source, sees)
}

// maxSortedMatches is the number of matches in a segment up to which they are sorted.
// With more, all rows are scanned in the segment's cached order. An order by score is not
// cached.
const maxSortedMatches = 64

// collect adds the matching rows of a segment to a page.
func (r *Reader) collect(p *page, s *segment, rows []row, matches filter.Bitmap) {
	var order []uint16
	if len(rows) == segmentRows && !p.by.IsByScore() && matches.Count() > maxSortedMatches {
		order = s.sorted(p.by)
	}
	if order == nil {
		for i := range matches.All {
			if row := &rows[i]; row.alive(r.offset, r.now) {
				p.add(row.item)
			}
		}
		return
	}
	from := sort.Search(len(order), func(i int) bool { return p.isAfter(p.position(rows[order[i]].item)) })
	for _, i := range order[from:] {
		if !matches.Contains(uint32(i)) {
			continue
		}
		if row := &rows[i]; row.alive(r.offset, r.now) && !p.add(row.item) {
			return
		}
	}
}

// page collects the first documents of an order.
type page struct {
	by      *filter.Sort
	after   *position // only documents after it are added; nil = all
	limit   int
	entries []entry
	cutoff  *position // documents from here on cannot be on the page; nil = none

	values filter.Place // buffer of position
}

type entry struct {
	item *state.Item
	position
}

// position returns the position of an item. It is valid until the next call.
func (p *page) position(item *state.Item) position {
	p.values = p.by.AppendPlace(p.values[:0], idOf(item), item.Value())
	return position{values: p.values, key: item.Key()}
}

func (p *page) isAfter(at position) bool { return p.after == nil || p.after.less(p.by, &at) }

// add adds an item, if it is after the start of the page. It returns false if this
// document and all after it are beyond the page.
func (p *page) add(item *state.Item) bool {
	at := p.position(item)
	switch {
	case !p.isAfter(at):
		return true
	case p.cutoff != nil && !at.less(p.by, p.cutoff):
		return false
	}
	at.values = slices.Clone(at.values)
	p.entries = append(p.entries, entry{item, at})
	if len(p.entries) >= 2*p.limit {
		p.trim()
	}
	return true
}

// trim sorts the entries and keeps those that fit on the page.
func (p *page) trim() {
	slices.SortFunc(p.entries, func(a, b entry) int {
		if a.less(p.by, &b.position) {
			return -1
		}
		return 1
	})
	if len(p.entries) >= p.limit {
		p.entries = p.entries[:p.limit]
		cutoff := p.entries[p.limit-1].position
		p.cutoff = &cutoff
	}
}
