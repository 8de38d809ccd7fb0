package archive

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"
)

// A Gap is a part of a cluster's log that is missing between two backups. The moments within it cannot be restored.
type Gap struct {
	Cluster string
	Index   uint64    // the index of the first missing entry
	Closed  time.Time // when the backup after the gap was taken

	// The gap lies between these two offsets, both of which can be restored.
	After, Before     uint64
	afterMS, beforeMS int64 // the store's times at these offsets
}

// String describes the gap for an operator.
func (g Gap) String() string {
	return fmt.Sprintf("the log of cluster %.8s has a gap: "+
		"moments between offset %d (%s) and offset %d (%s) cannot be restored",
		g.Cluster, g.After, formatMillis(g.afterMS), g.Before, formatMillis(g.beforeMS))
}

// Gaps returns the gaps between the newest backups, of which it reads at most limit. The gaps of each cluster are in
// the order of their offsets.
func (r *Repository) Gaps(ctx context.Context, limit int) ([]Gap, error) {
	return relisting(func() ([]Gap, error) {
		list, err := r.newestEntries(ctx, limit)
		if err != nil {
			return nil, err
		}
		slices.SortFunc(list, func(a, b Entry) int {
			return cmp.Or(cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(a.Offset, b.Offset))
		})
		ends, err := r.logEnds(ctx, list)
		if err != nil {
			return nil, err
		}
		var gaps []Gap
		for i := 1; i < len(list); i++ {
			if gap, found := gapBetween(&list[i-1], ends[i-1], &list[i]); found {
				gaps = append(gaps, gap)
			}
		}
		return gaps, nil
	})
}

// gapBetween reports whether changes are missing between the backups e and next. end is the last Run that follows e
// without a gap, or nil. Backups that were never meant to have a log between them have no gap.
func gapBetween(e *Entry, end *Run, next *Entry) (gap Gap, found bool) {
	if e.Cluster != next.Cluster || !e.Continuous && end == nil {
		return Gap{}, false
	}
	gap = Gap{
		Cluster: e.Cluster, Index: e.Index + 1, Closed: next.Created,
		After: e.Offset, afterMS: e.TimeMS, Before: next.Offset, beforeMS: next.TimeMS,
	}
	if end != nil {
		gap.Index = end.Last + 1
		gap.After = max(gap.After, end.Offset)
		gap.afterMS = max(gap.afterMS, end.TimeMS)
	}
	return gap, gap.Index <= next.Index && gap.After < gap.Before
}
