package search

import (
	"cmp"
	"context"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/filter"
)

// maxFacetValues is the maximum number of values that Facet returns.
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

// Facet returns the most frequent values at path among the matches. Values with equal counts are ordered by
// their JSON text. For an array, the elements are counted instead. The only possible error is ctx.Err().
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
