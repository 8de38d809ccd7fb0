package state

import (
	"slices"
	"testing"
)

// TestRunsAreMerged takes incremental snapshots at various frequencies while the whole state is overwritten
// repeatedly. The number and the total size of the runs must stay bounded, and the write amplification must
// be at most three.
func TestRunsAreMerged(t *testing.T) {
	t.Parallel()
	const items = 1 << 30
	for _, snapshots := range []int64{4, 50, 300, 3000} { // the number of snapshots per full overwrite of the state
		p, size, total := Progress{}, Size{Items: items}, int64(0)
		for interval := range uint32(8 * snapshots) {
			size.Written += items / snapshots
			kept, bytes := p.Plan(size)
			after, run := (&Frozen{size: size, interval: interval}).Advance(p, kept)
			if kept > 0 && run.since != p.Runs[kept-1].until {
				t.Fatalf("a run of the intervals from %d on replaces all but %d of %+v", run.since, kept, p)
			}
			run.Bytes = bytes
			after.Runs = slices.Concat(p.Runs[:kept], []Run{run})
			total += bytes
			if p = after; len(p.Runs) > maxGenerations {
				t.Fatalf("%d runs", len(p.Runs))
			}
		}
		if total > 3*size.Written {
			t.Errorf("%d snapshots wrote %d bytes for %d", 8*snapshots, total, size.Written)
		}
	}
}
