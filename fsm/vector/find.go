package vector

import (
	"context"

	"github.com/kissvdb/kissvdb/fsm/filter"
)

// FindQuery selects a page of points by their metadata.
type FindQuery struct {
	// Filter selects the points. A nil filter matches all points.
	Filter *filter.Filter
	// After is the id after which the page begins.
	After string
	// Limit is the maximum number of points in the page. It must be at least 1.
	Limit int
	// Count requests the total number of matches across all pages.
	Count       bool
	WithVectors bool
}

// Page is the result of a FindQuery.
type Page struct {
	Points []Point
	More   bool // More reports whether another page follows.
	Count  int
}

// Find returns the first points that match q, in byte order of their ids. It fails if the filter
// takes too much work, if a vector cannot be read, or if ctx ends.
func (r *Reader) Find(ctx context.Context, q *FindQuery) (*Page, error) {
	if err := r.checkWork(q.Filter); err != nil {
		return nil, err
	}
	matches := r.metadata.Select(r.rows, r.meta, r.alive, q.Filter, r.where)
	rows, err := matches.Page(ctx, q.After, q.Limit+1)
	if err != nil {
		return nil, err
	}
	page := &Page{Points: make([]Point, min(len(rows), q.Limit)), More: len(rows) > q.Limit}
	for i, row := range rows[:len(page.Points)] {
		p := r.point(row)
		page.Points[i] = Point{ID: p.id, Meta: p.meta, ExpiresAt: r.expiresAt(row)}
		if q.WithVectors {
			if page.Points[i].Vector, err = r.values(row); err != nil {
				return nil, err
			}
		}
	}
	switch {
	case !q.Count:
	case q.Filter == nil && r.where == nil && r.now == 0:
		page.Count = r.Len()
	default:
		page.Count, err = matches.Count(ctx)
	}
	return page, err
}
