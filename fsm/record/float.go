package record

import (
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"unsafe"
)

// AppendVector appends the values of v to dst in little endian, 4 bytes each.
func AppendVector(dst []byte, v []float32) []byte {
	n := len(dst)
	dst = slices.Grow(dst, 4*len(v))[:n+4*len(v)]
	if littleEndian() {
		copy(dst[n:], bytesOf(v))
		return dst
	}
	for i, f := range v {
		binary.LittleEndian.PutUint32(dst[n+4*i:], math.Float32bits(f))
	}
	return dst
}

// DecodeVector decodes b, which AppendVector has produced, and appends the values to dst.
func DecodeVector(dst []float32, b []byte) []float32 {
	n, values := len(dst), len(b)/4
	dst = slices.Grow(dst, values)[:n+values]
	if littleEndian() {
		copy(bytesOf(dst[n:]), b)
		return dst
	}
	for i := range values {
		dst[n+i] = math.Float32frombits(binary.LittleEndian.Uint32(b[4*i:]))
	}
	return dst
}

// littleEndian reports whether this machine uses the byte order of the encoding. The
// compiler evaluates it.
func littleEndian() bool { return binary.NativeEndian.Uint16([]byte{1, 0}) == 1 }

// bytesOf returns a byte slice that shares the memory of v.
func bytesOf(v []float32) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(v))), 4*len(v))
}

// FiniteVector reports whether the encoded vector b contains no NaN and no infinity.
func FiniteVector(b []byte) bool {
	// NaN and infinity are the only floats with all exponent bits set. Only for them does adding the lowest
	// exponent bit carry into the sign bit, which the mask has cleared.
	const exponent, lowest, sign = 0x7f800000_7f800000, 0x00800000_00800000, 0x80000000_80000000
	if len(b)%4 != 0 {
		return false
	}
	var carry uint64
	for ; len(b) >= 8; b = b[8:] {
		carry |= binary.LittleEndian.Uint64(b)&exponent + lowest
	}
	if len(b) == 4 {
		carry |= uint64(binary.LittleEndian.Uint32(b))&exponent + lowest
	}
	return carry&sign == 0
}

// AppendFloat32 appends f as the shortest JSON number that reads back as the same
// float32, like encoding/json. f must be finite. The text is the same in every release, because an event has the same
// bytes on every node.
func AppendFloat32(dst []byte, f float32) []byte {
	abs := math.Abs(float64(f))
	if abs == 0x1p-12 {
		// This number lies halfway between its two shortest texts. Go 1.26 chose the upper text, and later versions do not.
		return strconv.AppendFloat(dst, math.Copysign(0.00024414063, float64(f)), 'f', -1, 64)
	}
	format := byte('f')
	if abs != 0 && (float32(abs) < 1e-6 || float32(abs) >= 1e21) {
		format = 'e'
	}
	dst = strconv.AppendFloat(dst, float64(f), format, -1, 32)
	// strconv pads exponents to two digits. Shorten e-07 to e-7.
	if n := len(dst); format == 'e' && dst[n-4] == 'e' && dst[n-3] == '-' && dst[n-2] == '0' {
		dst[n-2] = dst[n-1]
		dst = dst[:n-1]
	}
	return dst
}
