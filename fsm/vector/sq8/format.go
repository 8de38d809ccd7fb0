package sq8

import (
	"encoding/binary"
	"errors"
	"math"
)

// AppendBinary appends dim values lo and dim values step or, for Euclidean, the dim values of
// the centre and the radius. Each is a float32, little endian.
func (q *Quantizer) AppendBinary(dst []byte) []byte {
	parts := [][]float32{q.lo, q.step[:len(q.lo)]}
	if q.metric == Euclidean {
		parts = [][]float32{q.centre, {q.radius}}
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
		return nil, errors.New("sq8: the ranges have another size")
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
