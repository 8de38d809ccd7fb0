package tuning

import "testing"

func TestGCPercent(t *testing.T) {
	for _, c := range []struct {
		live, scanned uint64
		want          int
	}{
		{0, 0, maxPercent},
		{1 << 20, 1 << 20, maxPercent},
		{16 << 20, 2 << 20, 400},
		{64 << 20, 8 << 20, 175},
		{64 << 20, 2 << 20, 100},
		{128 << 20, 16 << 20, 100},
		{200 << 20, 20 << 20, largeHeapPercent},
		{400 << 20, 40 << 20, largeHeapPercent},
		{400 << 20, 4 << 20, 20},
		{100 << 30, 0, 1},
		{1 << 30, 600 << 20, largeHeapPercent},
		{1 << 30, 100 << 20, 25},
		{10 << 30, 1 << 30, 10},
	} {
		if got := gcPercent(c.live, c.scanned); got != c.want {
			t.Errorf("%d MiB live: GOGC %d, want %d", c.live>>20, got, c.want)
		}
	}
}

// TestActivity checks when the process counts as busy and when it releases memory. Each scenario is a string
// with one character for each call of activity.observe:
//
//	b  many allocations
//	B  many allocations, after which the process must become busy
//	.  an idle period
//	T  an idle period, after which memory must be released
//	+  an idle period, after which connections open
//	-  an idle period, after which connections close
func TestActivity(t *testing.T) {
	for _, periods := range []string{"............", "b...T........", "b...b..Bb..............T....", "b...T..b...T....", "+b...T......-T....", "+.-T...."} {
		var process activity
		var allocated uint64
		var goroutines, next int
		for i, period := range periods {
			if period == 'b' || period == 'B' {
				allocated += busyGarbage / 3
			}
			goroutines = next
			if period == '+' {
				next += minEnded
			} else if period == '-' {
				next -= minEnded
			}
			if busy, release := process.observe(1<<20, allocated, goroutines); busy != (period == 'B') || release != (period == 'T') {
				t.Errorf("after %s: busy %v, tidy %v", periods[:i+1], busy, release)
			}
		}
	}
}
