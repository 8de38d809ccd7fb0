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

	// For Euclidean.
	euclidean     bool
	zero          int32   // product of the weights with the code of the centre
	squaredOffset float64 // of the code given to QueryCode; 0 = it is a vector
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
	dst.reset(q)
	unit, sum := kernel.Quantize(vector[:len(q.step)], q.step, dst.weights)
	// The product is that with the midpoints of all ranges, plus that with the offsets of the
	// codes from the midpoint.
	dst.unit, dst.base = unit, float64(q.product(vector))-middle*unit*float64(sum)
}

// QueryCode is Query for the vector that a code represents, with scores that suit the choice of
// links in a graph. They are symmetric. vector is scratch space.
//
// Products are scaled by a factor that is the same for all codes, so that those of tiny vectors
// remain comparable. Distances are divided by the fourth root of the product of both offsets from
// the centre. Otherwise, the rows near the centre would take all links from those far from it.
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

// Deviation returns the standard deviation of the error that rounding a row to its code adds to
// its score. It is not defined for Euclidean.
func (k *Query) Deviation() float64 {
	squares := 0
	for _, w := range k.weights {
		squares += int(w) * int(w)
	}
	return k.unit * math.Sqrt(float64(squares)/12) // Rounding to an integer has a variance of 1/12.
}

// product returns the product of vector with the middles of the ranges.
func (q *Quantizer) product(vector []float32) float32 {
	var rows [1]*float32
	var out [1]float32
	rows[0] = &q.middle[0]
	kernel.DotFloats(vector[:len(q.middle)], rows[:], out[:])
	return out[0]
}
