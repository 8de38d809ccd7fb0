package sq8

import (
	"encoding/binary"
	"math"
	"slices"
	"unsafe"

	"github.com/kissvdb/kissvdb/fsm/vector/kernel"
)

// For Euclidean distances, a row with code c is represented as center + step*(c - zeroCode),
// where each row has its own step. A row's error is then proportional to its distance from the
// center, wherever the rows lie and however much their norms differ. A query is represented as
// center + unit*w with 7-bit weights w, so
//
//	|q - x|² = unit²*|w|² + step²*|c - zeroCode|² - 2*unit*step*<w, c - zeroCode>
//
// The sums are exact integers. Each code ends with a trailer that holds the step as a float32
// and |c - zeroCode|² as a uint32, both little endian. A query's weights are zero at the
// positions of the trailer.
const (
	zeroCode     = 128
	maxOffset    = maxCode - zeroCode
	trailerBytes = 8

	// stepDropped is the number of low mantissa bits that are rounded away from a row's quantization step.
	// Nearly equal rows then get the same step, and so can get identical codes.
	stepDropped = 20
)

const (
	centerRows   = 512 // maximum number of rows sampled to find the center
	centerRounds = 24
	// A row is out of range if its distance from the center exceeds radiusFactor times the 99th percentile
	// of the distances in the sample.
	radiusFactor = 2
)

// trainEuclidean returns a Euclidean quantizer for rows. Its center locally minimizes the geometric mean of
// the distances to the rows, and thus of their quantization errors. For an ordinary distribution the center
// is near the mean. If the norms span orders of magnitude, it lies among the short vectors.
func trainEuclidean(dim int, rows []*float32) *Quantizer {
	if len(rows) == 0 {
		return newEuclidean(make([]float32, dim), 0)
	}
	var sample [][]float32
	for i := 0; i < len(rows); i += (len(rows) + centerRows - 1) / centerRows {
		sample = append(sample, unsafe.Slice(rows[i], dim))
	}
	center, sum := make([]float32, dim), make([]float64, dim)
	squares := slices.Repeat([]float64{1}, len(sample)) // each row's squared distance from the center
	for round := 0; round < centerRounds && !slices.Contains(squares, 0); round++ {
		clear(sum)
		weights := 0.0
		for i, row := range sample {
			weight := 1 / squares[i]
			weights += weight
			for j, x := range row {
				sum[j] += weight * float64(x)
			}
		}
		for j := range center {
			center[j] = float32(sum[j] / weights)
		}
		for i, row := range sample {
			squares[i] = squaredDistance(row, center)
		}
	}
	slices.Sort(squares)
	radius := radiusFactor * math.Sqrt(squares[len(squares)*99/100])
	return newEuclidean(center, float32(min(radius, math.MaxFloat32)))
}

func newEuclidean(center []float32, radius float32) *Quantizer {
	return &Quantizer{
		dim: len(center), stride: Stride(len(center), Euclidean), metric: Euclidean,
		center: center, radius: radius,
	}
}

func squaredDistance(a, b []float32) (sum float64) {
	for j, x := range a {
		d := float64(x) - float64(b[j])
		sum += d * d
	}
	return sum
}

// largestOffset returns the largest absolute difference between values and the center in any dimension.
func (q *Quantizer) largestOffset(values []float32) float64 {
	largest := uint64(0)
	for j, c := range q.center {
		largest = max(largest, math.Float64bits(float64(values[j])-float64(c))&^(1<<63))
	}
	return math.Float64frombits(largest)
}

// errorFactor is a safety margin: quantized vectors are trusted to rank rows only at distances of more than
// errorFactor times the query's quantization error.
const errorFactor = 4

// Resolves reports whether the codes of a Euclidean quantizer are precise enough to rank the rows that lie
// within the given distance of vector.
func (q *Quantizer) Resolves(vector []float32, distance float64) bool {
	// Estimate the query's quantization error. Each of its values is rounded to a multiple of unit =
	// largestOffset/MaxQueryCode, which adds a variance of unit²/12 per dimension.
	err := q.largestOffset(vector) / kernel.MaxQueryCode * math.Sqrt(float64(q.dim)/12)
	return min(distance, float64(q.radius)/radiusFactor) > errorFactor*err
}

func (q *Quantizer) encodeEuclidean(dst []byte, values []float32) {
	exact := float32(q.largestOffset(values) / maxOffset)
	// Round the step up, so that all values stay within the range of the codes.
	step := math.Float32frombits((math.Float32bits(exact)>>stepDropped + 1) << stepDropped)
	inverse, square := 1/float64(step), int32(0)
	for j, c := range q.center {
		code := int32((float64(values[j])-float64(c))*inverse + (zeroCode + 0.5))
		dst[j] = byte(code)
		square += (code - zeroCode) * (code - zeroCode)
	}
	clear(dst[q.dim:q.stride])
	binary.LittleEndian.PutUint64(dst[q.stride-trailerBytes:], uint64(square)<<32|uint64(math.Float32bits(step)))
}

// trailer decodes the step and the sum of squares from the last bytes of the code that ends at codes[end].
func trailer(codes []byte, end int) (step, square float64) {
	t := binary.LittleEndian.Uint64(codes[end-trailerBytes : end])
	return float64(math.Float32frombits(uint32(t))), float64(t >> 32)
}

// Offset returns the distance from the center of a Euclidean quantizer to the vector that code represents.
func (q *Quantizer) Offset(code []byte) float64 {
	step, square := trailer(code, q.stride)
	return step * math.Sqrt(square)
}

func (q *Quantizer) decodeEuclidean(dst []float32, code []byte) {
	step, _ := trailer(code, q.stride)
	for j, c := range q.center {
		dst[j] = float32(max(-math.MaxFloat32, min(float64(c)+step*float64(int(code[j])-zeroCode), math.MaxFloat32)))
	}
}

func (q *Quantizer) queryEuclidean(dst *Query, vector []float32) {
	unit := max(q.largestOffset(vector), math.SmallestNonzeroFloat32) / kernel.MaxQueryCode
	inverse, weights := 1/unit, dst.reset(q)
	for j, c := range q.center {
		weights[j] = int8(int32((float64(vector[j])-float64(c))*inverse+(zeroCode+0.5)) - zeroCode)
	}
	dst.setEuclidean(unit)
}

func (q *Quantizer) queryCodeEuclidean(dst *Query, code []byte) {
	weights := dst.reset(q)
	for j, c := range code[:len(weights)] {
		// Roughly halve the value, so that its magnitude is at most kernel.MaxQueryCode.
		weights[j] = int8(((int32(c)-zeroCode)*maxOffset + 128) >> 8)
	}
	step, square := trailer(code, q.stride)
	dst.setEuclidean(step * 256 / maxOffset)
	dst.squaredOffset = step * step * max(square, 1)
}

// setEuclidean computes the remaining fields of a Euclidean query after its weights have been set.
func (k *Query) setEuclidean(unit float64) {
	var sum, square int32
	for _, w := range k.weights {
		sum += int32(w)
		square += int32(w) * int32(w)
	}
	k.unit, k.base, k.zero, k.squaredOffset = unit, unit*unit*float64(square), zeroCode*sum, 0
}

// maxRatio bounds the correction that QueryCode applies to the distance between two rows. The correction depends
// on how far each row is from the center. The nearer row is treated as being at least 1/maxRatio as far from the
// center as the other row.
const maxRatio = 4

// nearness converts a raw dot product to a Euclidean distance, for the code that ends at codes[end]. It
// returns the negated bit pattern of the float32 distance, so that a higher result means a nearer row.
func (k *Query) nearness(product int32, codes []byte, end int) int32 {
	step, square := trailer(codes, end)
	squared := k.base + step*(step*square-2*k.unit*float64(product-k.zero))
	if k.squaredOffset > 0 {
		a, b := k.squaredOffset, step*step*square
		squared /= math.Sqrt(math.Sqrt(max(a*b, a*a/(maxRatio*maxRatio), b*b/(maxRatio*maxRatio))))
	}
	// Rounding errors can make squared slightly negative.
	return -int32(math.Float32bits(float32(math.Sqrt(math.Abs(squared)))))
}
