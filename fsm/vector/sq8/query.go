package sq8

import (
	"math"

	"github.com/kissvdb/kissvdb/fsm/vector/kernel"
)

// Query is a vector prepared for products with the codes of one quantizer. The zero value is
// ready for Quantizer.Query, and may be reused.
type Query struct {
	Codes []int8 // Stride values, at most kernel.MaxQueryCode in magnitude

	base, unit float64
}

// Query prepares dst for products with vector, which must have the quantizer's dimension and
// be padded with zeros to a multiple of kernel.FloatLane. It may have any norm for which its
// products with rows are finite.
func (q *Quantizer) Query(dst *Query, vector []float32) {
	q.query(dst, vector, q.largestWeight(vector))
}

// QueryCode is Query for the vector that a code represents, scaled by a factor that is the
// same for all codes, so that products of tiny vectors remain comparable. vector is scratch
// space.
func (q *Quantizer) QueryCode(dst *Query, code []byte, vector []float32) {
	clear(vector[q.dim:])
	values := vector[:q.dim]
	lo, step, code := q.lo[:len(values)], q.step[:len(values)], code[:len(values)]
	largest := uint32(0)
	for j := range values {
		x := (lo[j] + step[j]*float32(code[j])) * q.factor
		values[j] = x
		largest = max(largest, math.Float32bits(x*step[j])&^(1<<31))
	}
	q.query(dst, vector, math.Float32frombits(largest))
}

// query is Query, given the largest weight.
func (q *Quantizer) query(dst *Query, vector []float32, largest float32) {
	if cap(dst.Codes) < q.stride {
		dst.Codes = make([]int8, q.stride)
	}
	dst.Codes = dst.Codes[:q.stride]
	dst.base = float64(q.product(vector))
	dst.unit = 0
	if !(largest > smallest) { // also NaN
		clear(dst.Codes)
		return
	}
	inverse := kernel.MaxQueryCode / largest
	values := vector[:q.dim]
	step, codes := q.step[:len(values)], dst.Codes[:len(values)]
	sum := int32(0)
	for j, x := range values {
		code := int32(x*step[j]*inverse+(rounding+0.5)) - rounding
		codes[j] = int8(code)
		sum += code
	}
	clear(dst.Codes[q.dim:])
	// The product is that with the midpoints of all ranges, plus that with the offsets of the
	// codes from the midpoint.
	dst.unit = float64(largest) / kernel.MaxQueryCode
	dst.base -= middle * dst.unit * float64(sum)
}

// Score returns the approximate product of the vector with a row, given the product of their
// codes.
func (k *Query) Score(product int32) float32 {
	return float32(k.base + k.unit*float64(product))
}

// rounding makes a value positive, so that truncation rounds it.
const rounding = 128

// product returns the product of vector with the middles of the ranges.
func (q *Quantizer) product(vector []float32) float32 {
	var rows [1]*float32
	var out [1]float32
	rows[0] = &q.middle[0]
	kernel.DotFloats(vector[:len(q.middle)], rows[:], out[:])
	return out[0]
}

// largestWeight returns the largest magnitude that a code is multiplied with.
func (q *Quantizer) largestWeight(vector []float32) float32 {
	values := vector[:q.dim]
	step := q.step[:len(values)]
	largest := uint32(0)
	for j, x := range values {
		largest = max(largest, math.Float32bits(x*step[j])&^(1<<31))
	}
	return math.Float32frombits(largest)
}
