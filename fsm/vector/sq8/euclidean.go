package sq8

import (
	"encoding/binary"
	"math"
	"slices"
	"unsafe"

	"github.com/kissvdb/kissvdb/fsm/vector/kernel"
)

// For Euclidean distances, a row is centre + step*(c - zeroCode), with a step of its own. Its
// error is then in proportion to its distance from the centre, wherever the rows are and
// however much their norms differ. A query is centre + unit*w with 7-bit weights w, so
//
//	|q - x|² = unit²*|w|² + step²*|c - zeroCode|² - 2*unit*step*<w, c - zeroCode>
//
// The sums are exact integers. A code ends with a trailer of the step, a float32, and
// |c - zeroCode|², a uint32, both little endian. The weights of the trailer are zero.
const (
	zeroCode     = 128
	maxOffset    = maxCode - zeroCode
	trailerBytes = 8

	// stepDropped is how many low bits of a step are zero, so that nearly equal rows have equal
	// codes.
	stepDropped = 20
)

const (
	centreRows   = 512 // that determine the centre
	centreRounds = 24
	// Rows are out of range if they are radiusFactor times as far from the centre as the 99th
	// percentile of the sample.
	radiusFactor = 2
)

// trainEuclidean returns a quantizer whose centre is a local minimum of the geometric mean of
// the distances to the rows, and so of their errors. That is near the mean of an ordinary
// distribution, and among the short rows if the norms span orders of magnitude.
func trainEuclidean(dim int, rows []*float32) *Quantizer {
	if len(rows) == 0 {
		return newEuclidean(make([]float32, dim), 0)
	}
	var sample [][]float32
	for i := 0; i < len(rows); i += (len(rows) + centreRows - 1) / centreRows {
		sample = append(sample, unsafe.Slice(rows[i], dim))
	}
	centre, sum := make([]float32, dim), make([]float64, dim)
	squares := slices.Repeat([]float64{1}, len(sample)) // of the distances from the centre
	for round := 0; round < centreRounds && !slices.Contains(squares, 0); round++ {
		clear(sum)
		weights := 0.0
		for i, row := range sample {
			weight := 1 / squares[i]
			weights += weight
			for j, x := range row {
				sum[j] += weight * float64(x)
			}
		}
		for j := range centre {
			centre[j] = float32(sum[j] / weights)
		}
		for i, row := range sample {
			squares[i] = squaredDistance(row, centre)
		}
	}
	slices.Sort(squares)
	radius := radiusFactor * math.Sqrt(squares[len(squares)*99/100])
	return newEuclidean(centre, float32(min(radius, math.MaxFloat32)))
}

func newEuclidean(centre []float32, radius float32) *Quantizer {
	return &Quantizer{
		dim: len(centre), stride: Stride(len(centre), Euclidean), metric: Euclidean,
		centre: centre, radius: radius,
	}
}

func squaredDistance(a, b []float32) (sum float64) {
	for j, x := range a {
		d := float64(x) - float64(b[j])
		sum += d * d
	}
	return sum
}

// largestOffset returns the largest difference between a value and that of the centre.
func (q *Quantizer) largestOffset(values []float32) float64 {
	largest := uint64(0)
	for j, c := range q.centre {
		largest = max(largest, math.Float64bits(float64(values[j])-float64(c))&^(1<<63))
	}
	return math.Float64frombits(largest)
}

// errorFactor is how many times a distance must exceed the quantization error of a query for
// the codes to order the rows at about that distance.
const errorFactor = 4

// Resolves reports whether the codes of a Euclidean quantizer can order the rows within a
// distance of vector.
func (q *Quantizer) Resolves(vector []float32, distance float64) bool {
	// Each value is rounded to a unit, with a variance of 1/12.
	err := q.largestOffset(vector) / kernel.MaxQueryCode * math.Sqrt(float64(q.dim)/12)
	return min(distance, float64(q.radius)/radiusFactor) > errorFactor*err
}

func (q *Quantizer) encodeEuclidean(dst []byte, values []float32) {
	exact := float32(q.largestOffset(values) / maxOffset)
	step := math.Float32frombits((math.Float32bits(exact)>>stepDropped + 1) << stepDropped) // rounded up
	inverse, square := 1/float64(step), int32(0)
	for j, c := range q.centre {
		code := int32((float64(values[j])-float64(c))*inverse + (zeroCode + 0.5))
		dst[j] = byte(code)
		square += (code - zeroCode) * (code - zeroCode)
	}
	clear(dst[q.dim:q.stride])
	binary.LittleEndian.PutUint64(dst[q.stride-trailerBytes:], uint64(square)<<32|uint64(math.Float32bits(step)))
}

// trailer returns the trailer of the code that ends at end.
func trailer(codes []byte, end int) (step, square float64) {
	t := binary.LittleEndian.Uint64(codes[end-trailerBytes : end])
	return float64(math.Float32frombits(uint32(t))), float64(t >> 32)
}

// Offset returns the distance between a code of a Euclidean quantizer and the centre.
func (q *Quantizer) Offset(code []byte) float64 {
	step, square := trailer(code, q.stride)
	return step * math.Sqrt(square)
}

func (q *Quantizer) decodeEuclidean(dst []float32, code []byte) {
	step, _ := trailer(code, q.stride)
	for j, c := range q.centre {
		dst[j] = float32(max(-math.MaxFloat32, min(float64(c)+step*float64(int(code[j])-zeroCode), math.MaxFloat32)))
	}
}

func (q *Quantizer) queryEuclidean(dst *Query, vector []float32) {
	unit := max(q.largestOffset(vector), math.SmallestNonzeroFloat32) / kernel.MaxQueryCode
	inverse, weights := 1/unit, dst.reset(q)
	for j, c := range q.centre {
		weights[j] = int8(int32((float64(vector[j])-float64(c))*inverse+(zeroCode+0.5)) - zeroCode)
	}
	dst.setEuclidean(unit)
}

func (q *Quantizer) queryCodeEuclidean(dst *Query, code []byte) {
	weights := dst.reset(q)
	for j, c := range code[:len(weights)] {
		weights[j] = int8(((int32(c)-zeroCode)*maxOffset + 128) >> 8) // at most MaxQueryCode
	}
	step, square := trailer(code, q.stride)
	dst.setEuclidean(step * 256 / maxOffset)
	dst.squaredOffset = step * step * max(square, 1)
}

// setEuclidean completes a query whose weights are set.
func (k *Query) setEuclidean(unit float64) {
	var sum, square int32
	for _, w := range k.weights {
		sum += int32(w)
		square += int32(w) * int32(w)
	}
	k.unit, k.base, k.zero, k.squaredOffset = unit, unit*unit*float64(square), zeroCode*sum, 0
}

// maxRatio limits the ratio of two offsets in a score of QueryCode: the smaller one counts as at
// least 1/maxRatio of the larger.
const maxRatio = 4

// nearness turns the product with the code that ends at end into the negated bits of the
// float32 distance, which are in the order of the scores.
func (k *Query) nearness(product int32, codes []byte, end int) int32 {
	step, square := trailer(codes, end)
	squared := k.base + step*(step*square-2*k.unit*float64(product-k.zero))
	if k.squaredOffset > 0 {
		a, b := k.squaredOffset, step*step*square
		squared /= math.Sqrt(math.Sqrt(max(a*b, a*a/(maxRatio*maxRatio), b*b/(maxRatio*maxRatio))))
	}
	return -int32(math.Float32bits(float32(math.Sqrt(math.Abs(squared))))) // rounding can make it negative
}
