package filter

import (
	"bytes"
	"cmp"
	"strings"
	"testing"
)

// TestOrderKeyTwin checks that comparing order keys gives the same result as Sort.Compare, unless both keys
// are truncated.
func TestOrderKeyTwin(t *testing.T) {
	t.Parallel()
	g := newGenerator(34)
	long := strings.Repeat("7", 2*MaxOrderKey)
	value := func() string {
		sign := g.pick("", "-")
		return g.pick(g.value(1), g.value(1), `"a\u0000"`, `"a\u0001"`, `"a\u0000b"`, `"a"`, `"`+long+g.pick("", "1")+`"`,
			sign+g.pick("1", "1.5", "10", "0.15", "99", "1.05", long, long+"1")+
				g.pick("", "e99", "e100", "e101", "e-101", "e-102", "e99999999999999999", "e100000000000000000", "e-100000000000000000", "e"+long))
	}
	doc := func() string {
		return `{` + g.pick(`"a":`+value()+`,`, `"a":1,`, "") + g.pick(`"b":`, `"c":`) + value() + `}`
	}
	for range 50_000 {
		by, err := ParseSort(strings.Fields(g.pick("a b", "-a b", "a -b", "-a -b $id")))
		if err != nil {
			t.Fatal(err)
		}
		x, y := doc(), doc()
		keyX, keyY := by.AppendOrderKey(nil, "x", x), OrderOf(by.Fields()).AppendOrderKey(nil, "y", y)
		got, want := bytes.Compare(keyX, keyY), cmp.Compare(by.Compare(by.AppendPlace(nil, "x", x), by.AppendPlace(nil, "y", y)), 0)
		if got != want && (got != 0 || len(keyX) != MaxOrderKey) {
			t.Fatalf("by %s, the keys of %s and %s compare as %d, want %d", by, x, y, got, want)
		}
	}
}

// TestSortsHaveDistinctNames checks that different sort orders have different names, because the names are
// used as cache keys.
func TestSortsHaveDistinctNames(t *testing.T) {
	t.Parallel()
	seen := map[string][]string{}
	for _, paths := range [][]string{{"a", "b"}, {"a\x00b"}, {`a""+b`}, {"a b"}, {"-a", "b"}, {"+a", "b"}, {"--a", "b"}} {
		by, err := ParseSort(paths)
		if err != nil {
			t.Fatal(err)
		}
		if other, taken := seen[by.String()]; taken {
			t.Errorf("%q and %q share a name", paths, other)
		}
		seen[by.String()] = paths
	}
}
