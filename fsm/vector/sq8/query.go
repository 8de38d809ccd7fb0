package sq8

import (
	"math"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/vector/kernel"
)

// Query is a vector prepared for comparisons with the codes of one quantizer. The zero value is
// ready for Quantizer.Query, and may be reused.
type Query struct {
	// weights is the quantized query. It has Stride values, each at most kernel.MaxQueryCode in magnitude.
	weights    []int8
	base, unit float64

	// The remaining fields are used only by the Euclidean metric.
	euclidean bool
	zero      int32 // the dot product of the weights with the quantized center
	// squaredOffset is the squared distance between the quantizer's center and the query, if QueryCode prepared
	// the query. Otherwise it is zero.
	squaredOffset float64
}

// reset resizes k.weights to q's stride and zeroes the padding. It returns the first q.dim weights, for the
// caller to fill.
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
	dst.reset(q)
	unit, sum := kernel.Quantize(vector[:len(q.step)], q.step, dst.weights)
	// Split the dot product into two terms: the query times the midpoints of the ranges, which is the same
	// for all rows, and the query times the row's offsets from the midpoints.
	dst.unit, dst.base = unit, float64(q.product(vector))-middle*unit*float64(sum)
}

// QueryCode is like Query, but the query is a quantized row, given by its code. The resulting scores are
// symmetric, and are adjusted for choosing the links of a graph. The parameter vector is scratch space.
//
// Dot products are scaled by a factor that is the same for all codes, so that the products of tiny vectors
// remain comparable. The Euclidean distance between two rows is divided by (a*b)^(1/4), where a and b are the
// rows' distances from the center. Otherwise, the rows near the center would attract all the links, at the
// expense of distant rows.
func (q *Quantizer) QueryCode(dst *Query, code []byte, vector []float32) {
	if q.metric == Euclidean {
		q.queryCodeEuclidean(dst, code)
		return
	}
	clear(vector[q.dim:])
	values := vector[:q.dim]
	lo, step, code := q.lo[:len(values)], q.step[:len(values)], code[:len(values)]
	for j := range values {
		values[j] = (lo[j] + step[j]*float32(code[j])) * q.factor
	}
	q.Query(dst, vector)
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

// CompareRows is like Compare, but uses the first len(out) rows of codes.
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

// Deviation returns the standard deviation of the error that rounding a row to its code adds to
// its score. It is not defined for Euclidean.
func (k *Query) Deviation() float64 {
	squares := 0
	for _, w := range k.weights {
		squares += int(w) * int(w)
	}
	return k.unit * math.Sqrt(float64(squares)/12) // Rounding to an integer has a variance of 1/12.
}

// product returns the dot product of vector with the midpoints of the quantization ranges.
func (q *Quantizer) product(vector []float32) float32 {
	var rows [1]*float32
	var out [1]float32
	rows[0] = &q.middle[0]
	kernel.DotFloats(vector[:len(q.middle)], rows[:], out[:])
	return out[0]
}
