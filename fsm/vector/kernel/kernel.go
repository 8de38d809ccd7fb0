// Package kernel implements the inner loops of vector search: dot products and distances of one
// query with many rows.
//
// A call takes a batch of rows, so that the query is loaded once for several rows and their
// cache misses overlap. All functions are safe for concurrent use; none allocates or retains
// its arguments.
//
// Rows and queries are padded with zeros to a stride, a multiple of FloatLane or CodeLane.
// Inconsistent lengths and rows that are out of range cause a panic.
package kernel

import (
	"math"
	"unsafe"
)

// Rows and queries are padded to a multiple of these lengths.
const (
	FloatLane = 8  // number of float32 values
	CodeLane  = 32 // number of code bytes
)

// MaxQueryCode is the maximum magnitude of the values of a quantized query. The SIMD instruction that
// multiplies 32 bytes at once adds adjacent products in 16 bits. With this limit, such a sum is at most
// 2*63*255 and cannot overflow.
const MaxQueryCode = 63

// DotCodes computes the products of query with the rows of codes given by ids:
//
//	out[i] = sum over j of query[j] * codes[ids[i]*len(query)+j]
//
// len(query) is the stride; up to 65536 the sums cannot overflow. ids may repeat. out must be
// at least as long as ids. The result is exact.
func DotCodes(query []int8, codes []byte, ids []uint32, out []int32) {
	checkStride(len(query), CodeLane)
	checkLen(out, len(ids))
	active.dotCodes(query, codes, ids, out[:len(ids)])
}

// DotCodeRows is like DotCodes, but uses the first len(out) rows of codes.
func DotCodeRows(query []int8, codes []byte, out []int32) {
	checkStride(len(query), CodeLane)
	checkLen(codes, len(out)*len(query))
	active.dotCodeRows(query, codes, out)
}

// DotFloats computes the products of query with rows of len(query) values, each given by a
// pointer to its first value:
//
//	out[i] = sum over j of query[j] * rows[i][j]
//
// The order of summation, and so the last bits of the result, depend on the machine; use
// DotExact where they matter. out must be at least as long as rows. The caller must ensure
// that each row has len(query) values.
func DotFloats(query []float32, rows []*float32, out []float32) {
	checkStride(len(query), FloatLane)
	checkLen(out, len(rows))
	active.dotFloats(query, rows, out[:len(rows)])
}

// DotFloatRows is like DotFloats, but uses len(out) rows that are stored consecutively in rows.
func DotFloatRows(query []float32, rows []float32, out []float32) {
	checkStride(len(query), FloatLane)
	checkLen(rows, len(out)*len(query))
	active.dotFloatRows(query, rows, out)
}

// DotExact is like DotFloats, but computes in float64 and gives bit-identical results on every machine,
// except that the bits of a NaN may differ. Product j is added to sum s[j%8], in order; then the sums are
// added as ((s0+s4)+(s2+s6)) + ((s1+s5)+(s3+s7)). A product of two float32 values is exact in float64, so
// fused multiply-add does not change the result.
func DotExact(query []float32, rows []*float32, out []float64) {
	checkStride(len(query), FloatLane)
	checkLen(out, len(rows))
	active.dotExact(query, rows, out[:len(rows)])
}

// SquaredDistances is like DotExact, but computes the squared Euclidean distance between query and each
// row. Each difference and each square is rounded to float64, without fused multiply-add. The sum has no
// cancellation, and finite inputs cause neither overflow nor underflow.
func SquaredDistances(query []float32, rows []*float32, out []float64) {
	checkStride(len(query), FloatLane)
	checkLen(out, len(rows))
	active.squaredDistances(query, rows, out[:len(rows)])
}

// Prefetch starts loading the rows of table with the given ids into the CPU cache. Each row has stride
// values. It is only a hint, so the ids may be out of range.
func Prefetch(table []uint32, stride int, ids []uint32) {
	active.prefetch((*byte)(unsafe.Pointer(unsafe.SliceData(table))), 4*stride, ids)
}

// tinyProduct is the largest product that Quantize treats as zero.
const tinyProduct = 1e-30

// Quantize computes out and unit such that out[j]*unit approximates values[j]*factors[j], with the largest
// magnitude mapped to ±MaxQueryCode. It also returns the sum of out. If all products are tiny or any is not
// finite, all results are zero. len(values) must be a multiple of FloatLane, and factors and out must be at
// least as long.
func Quantize(values, factors []float32, out []int8) (unit float64, sum int32) {
	checkStride(len(values), FloatLane)
	checkLen(factors, len(values))
	checkLen(out, len(values))
	return active.quantize(values, factors, out[:len(values)])
}

func (l level) quantize(values, factors []float32, out []int8) (unit float64, sum int32) {
	largest := math.Float32frombits(l.largestProduct(values, factors))
	if !(largest > tinyProduct && largest <= math.MaxFloat32) {
		clear(out)
		return 0, 0
	}
	return float64(largest) / MaxQueryCode, l.roundProducts(values, factors, MaxQueryCode/largest, out)
}

func checkStride(stride, lane int) {
	if stride%lane != 0 {
		panic("kernel: the length of the query is not a multiple of the lane")
	}
}

// checkLen panics if s is shorter than n.
func checkLen[T any](s []T, n int) {
	if n > 0 {
		_ = s[n-1]
	}
}
