package filter

import "slices"

// maxScannedRows is the largest number of rows for which CountValues reads the documents themselves. For
// more rows, it counts from the field's inverted index.
const maxScannedRows = 64

// CountValues counts how many of the given rows have each value at path, and adds the results to counts,
// keyed by canonical value. For an array, each distinct element is counted. n and source are as in Rows.
func (x *Index) CountValues(counts map[string]int, path string, rows Bitmap, n uint32, source Source) {
	covered := uint32(0)
	if rows.Count() > maxScannedRows {
		c := x.column(columnKey{facet: facetValue, path: path}, n, source)
		covered = c.rows.Load()
		for i := range c.postings {
			count := 0
			for row := range c.postings[i].all {
				if rows.Contains(row) {
					count++
				}
			}
			countValue(counts, c.postings[i].value, count)
		}
		c.mu.RUnlock()
	}
	for row := range rows.All {
		if row >= covered {
			id, doc := source(row)
			countValue(counts, canonical(valueAt(id, doc, path)), 1)
		}
	}
}

// countValue adds n to counts[form], where form is a JSON value in canonical form. If the value is an
// array, n is added to the count of each distinct element instead.
func countValue(counts map[string]int, form string, n int) {
	switch {
	case n == 0 || form == "":
	case kindOf(form) != kindArray:
		counts[form] += n
	default:
		for _, element := range slices.Compact(slices.Sorted(elements(form))) {
			counts[element] += n
		}
	}
}
