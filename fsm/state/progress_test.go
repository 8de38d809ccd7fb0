package state

import "testing"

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
			after, kept, since := p.advance(size, interval)
			if kept > 0 && kept < len(p.runs) && since != p.runs[kept].since || kept == len(p.runs) && since != p.next {
				t.Fatalf("a run of the intervals from %d on replaces all but %d of %+v", since, kept, p)
			}
			total += after.runs[kept].bytes
			if p = after; len(p.runs) > maxRuns {
				t.Fatalf("%d runs", len(p.runs))
			}
		}
		if total > 3*size.Written {
			t.Errorf("%d snapshots wrote %d bytes for %d", 8*snapshots, total, size.Written)
		}
	}
}
