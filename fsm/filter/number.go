package filter

import (
	"cmp"
	"strconv"
	"strings"
)

// decimal is a JSON number, exactly: 0.digits * 10^point. Nothing is rounded,
// and no number is too large.
type decimal struct {
	negative bool
	// digits runs from the first to the last nonzero digit, and may contain the dot. It is empty for zero.
	digits string
	// point is the decimal exponent. It is valid only if hugePoint is empty.
	point int64
	// hugePoint replaces point, as a decimal string, if the number's exponent has more than
	// maxExponentDigits digits.
	hugePoint string
}

// maxExponentDigits is the maximum number of exponent digits for which decimal.point is sure to fit in an
// int64.
const maxExponentDigits = 17

// parseDecimal reads a number that is valid JSON.
func parseDecimal(text string) decimal {
	i, negative := 0, false
	if text != "" && text[0] == '-' {
		i, negative = 1, true
	}
	first, last, dot := -1, -1, -1
	for ; i < len(text); i++ {
		switch c := text[i]; {
		case c >= '1' && c <= '9':
			if first < 0 {
				first = i
			}
			last = i
		case c == '.':
			dot = i
		case c != '0': // 'e' or 'E' starts the exponent.
			return newDecimal(negative, text[:i], first, last, dot).shift(text[i+1:])
		}
	}
	return newDecimal(negative, text, first, last, dot)
}

// newDecimal converts a mantissa to a decimal. first, last and dot are the indexes of its first nonzero
// digit, its last nonzero digit and its dot, or -1 if there is none.
func newDecimal(negative bool, mantissa string, first, last, dot int) decimal {
	if first < 0 {
		return decimal{} // zero has no sign
	}
	if dot < 0 {
		dot = len(mantissa)
	}
	point := dot - first
	if first > dot {
		point++
	}
	return decimal{negative: negative, digits: mantissa[first : last+1], point: int64(point)}
}

// shift returns d multiplied by 10^exponent, where exponent is the text after the "e" of a JSON number.
func (d decimal) shift(exponent string) decimal {
	digits := strings.TrimLeft(strings.TrimLeft(exponent, "+-"), "0")
	if digits == "" || d.digits == "" {
		return d
	}
	negative := exponent[0] == '-'
	if len(digits) <= maxExponentDigits {
		// ParseInt cannot fail on at most maxExponentDigits digits.
		n, _ := strconv.ParseInt(digits, 10, 64)
		if negative {
			n = -n
		}
		d.point += n
		return d
	}
	if negative {
		digits = "-" + digits
	}
	d.hugePoint = addSmall(digits, d.point)
	return d
}

// addSmall returns huge + n, where huge is a decimal integer of larger magnitude than n. It takes linear
// time, whereas math/big takes seconds to parse a million digits.
func addSmall(huge string, n int64) string {
	magnitude, negative := strings.CutPrefix(huge, "-")
	sign := ""
	if negative {
		sign, n = "-", -n
	}
	digits := []byte("0" + magnitude)
	for i := len(digits) - 1; i >= 0 && n != 0; i-- {
		n += int64(digits[i] - '0')
		digit := (n%10 + 10) % 10
		digits[i], n = '0'+byte(digit), (n-digit)/10
	}
	return sign + strings.TrimLeft(string(digits), "0")
}

// compare returns a negative number if d < e, zero if d == e, and a positive number if d > e.
func (d decimal) compare(e decimal) int {
	switch {
	case d.sign() != e.sign():
		return d.sign() - e.sign()
	case d.negative:
		return e.compareAbs(d)
	}
	return d.compareAbs(e)
}

func (d decimal) sign() int {
	switch {
	case d.digits == "":
		return 0
	case d.negative:
		return -1
	}
	return 1
}

// compareAbs compares the absolute values of d and e. It must not be called if exactly one of them is zero.
func (d decimal) compareAbs(e decimal) int {
	if d.hugePoint != "" || e.hugePoint != "" {
		if order := compareIntegers(d.pointText(), e.pointText()); order != 0 {
			return order
		}
	} else if d.point != e.point {
		if d.point < e.point {
			return -1
		}
		return 1
	}
	return compareDigits(d.digits, e.digits)
}

// pointText returns the exponent of d as a decimal string.
func (d decimal) pointText() string {
	if d.hugePoint != "" {
		return d.hugePoint
	}
	return strconv.FormatInt(d.point, 10)
}

// compareIntegers compares integers in decimal that have no leading zeros.
func compareIntegers(a, b string) int {
	byMagnitude := cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
	switch negativeA, negativeB := a[0] == '-', b[0] == '-'; {
	case negativeA && negativeB:
		return -byMagnitude
	case negativeA:
		return -1
	case negativeB:
		return 1
	}
	return byMagnitude
}

// compareDigits compares the digit strings a and b as the fractional parts of two numbers. Neither string
// may have trailing zeros.
func compareDigits(a, b string) int {
	i, j := 0, 0
	for {
		if i < len(a) && a[i] == '.' {
			i++
		}
		if j < len(b) && b[j] == '.' {
			j++
		}
		if i == len(a) || j == len(b) {
			return (len(a) - i) - (len(b) - j)
		}
		if a[i] != b[j] {
			return int(a[i]) - int(b[j])
		}
		i++
		j++
	}
}

// maxPlainDigits is how many digits the canonical form of a number writes without
// an exponent.
const maxPlainDigits = 21

// isPlainNumber reports whether a number is its own canonical form: it has no
// exponent, no more than maxPlainDigits digits and no zeros that could be left out,
// and it is not -0.
func isPlainNumber(text string) bool {
	digits := text
	if digits[0] == '-' {
		digits = digits[1:]
	}
	dot := -1
	for i := range len(digits) {
		switch c := digits[i]; {
		case c == '.':
			dot = i
		case c < '0' || c > '9':
			return false
		}
	}
	switch {
	case dot >= 0:
		count := len(digits) - 1
		if digits[0] == '0' {
			count--
		}
		return count <= maxPlainDigits && digits[len(digits)-1] != '0'
	case text == "-0":
		return false
	}
	return len(digits) <= maxPlainDigits
}

// appendNumber appends the canonical form of d. A number that fits in maxPlainDigits digits is written
// without an exponent. Any other number is written as an integer without trailing zeros, followed by an
// exponent. For example, 1.5e30 becomes 15e29.
func appendNumber(dst []byte, d decimal) []byte {
	if d.digits == "" {
		return append(dst, '0')
	}
	if d.negative {
		dst = append(dst, '-')
	}
	digits := strings.Replace(d.digits, ".", "", 1)
	count := int64(len(digits))
	switch {
	case d.hugePoint == "" && d.point >= count && d.point <= maxPlainDigits:
		dst = append(dst, digits...)
		return appendZeros(dst, d.point-count)
	case d.hugePoint == "" && d.point > 0 && d.point < count && count <= maxPlainDigits:
		dst = append(dst, digits[:d.point]...)
		dst = append(dst, '.')
		return append(dst, digits[d.point:]...)
	case d.hugePoint == "" && d.point <= 0 && count-d.point <= maxPlainDigits:
		dst = append(dst, "0."...)
		dst = appendZeros(dst, -d.point)
		return append(dst, digits...)
	}
	dst = append(dst, digits...)
	dst = append(dst, 'e')
	if d.hugePoint == "" {
		return strconv.AppendInt(dst, d.point-count, 10)
	}
	return append(dst, addSmall(d.hugePoint, -count)...)
}

func appendZeros(dst []byte, n int64) []byte {
	const zeros = "000000000000000000000" // maxPlainDigits zeros
	return append(dst, zeros[:n]...)
}
