//go:build !purego

package kernel

import "golang.org/x/sys/cpu"

// SIMD is always available, because every arm64 processor has NEON. Only the SDOT instruction is optional
// and is detected at run time; Graviton 2, Ampere Altra, Apple's M1 and their successors have it.
const active = levelSIMD

func dotCodesSIMD(query []int8, codes []byte, last int, ids []uint32, out []int32) bool {
	if cpu.ARM64.HasASIMDDP {
		return dotCodesSDOT(query, codes, last, ids, out)
	}
	return dotCodesSMLAL(query, codes, last, ids, out)
}

func dotCodeRowsSIMD(query []int8, rows []byte, out []int32) {
	if cpu.ARM64.HasASIMDDP {
		dotCodeRowsSDOT(query, rows, out)
		return
	}
	dotCodeRowsSMLAL(query, rows, out)
}

//go:noescape
func dotCodesSDOT(query []int8, codes []byte, last int, ids []uint32, out []int32) bool

//go:noescape
func dotCodesSMLAL(query []int8, codes []byte, last int, ids []uint32, out []int32) bool

//go:noescape
func dotCodeRowsSDOT(query []int8, rows []byte, out []int32)

//go:noescape
func dotCodeRowsSMLAL(query []int8, rows []byte, out []int32)

//go:noescape
func dotFloatsSIMD(query []float32, rows []*float32, out []float32)

//go:noescape
func dotFloatRowsSIMD(query []float32, rows []float32, out []float32)

//go:noescape
func dotExactSIMD(query []float32, rows []*float32, out []float64)

//go:noescape
func squaredDistancesSIMD(query []float32, rows []*float32, out []float64)

//go:noescape
func prefetchSIMD(base *byte, stride int, ids []uint32)

//go:noescape
func largestProductSIMD(values, factors []float32) uint32

//go:noescape
func roundProductsSIMD(values, factors []float32, scale float32, out []int8) int32
