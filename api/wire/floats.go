package wire

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
	"strconv"
)

// Parsing a vector is most of the work of an insert or a search before it reaches the
// store, so it is done here in a single pass.

// AppendFloats appends the numbers of the JSON array at the start of b to dst, each as the nearest float32
// in little endian. It returns the length in bytes of the array's text. The length is 0 if the array is
// invalid or empty, has more elements than limit, or has a number outside the range of float32; the caller
// must then find the exact error itself.
func AppendFloats(dst, b []byte, limit int) (out []byte, length int) {
	if len(b) == 0 || b[0] != '[' {
		return dst, 0
	}
	out = dst
	i := 1
	for n := range limit {
		i = SkipSpace(b, i)
		var f float32
		var size int
		if len(b)-i >= floatWindow {
			f, size = shortFloat((*[floatWindow]byte)(b[i:]))
		}
		if size == 0 {
			if f, size = leadingFloat(b[i:]); size == 0 {
				break
			}
		}
		if n%64 == 0 {
			out = slices.Grow(out, 4*64)
		}
		out = binary.LittleEndian.AppendUint32(out, math.Float32bits(f))
		i = SkipSpace(b, i+size)
		if i < len(b) && b[i] == ',' {
			i++
			continue
		}
		if i < len(b) && b[i] == ']' {
			return out, i + 1
		}
		break
	}
	return dst, 0
}

// leadingFloat parses the JSON number at the start of b, and returns the nearest float32 and the length of
// the number. The length is 0 if there is no number or it is out of range. Like strconv.ParseFloat, it
// rounds only once, with ties to even.
func leadingFloat(b []byte) (f float32, length int) {
	length = leadingNumber(b)
	if length == 0 {
		return 0, 0
	}
	exact, err := strconv.ParseFloat(string(b[:length]), 32)
	if err != nil {
		return 0, 0
	}
	return float32(exact), length
}

const (
	// floatWindow is the number of bytes that shortFloat may read: a sign, a digit, the decimal point and
	// three 8-byte words, rounded up to a power of two.
	floatWindow = 32
	// shortDigits is the maximum number of digits after "0." that always fit in a uint64.
	shortDigits = 19
)

// shortFloat is a fast path for leadingFloat. It handles numbers with one digit before the decimal point, 1
// to shortDigits digits after it and no exponent, which covers nearly all numbers that clients send. It
// returns the length 0 for other numbers, and for numbers too close to the midpoint of two float32s.
//
// The digits are converted to a float64, which is multiplied by a power of ten. The conversion, the power
// and the multiplication each have an error of at most half a unit in the last place, so the product is off
// by less than 4 units. Rounding the product to float32 gives the same result as rounding the exact number,
// unless a midpoint lies between the two. At a midpoint, the 29 dropped bits are a 1 followed by zeros. See
// Clinger, How to Read Floating Point Numbers Accurately, 1990.
func shortFloat(b *[floatWindow]byte) (f float32, length int) {
	i := 0
	if b[0] == '-' {
		i = 1 // This if statement compiles without a branch. The CPU could not predict a branch on the sign.
	}
	sign := uint32(i) << 31
	whole := uint64(b[i] - '0')
	if whole > 9 || b[i+1] != '.' {
		return 0, 0
	}
	n := whole
	i += 2
	digits := 0
	word := binary.LittleEndian.Uint64(b[i:]) ^ eightZeros
	nonDigits := nonDigitMask(word)
	if nonDigits == 0 {
		n = n*1e8 + parseEight(word)
		word = binary.LittleEndian.Uint64(b[i+8:]) ^ eightZeros
		nonDigits = nonDigitMask(word)
		digits = 8
		if nonDigits == 0 {
			n = n*1e8 + parseEight(word)
			word = binary.LittleEndian.Uint64(b[i+16:]) ^ eightZeros
			nonDigits = nonDigitMask(word)
			digits = 16
		}
	}
	rest := uint(bits.TrailingZeros64(nonDigits)) / 8
	n = n*powers10[rest] + parseEight(word<<(64-8*rest))
	digits += int(rest)
	i += digits
	if uint(digits-1) >= shortDigits || digits == shortDigits && whole > 0 || b[i&(floatWindow-1)]|0x20 == 'e' {
		return 0, 0
	}
	x := float64(n) * inverse10[digits]
	const dropped, midpoint, margin = 1<<29 - 1, 1 << 28, 4
	if math.Float64bits(x)&dropped-(midpoint-margin) <= 2*margin {
		return 0, 0
	}
	return math.Float32frombits(math.Float32bits(float32(x)) | sign), i
}

// powers10[i] is 10^i, and inverse10[i] is 10^-i.
var (
	powers10  = [...]uint64{1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8}
	inverse10 = [shortDigits + 1]float64{1e0, 1e-1, 1e-2, 1e-3, 1e-4, 1e-5, 1e-6, 1e-7, 1e-8, 1e-9,
		1e-10, 1e-11, 1e-12, 1e-13, 1e-14, 1e-15, 1e-16, 1e-17, 1e-18, 1e-19}
)

// eightZeros is eight ASCII zeros. XOR with it turns ASCII digits into their values and
// all other bytes into values above 9.
const eightZeros = 0x3030303030303030

// nonDigitMask returns a mask that has the highest bit set in each byte of word that is greater than 9.
// Adding 118 (0x76) to the low 7 bits of a byte carries into the highest bit exactly if they exceed 9. The
// OR with word covers bytes whose highest bit is already set.
func nonDigitMask(word uint64) uint64 {
	return (word&0x7f7f7f7f7f7f7f7f + 0x7676767676767676 | word) & 0x8080808080808080
}

// parseEight returns the number whose decimal digits are the bytes of word, with the first digit in the
// lowest byte. It combines neighboring digits into pairs, and then combines the four pairs.
func parseEight(word uint64) uint64 {
	const pairs = 0x000000ff000000ff
	word = word*10 + word>>8
	return (word&pairs*(100+1000000<<32) + word>>16&pairs*(1+10000<<32)) >> 32
}

// leadingNumber returns the length of the JSON number at the start of b; 0 if there is
// none.
func leadingNumber(b []byte) int {
	whole := 0
	if len(b) > 0 && b[0] == '-' {
		whole = 1
	}
	i := skipDigits(b, whole)
	if i == whole || b[whole] == '0' && i > whole+1 {
		return 0
	}
	if i < len(b) && b[i] == '.' {
		point := i + 1
		if i = skipDigits(b, point); i == point {
			return 0
		}
	}
	if i < len(b) && b[i]|0x20 == 'e' {
		exponent := i + 1
		if exponent < len(b) && (b[exponent] == '-' || b[exponent] == '+') {
			exponent++
		}
		if i = skipDigits(b, exponent); i == exponent {
			return 0
		}
	}
	return i
}

func skipDigits(b []byte, i int) int {
	for i < len(b) && isDigit(b[i]) {
		i++
	}
	return i
}

func isDigit(c byte) bool { return c-'0' <= 9 }
