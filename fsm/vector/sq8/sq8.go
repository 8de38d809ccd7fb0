// Package sq8 compresses vectors to one byte per dimension (scalar quantization).
//
// The code c of a value x is round((x - lo) / step), with a separate lo and step for each
// dimension. The product of a query q with a row is then
//
//	<q, x> = sum q[j]*lo[j] + sum q[j]*step[j]*c[j]
//
// The first sum is the same for all rows. For the second one the weights q[j]*step[j] are
// rounded to 7-bit integers, so that kernel.DotCodes can compute it.
//
// Euclidean distances use the same kernel with other codes; see euclidean.go.
package sq8

import (
	"math"
	"unsafe"

	"github.com/kissvdb/kissvdb/fsm/vector/kernel"
)

// Metric is how vectors are compared.
type Metric uint8

const (
	// Dot is the inner product. A row whose values are far outside the trained ranges cannot be encoded,
	// and is called an outlier.
	Dot Metric = iota
	// Cosine is the inner product of rows that, after scaling, all have the same norm or are zero.
	// Out-of-range values are always clipped, so there are no outliers.
	Cosine
	// Euclidean scores a row by its negated distance. Every finite row can be encoded. The scale of each
	// row must be 1.
	Euclidean
)

const maxCode = 255

// middle is the code in the middle of a range.
const middle = float64(maxCode) / 2

// Quantizer maps vectors to codes, and queries to weights for the codes. It is immutable.
type Quantizer struct {
	dim    int
	stride int // size of one row's code in bytes, including padding
	metric Metric

	// center and radius are used only by the Euclidean metric.
	center []float32
	radius float32 // rows that are farther from the center are out of range

	// The remaining fields are used only by the Dot and Cosine metrics.
	lo      []float32 // value of code 0, per dimension
	step    []float32 // positive difference between adjacent codes; padded with zeros
	inverse []float32 // 1/step
	middle  []float32 // value in the middle of the range; padded with zeros
	factor  float32   // power of two that brings the largest values near 1
}

func newQuantizer(dim int, metric Metric, lo, step []float32) *Quantizer {
	q := &Quantizer{
		dim: dim, stride: Stride(dim, metric), metric: metric,
		lo: lo, step: make([]float32, roundUp(dim, kernel.FloatLane)),
		inverse: make([]float32, dim),
		middle:  make([]float32, roundUp(dim, kernel.FloatLane)),
	}
	copy(q.step, step)
	largest := 0.0
	for j := range lo {
		largest = max(largest, math.Abs(float64(lo[j])), math.Abs(float64(lo[j])+maxCode*float64(step[j])))
		q.inverse[j] = 1 / step[j]
		q.middle[j] = float32(float64(lo[j]) + middle*float64(step[j]))
	}
	_, exponent := math.Frexp(largest)
	q.factor = float32(math.Ldexp(1, max(-100, min(-exponent, 100))))
	return q
}

func roundUp(n, unit int) int { return (n + unit - 1) / unit * unit }

// Stride returns the size in bytes of one row's code, including padding.
func Stride(dim int, metric Metric) int {
	if metric == Euclidean {
		dim += trailerBytes
	}
	return roundUp(dim, kernel.CodeLane)
}

// Dim returns the dimension of the vectors.
func (q *Quantizer) Dim() int { return q.dim }

// Stride returns the size in bytes of one row's code, including padding.
func (q *Quantizer) Stride() int { return q.stride }

// slack is the number of quantization steps by which a value can be out of range and simply be clipped.
// Beyond that, Encode reports that the row does not fit.
const slack = 24

// Encode multiplies row by scale and writes its code, which takes Stride bytes, to dst. fits is false if
// the row is an outlier, that is, so far out of range that its code does not represent it. Only Dot has
// outliers.
func (q *Quantizer) Encode(dst []byte, row *float32, scale float32) (fits bool) {
	values := unsafe.Slice(row, q.dim)
	if q.metric == Euclidean {
		q.encodeEuclidean(dst, values)
		return true
	}
	lo, inverse, codes := q.lo[:len(values)], q.inverse[:len(values)], dst[:len(values)]
	fits = true
	for j, x := range values {
		exact := (x*scale-lo[j])*inverse[j] + 0.5
		code := int32(exact)
		if uint32(code) > maxCode { // The value is out of range, which is rare.
			code = int32(max(0, min(exact, maxCode)))
			fits = fits && exact >= -slack && exact <= maxCode+slack
		}
		codes[j] = byte(code)
	}
	clear(dst[q.dim:q.stride])
	return fits || q.metric == Cosine
}

// Decode writes the values that a code represents to dst, and zeros the rest of dst.
func (q *Quantizer) Decode(dst []float32, code []byte) {
	clear(dst[q.dim:])
	if q.metric == Euclidean {
		q.decodeEuclidean(dst, code)
		return
	}
	for j := range q.lo {
		dst[j] = q.lo[j] + q.step[j]*float32(code[j])
	}
}

// OutOfRange returns how many values of row, multiplied by scale, are outside the quantizer's range. For
// Euclidean, the row is judged as a whole, so the result is 0 or the dimension.
func (q *Quantizer) OutOfRange(row *float32, scale float32) int {
	values, count := unsafe.Slice(row, q.dim), 0
	if q.metric == Euclidean {
		if math.Sqrt(squaredDistance(values, q.center)) > float64(q.radius) {
			return q.dim
		}
		return 0
	}
	for j, x := range values {
		if code := (x*scale-q.lo[j])*q.inverse[j] + 0.5; code < 0 || code > maxCode+1 {
			count++
		}
	}
	return count
}
