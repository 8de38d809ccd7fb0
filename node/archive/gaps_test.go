package archive

import "testing"

func TestGapBetween(t *testing.T) {
	at := func(index, offset uint64, continuous bool) *Entry {
		return &Entry{Info: Info{Cluster: testCluster, Index: index, Offset: offset, Continuous: continuous}}
	}
	for name, c := range map[string]struct {
		first, next *Entry
		end         *Run
		after       uint64 // zero if there is no gap
	}{
		"complete log":      {at(4, 40, true), at(9, 90, true), indexRun(5, 9), 0},
		"one entry missing": {at(4, 40, true), at(9, 90, true), indexRun(5, 8), 80},
		"no log":            {at(4, 40, true), at(9, 90, true), nil, 40},
		"no change missing": {at(4, 40, true), at(9, 80, true), indexRun(5, 8), 0},
		"plain backups":     {at(4, 40, false), at(9, 90, true), nil, 0},
		"plain within log":  {at(4, 40, false), at(9, 90, true), indexRun(3, 6), 60},
		"other cluster":     {at(4, 40, true), &Entry{Info: Info{Index: 9, Offset: 90}}, nil, 0},
	} {
		if gap, found := gapBetween(c.first, c.end, c.next); found != (c.after > 0) || found && gap.After != c.after {
			t.Errorf("%s: found is %v for: %s", name, found, gap)
		}
	}
}
