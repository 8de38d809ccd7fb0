package search

import (
	"cmp"
	"context"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/filter"
)

// maxFacetValues is how many values a facet has at most.
const maxFacetValues = 100

// FacetValue is a value of a field, and the number of matches that have it.
type FacetValue struct {
	Value string // canonical JSON
	Count int
}

// CheckFacets returns an error unless Facet can count these paths.
func CheckFacets(paths []string) error {
	if len(paths) > maxFields {
		return invalid("facets may name %d fields, not %d", maxFields, len(paths))
	}
	for _, path := range paths {
		if err := filter.CheckPath("facets", path); err != nil {
			return err
		}
	}
	return nil
}

// Facet returns the most frequent values at a path among the matches, and by their JSON text for
// equal counts. The elements of an array count instead of the array. The error is that of ctx.
func (s *Search) Facet(ctx context.Context, path string) ([]FacetValue, error) {
	counts := map[string]int{}
	for _, segment := range s.segments {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		segment.Index.CountValues(counts, filter.Spread(path), segment.Matches, segment.Rows, segment.Source)
	}
	var values []FacetValue
	trim := func() {
		slices.SortFunc(values, func(x, y FacetValue) int {
			return cmp.Or(cmp.Compare(y.Count, x.Count), cmp.Compare(x.Value, y.Value))
		})
		values = values[:min(len(values), maxFacetValues)]
	}
	for value, count := range counts {
		if values = append(values, FacetValue{value, count}); len(values) == 4*maxFacetValues {
			trim()
		}
	}
	trim()
	return values, nil
}
