package filter

import "slices"

// maxScannedRows is the number of rows up to which CountValues reads their documents, rather than
// all values of a column.
const maxScannedRows = 64

// CountValues adds, to the count of each canonical value, how many of some rows below n have it
// at a path, or in the array at that path.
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

// countValue adds n to the count of a canonical value, or of each distinct element of it.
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
