//go:build !purego

package kernel

import "testing"

// TestWithoutVNNI disables AVX-512 VNNI, so that the AVX2 kernel is also tested on machines that have VNNI.
func TestWithoutVNNI(t *testing.T) {
	if !vnni {
		t.Skip("this machine has no VNNI, so the other tests use AVX2")
	}
	vnni = false
	defer func() { vnni = true }()
	t.Run("products", TestDotCodes)
	t.Run("extremes", TestDotCodesExtremes)
	t.Run("range", TestRowOutOfRange)
}
