package filter

import (
	"slices"
	"strconv"
	"testing"
)

// TestPageReadsFewRows checks that only the first page reads the whole collection.
func TestPageReadsFewRows(t *testing.T) {
	t.Parallel()
	ids, reads := make([]string, rangeRows+5000), 0
	for i := range ids {
		ids[i] = strconv.Itoa(999_999 - i)
	}
	source := func(row uint32) (id, doc string) {
		reads++
		if row%10 == 0 {
			return ids[row], `{"a":1}`
		}
		return ids[row], "{}"
	}
	equality, err := Parse([]byte(`{"a":1}`))
	if err != nil {
		t.Fatal(err)
	}
	for f, want := range map[*Filter][]uint32{nil: {65540, 65539}, equality: {65540, 65530}} {
		var x Index
		for range 2 {
			reads = 0
			s := x.Select(uint32(len(ids)), source, func(uint32) bool { return true }, f)
			if got, err := s.Page(t.Context(), ids[65541], 2); err != nil || !slices.Equal(got, want) {
				t.Fatalf("got %v, %v, want %v", got, err, want)
			}
		}
		if reads > 30 {
			t.Errorf("the second page read %d rows", reads)
		}
	}
}
