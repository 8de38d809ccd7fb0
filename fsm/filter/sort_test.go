package filter

import (
	"cmp"
	"encoding/json"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// naiveSort compares two documents by fields.
func naiveSort(a, b any, fields []string) int {
	for _, field := range fields {
		path, descending := strings.CutPrefix(field, "-")
		x, hasX := naiveLookup(a, path)
		y, hasY := naiveLookup(b, path)
		if !hasX || !hasY {
			if hasX != hasY {
				return map[bool]int{true: -1, false: 1}[hasX]
			}
			continue
		}
		order := cmp.Compare(naiveClass(x), naiveClass(y))
		if order == 0 {
			order, _ = naiveOrder(x, y)
		}
		if descending {
			order = -order
		}
		if order != 0 {
			return order
		}
	}
	return 0
}

func naiveClass(value any) int {
	switch value := value.(type) {
	case nil:
		return 0
	case bool:
		return map[bool]int{false: 1, true: 2}[value]
	case json.Number:
		return 3
	case string:
		return 4
	}
	return 5
}

// TestSortTwin checks that Sort orders random documents as the naive reference implementation does, also
// after their sort keys have been encoded with AppendKey and decoded again.
func TestSortTwin(t *testing.T) {
	t.Parallel()
	m := newGenerator(12)
	for range 20_000 {
		fields := []string{m.pick("a", "-a", "a.b"), m.pick("-b", "b", "c", "-a.b.c")}[:1+m.IntN(2)]
		s, err := ParseSort(fields)
		if err != nil {
			t.Fatal(err)
		}
		x, y := m.compact(t), m.compact(t)
		want := naiveSort(decode(t, x), decode(t, y), fields)
		if got := s.Compare(s.AppendPlace(nil, "", x), s.AppendPlace(nil, "", y)); cmp.Compare(got, 0) != cmp.Compare(want, 0) {
			t.Fatalf("by %q %s stands at %d to %s, want %d", fields, x, got, y, want)
		}
		part := string(s.AppendKey(nil, "", x))
		if s.Compare(s.AppendPlace(nil, "", x), s.PlaceOf("", part)) != 0 {
			t.Fatalf("by %q %s stands elsewhere than its part %s", fields, x, part)
		}
	}
}

func TestBadSortsAndFields(t *testing.T) {
	t.Parallel()
	for _, names := range [][]string{nil, {""}, {"-"}, strings.Split("a.b.c.d.e.f.g.h.i", ".")} {
		if _, err := ParseSort(names); !fault.Is(err, fault.InvalidArgument) {
			t.Errorf("sort %q: %v", names, err)
		}
	}
	for _, n := range []int{0, maxPaths + 1} {
		if _, err := ParseFields(make([]string, n)); !fault.Is(err, fault.InvalidArgument) {
			t.Errorf("%d fields: %v", n, err)
		}
	}
}
