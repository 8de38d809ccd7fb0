package doc

import (
	"context"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/state"
)

const (
	// The size from which a collection gets an ordered index for a sort, and for equalities alone. The
	// indexes of fields serve the latter well, and cost writes nothing.
	minSortedDocuments   = 1024
	minFilteredDocuments = 64 * segmentRows

	// A find first reads probeFactor times its limit and probeSlack more documents of an ordered index.
	probeFactor = 4
	probeSlack  = 64
)

// Query selects documents.
type Query struct {
	Filter *filter.Filter // nil = all
	Sort   *filter.Sort   // nil = by id; documents with equal fields are by id, too
	After  string         // begin after this position, which Next returns; without a Sort it is an id
	Limit  int            // at least 1
}

// order is an ordered index that has the results of a find.
type order struct {
	*state.Ordered
	span filter.Span // without an Order for the order of the ids
	// selective: the span ignores an equality, so it probably has few matches.
	selective bool
}

// Prepare gives r an ordered index, after which all its finds must have this filter and sort. If the
// index for a sort is being built, it returns a channel that is closed when a later Reader would get
// it. The caller excludes changes since r was made, and has called Within.
func (x *Index) Prepare(r *Reader, f *filter.Filter, by *filter.Sort) (built <-chan struct{}) {
	_, single := f.ID()
	if r.documents < x.minSorted || single || by.IsByScore() {
		return nil
	}
	span := filter.SpanOf(by, f, r.where)
	if span.Order != nil && (by != nil || r.documents >= x.minFiltered) {
		var ordered *state.Ordered
		if ordered, built = x.store.InOrder(r.Name(), span.Order, r.documents); ordered != nil {
			r.order = &order{Ordered: ordered, span: span}
			return nil
		}
	}
	if by != nil {
		return built
	}
	r.order = &order{Ordered: x.store.ByID(r.Name()), selective: span.Order != nil}
	return nil
}

// Find returns the first documents that match, in the order of the query, and whether
// there are more. The error is that of ctx, or fault.InvalidArgument for After or the filter.
func (r *Reader) Find(ctx context.Context, q *Query) (found []*state.Item, more bool, err error) {
	f := finder{Reader: r, filter: q.Filter, page: page{by: q.Sort, limit: q.Limit + 1}}
	if err := f.seek(q); err != nil {
		return nil, false, err
	}
	if err := f.run(ctx); err != nil {
		return nil, false, err
	}
	found = f.page.items()
	return found[:min(len(found), q.Limit)], len(found) > q.Limit, nil
}

// finder fills the page of a find.
type finder struct {
	*Reader
	filter *filter.Filter
	page   page

	key, id string // the ordered index was read up to here
}

// seek moves to the start of the page.
func (f *finder) seek(q *Query) error {
	fields, id, err := q.splitAfter()
	if err != nil {
		return err
	}
	if q.After != "" {
		f.page.after = &position{values: q.Sort.PlaceOf(id, fields), id: id}
	}
	if f.order == nil {
		return nil
	}
	span := &f.order.span
	if q.After != "" && span.Order != nil {
		f.key = span.KeyOf(id, fields)
	}
	if f.key < span.From {
		f.key = span.From
	} else if len(f.key) < filter.MaxOrderKey {
		f.id = id
	}
	return nil
}

// run reads the ordered index while that is cheaper than sorting all matches.
func (f *finder) run(ctx context.Context) error {
	if err := f.CheckWork(ctx, f.filter); err != nil {
		return err
	}
	if f.order != nil && !f.order.selective && f.walk(ctx, probeFactor*f.page.limit+probeSlack) {
		return ctx.Err()
	}
	buffers := takeBitmaps(len(f.segments))
	defer bitmapPool.Put(buffers)
	matches, count := make([]filter.Bitmap, len(f.segments)), 0
	for i := range matches {
		if err := ctx.Err(); err != nil {
			return err
		}
		matches[i] = f.matches((*buffers)[i][0][:], f.filter, i)
		count += matches[i].Count()
	}
	// With matches spread evenly, a walk takes limit * documents / count steps.
	if f.order != nil && count*count > f.page.limit*f.documents && f.walk(ctx, count) {
		return ctx.Err()
	}
	f.page.entries, f.page.cutoff = f.page.entries[:0], nil
	for i := 0; i < len(matches) && ctx.Err() == nil; i++ {
		f.collect(i, matches[i])
	}
	return ctx.Err()
}

// walk reads at most some more documents of the ordered index, and reports whether that has completed
// the page.
func (f *finder) walk(ctx context.Context, steps int) (complete bool) {
	for key, item := range f.order.After(f.key, f.id) {
		tied := key == f.key && len(key) >= filter.MaxOrderKey // it may belong before the last one
		if f.order.span.Beyond(key) || len(f.page.entries) >= f.page.limit && !tied {
			break
		}
		if steps--; steps < 0 || ctx.Err() != nil {
			return false
		}
		f.key, f.id = key, idOf(item)
		if !item.Expired(f.now) && f.where.Match(f.id, item.Value()) && f.filter.Match(f.id, item.Value()) {
			f.page.add(item, 0)
		}
	}
	return true
}

// collect adds some rows of a segment to the page.
func (f *finder) collect(segment int, matches filter.Bitmap) {
	rows := f.rows(segment)
	for i := range matches.All {
		if rows[i].alive(f.offset, f.now) {
			f.page.add(rows[i].item, 0)
		}
	}
}
