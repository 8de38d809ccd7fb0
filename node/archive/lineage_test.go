package archive

import (
	"errors"
	"testing"
	"time"
)

func TestLineage(t *testing.T) {
	t.Parallel()
	const first = "0123456789abcdef0123456789abcdef" // This cluster's log ends at offset 50.
	child := DescendantID(first, 50)
	for name, c := range map[string]struct {
		others []string // ids of further clusters, with backups at offsets 1000, 2000, ...
		prefix string
		want   int // the number of backups, or 0 if the lineage is ambiguous
	}{
		"alone":                    {nil, "", 1},
		"restored from the end":    {[]string{child}, "", 2},
		"restored from beyond it":  {[]string{DescendantID(first, 60)}, "", 2},
		"restored twice in a row":  {[]string{child, DescendantID(child, 1000)}, "", 3},
		"the parent wrote later":   {[]string{DescendantID(first, 49)}, "", 0},
		"siblings":                 {[]string{child, DescendantID(first, 50)}, "", 0},
		"unrelated":                {[]string{"ffffffffffffffffffffffffffffffff"}, "", 0},
		"unrelated, and one named": {[]string{"ffffffffffffffffffffffffffffffff"}, "01", 1},
	} {
		t.Run(name, func(t *testing.T) {
			r := create(t, Target{Name: t.TempDir()})
			putEntry(t, r, first, 2, time.Now())
			if err := r.AddRun(t.Context(), &Run{Cluster: first, First: 3, Last: 9, Offset: 50}, nil); err != nil {
				t.Fatal(err)
			}
			for i, id := range c.others {
				putEntry(t, r, id, uint64(1000*i+1000), time.Now())
			}
			list, err := r.Lineage(t.Context(), c.prefix)
			var ambiguous *AmbiguousError
			if len(list) != c.want || errors.As(err, &ambiguous) != (c.want == 0) {
				t.Fatalf("%d backups, want %d: %v", len(list), c.want, err)
			}
			if c.want == 0 && (len(ambiguous.Clusters) != 1+len(c.others) || ambiguous.Clusters[0].Offset != 50) {
				t.Errorf("%+v", ambiguous.Clusters)
			}
		})
	}
}
