//go:build (amd64 || arm64) && !purego

package kernel

import (
	"math"
	"testing"
)

// TestRowOutOfRange checks that the assembly detects an invalid row at any position, and
// accepts valid ones.
func TestRowOutOfRange(t *testing.T) {
	if active < levelSIMD {
		t.Skip("this machine has no SIMD instructions")
	}
	const stride, rows = 64, 5
	query, codes := make([]int8, stride), make([]byte, rows*stride)
	last := len(codes) - stride
	for n := range 12 {
		ids, out := make([]uint32, n), make([]int32, n)
		for i := range ids {
			ids[i] = uint32(i) % rows
		}
		if !dotCodesSIMD(query, codes, last, ids, out) {
			t.Errorf("%d rows: one is outside, want none", n)
		}
		for i := range ids {
			good := ids[i]
			for _, bad := range []uint32{rows, rows + 1, math.MaxUint32} {
				ids[i] = bad
				if dotCodesSIMD(query, codes, last, ids, out) {
					t.Errorf("%d rows: row %d is not found to be outside", n, bad)
				}
			}
			ids[i] = good
		}
	}
}

// TestNoRows checks that the assembly functions do not crash on empty batches, although their callers never
// pass one.
func TestNoRows(t *testing.T) {
	if active < levelSIMD {
		t.Skip("this machine has no SIMD instructions")
	}
	dotCodesSIMD(make([]int8, 64), nil, -64, nil, nil)
	dotCodeRowsSIMD(make([]int8, 64), nil, nil)
	dotFloatsSIMD(make([]float32, 16), nil, nil)
	dotFloatRowsSIMD(make([]float32, 16), nil, nil)
	dotExactSIMD(make([]float32, 16), nil, nil)
}
