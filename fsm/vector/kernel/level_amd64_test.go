//go:build !purego

package kernel

import "testing"

// TestWithoutVNNI tests the AVX2 kernel on a machine that would not use it.
func TestWithoutVNNI(t *testing.T) {
	if !vnni {
		t.Skip("the other tests use AVX2")
	}
	vnni = false
	defer func() { vnni = true }()
	t.Run("products", TestDotCodes)
	t.Run("extremes", TestDotCodesExtremes)
	t.Run("range", TestRowOutOfRange)
}
