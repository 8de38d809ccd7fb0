package sq8

import (
	"encoding/binary"
	"errors"
	"math"
)

// AppendBinary appends the quantizer's parameters as little-endian float32 values: lo for each dimension,
// followed by step for each dimension. A Euclidean quantizer appends the center and then the radius.
func (q *Quantizer) AppendBinary(dst []byte) []byte {
	parts := [][]float32{q.lo, q.step[:len(q.lo)]}
	if q.metric == Euclidean {
		parts = [][]float32{q.center, {q.radius}}
	}
	for _, values := range parts {
		for _, x := range values {
			dst = binary.LittleEndian.AppendUint32(dst, math.Float32bits(x))
		}
	}
	return dst
}

// BinarySize returns how many bytes AppendBinary appends.
func BinarySize(dim int, metric Metric) int {
	if metric == Euclidean {
		return 4*dim + 4
	}
	return 8 * dim
}

var errRange = errors.New("sq8: a range is not valid")

// Decode parses data, which must be exactly the output of AppendBinary.
func Decode(dim int, metric Metric, data []byte) (*Quantizer, error) {
	if dim < 1 || len(data) != BinarySize(dim, metric) {
		return nil, errors.New("sq8: the encoded quantizer has the wrong size")
	}
	values := make([]float32, len(data)/4)
	for i := range values {
		if values[i] = math.Float32frombits(binary.LittleEndian.Uint32(data[4*i:])); !finite(values[i]) {
			return nil, errRange
		}
	}
	if metric == Euclidean {
		return newEuclidean(values[:dim], values[dim]), nil
	}
	lo, step := values[:dim], values[dim:]
	for j := range dim {
		if step[j] <= 0 || !finite(1/step[j]) || !finite(lo[j]+maxCode*step[j]) {
			return nil, errRange
		}
	}
	return newQuantizer(dim, metric, lo, step), nil
}

func finite(x float32) bool { return x-x == 0 }
