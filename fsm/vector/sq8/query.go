package sq8

import (
	"math"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/vector/kernel"
)

// Query is a vector prepared for comparisons with the codes of one quantizer. The zero value is
// ready for Quantizer.Query, and may be reused.
type Query struct {
	weights    []int8 // Stride values, at most kernel.MaxQueryCode in magnitude
	base, unit float64

	euclidean bool
	zero      int32 // for Euclidean: the product of the weights with the code of the centre
}

// reset sizes the weights for q and returns those of its dimensions. The rest are zero.
func (k *Query) reset(q *Quantizer) []int8 {
	k.weights = slices.Grow(k.weights[:0], q.stride)[:q.stride]
	k.euclidean = q.metric == Euclidean
	clear(k.weights[q.dim:])
	return k.weights[:q.dim]
}

// Query prepares dst for comparisons with vector, which must have the quantizer's dimension and
// be padded with zeros to a multiple of kernel.FloatLane. It may have any norm for which its
// scores are finite.
func (q *Quantizer) Query(dst *Query, vector []float32) {
	if q.metric == Euclidean {
		q.queryEuclidean(dst, vector)
		return
	}
	q.query(dst, vector, q.largestWeight(vector))
}

// QueryCode is Query for the vector that a code represents. Products are scaled by a factor that
// is the same for all codes, so that those of tiny vectors remain comparable. vector is scratch
// space.
func (q *Quantizer) QueryCode(dst *Query, code []byte, vector []float32) {
	if q.metric == Euclidean {
		q.queryCodeEuclidean(dst, code)
		return
	}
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
	codes := dst.reset(q)
	dst.base = float64(q.product(vector))
	dst.unit = 0
	if !(largest > smallest) { // also NaN
		clear(codes)
		return
	}
	inverse := kernel.MaxQueryCode / largest
	values := vector[:q.dim]
	step, codes := q.step[:len(values)], codes[:len(values)]
	sum := int32(0)
	for j, x := range values {
		code := int32(x*step[j]*inverse+(rounding+0.5)) - rounding
		codes[j] = int8(code)
		sum += code
	}
	// The product is that with the midpoints of all ranges, plus that with the offsets of the
	// codes from the midpoint.
	dst.unit = float64(largest) / kernel.MaxQueryCode
	dst.base -= middle * dst.unit * float64(sum)
}

// Compare compares the query with the rows of codes given by ids. A higher result means a higher
// score. out must be at least as long as ids.
func (k *Query) Compare(codes []byte, ids []uint32, out []int32) {
	kernel.DotCodes(k.weights, codes, ids, out)
	if k.euclidean {
		for i, id := range ids {
			out[i] = k.nearness(out[i], codes, (int(id)+1)*len(k.weights))
		}
	}
}

// CompareRows is Compare for the first len(out) rows of codes.
func (k *Query) CompareRows(codes []byte, out []int32) {
	kernel.DotCodeRows(k.weights, codes, out)
	if k.euclidean {
		for i, product := range out {
			out[i] = k.nearness(product, codes, (i+1)*len(k.weights))
		}
	}
}

// Score returns the approximate score of a row, given a result of Compare.
func (k *Query) Score(product int32) float32 {
	if k.euclidean {
		return -math.Float32frombits(uint32(-product))
	}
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
