package machine

import (
	"testing"
	"time"
)

func TestReplayCosts(t *testing.T) {
	var c ReplayCosts
	for index := uint64(1); index <= 1000; index++ {
		took := 10 * time.Millisecond
		if index == 450 {
			took = time.Minute
		}
		c.add(index, took)
	}
	for _, tc := range []struct {
		limit       time.Duration
		last, first uint64
	}{
		{10 * time.Second, 1000, 450},
		{10 * time.Second, 449, 0}, // A snapshot from before the long entry does not save its replay.
		{2 * time.Second, 1000, 651},
		{time.Hour, 1000, 0},
	} {
		if got := c.Exceeding(tc.limit, tc.last); got != tc.first {
			t.Errorf("a replay up to %d exceeds %v from entry %d, want %d", tc.last, tc.limit, got, tc.first)
		}
	}
}
