package alloc

import (
	"slices"
	"testing"
)

// TestSizeFollowsTheRuntime compares Size with the capacity that the runtime gives to a growing slice.
func TestSizeFollowsTheRuntime(t *testing.T) {
	for n := 33; n < 100_000; n += 1 + n/200 {
		if got, want := Size(n), int64(cap(slices.Grow([]byte(nil), n))); got != want {
			t.Fatalf("an object of %d bytes is counted as %d bytes, but takes %d", n, got, want)
		}
	}
}
