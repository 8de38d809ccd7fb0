package kernel

import (
	"math"
	"slices"
	"testing"
	"unsafe"
)

// canary is a slice of results between guard values that must not be overwritten.
type canary[T comparable] struct {
	all, values []T
	mark        T
}

const canaryLen = 16

func newCanary[T comparable](n int, mark T) *canary[T] {
	all := slices.Repeat([]T{mark}, n+2*canaryLen)
	return &canary[T]{all: all, values: all[canaryLen : canaryLen+n : canaryLen+n], mark: mark}
}

func (c *canary[T]) check(t *testing.T) {
	t.Helper()
	end := canaryLen + len(c.values)
	for _, v := range slices.Concat(c.all[:canaryLen], c.all[end:]) {
		if v != c.mark {
			t.Fatalf("written outside of %d results: %v", len(c.values), c.all)
		}
	}
}

// checkFloat compares a float32 dot product with the same product computed in float64.
//
// A sum of n products in any order, whether multiplications are fused or not, is off by at most gamma(n) =
// n*u/(1-n*u) times the sum of the magnitudes of the products, u = 2^-24 (Higham, Accuracy and Stability of
// Numerical Algorithms, section 3.1), plus half the smallest number per product that underflows. If the sum
// of the magnitudes exceeds the range of float32, any order may overflow, so only results that must be NaN
// are checked.
func checkFloat(t *testing.T, query []float32, row *float32, got float32) {
	t.Helper()
	var sum, magnitude float64 // sums of the finite products and of their magnitudes
	var infinite float64       // sum of the products that are infinite or NaN
	for j, v := range unsafe.Slice(row, len(query)) {
		p := float64(query[j]) * float64(v)
		if math.IsInf(p, 0) || math.IsNaN(p) {
			infinite += p
			continue
		}
		sum += p
		magnitude += math.Abs(p)
	}
	n := float64(len(query))
	const u = 1.0 / (1 << 24)
	bound := (n*u/(1-n*u))*magnitude + n*math.SmallestNonzeroFloat32
	switch {
	case math.IsNaN(infinite):
		if !math.IsNaN(float64(got)) {
			t.Fatalf("got %v, want NaN", got)
		}
	case magnitude+bound >= math.MaxFloat32:
	case infinite != 0:
		if float64(got) != infinite {
			t.Fatalf("got %v, want %v", got, infinite)
		}
	case !(math.Abs(float64(got)-sum) <= bound):
		t.Fatalf("stride %d: got %v, want %v within %v", len(query), got, sum, bound)
	}
}
