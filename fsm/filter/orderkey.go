package filter

import (
	"encoding/binary"
	"strings"
)

// An order key encodes a document's Place (its sort key) as bytes, such that byte order equals sort order.
// The encoding of one field value is never a prefix of another, so documents that agree in their leading
// fields have adjacent keys.

// MaxOrderKey is the length in bytes to which order keys are truncated. Two documents whose truncated keys
// are equal may still sort differently.
const MaxOrderKey = 128

// These type tags begin each field of an order key. The bytes of a descending field are inverted, unless
// the field is missing.
const (
	keyNull byte = iota + 1
	keyFalse
	keyTrue
	keyNegative
	keyZero
	keyPositive
	keyString
	keyComposite
	keyMissing = 0xff
)

// AppendOrderKey appends the order key of a document to dst. s must not sort by score.
func (s *Sort) AppendOrderKey(dst []byte, id, doc string) []byte {
	var buffer [maxEqualities + maxSort]string
	values := append(buffer[:0], make([]string, len(s.fields))...)
	findAll(values, s.queries, id, doc)
	return s.appendOrderKey(dst, values)
}

// appendOrderKey appends the order key for values, which belong to the first len(values) fields of s.
func (s *Sort) appendOrderKey(dst []byte, values []string) []byte {
	end := len(dst) + MaxOrderKey
	for i, value := range values {
		start := len(dst)
		dst = appendValueKey(dst, value)
		if s.fields[i].descending && value != "" {
			invert(dst[start:])
		}
		if len(dst) >= end {
			return dst[:end]
		}
	}
	return dst
}

// appendValueKey appends the order key encoding of one JSON value. Only its first MaxOrderKey bytes are
// sure to be correct.
func appendValueKey(dst []byte, value string) []byte {
	switch kindOf(value) {
	case kindNone:
		return append(dst, keyMissing)
	case kindNull:
		return append(dst, keyNull)
	case kindBool:
		if value == "true" {
			return append(dst, keyTrue)
		}
		return append(dst, keyFalse)
	case kindNumber:
		return appendNumberKey(dst, parseDecimal(value))
	case kindString:
		return appendTextKey(append(dst, keyString), textOf(value))
	}
	return append(dst, keyComposite)
}

// appendTextKey appends text and a terminating zero byte. The bytes 0 and 1 in text are escaped.
func appendTextKey(dst []byte, text string) []byte {
	for i := range min(len(text), MaxOrderKey) {
		if c := text[i]; c > 1 {
			dst = append(dst, c)
		} else {
			dst = append(dst, 1, c+1)
		}
	}
	return append(dst, 0)
}

// appendNumberKey appends the order key encoding of d: a sign tag, the exponent, one byte for each pair of
// digits (its value plus 1), and a terminating zero byte.
func appendNumberKey(dst []byte, d decimal) []byte {
	switch {
	case d.digits == "":
		return append(dst, keyZero)
	case d.negative:
		dst = append(dst, keyNegative)
	default:
		dst = append(dst, keyPositive)
	}
	start := len(dst)
	dst = appendPointKey(dst, d)
	digits := strings.Replace(d.digits[:min(len(d.digits), 2*MaxOrderKey)], ".", "", 1)
	for i := 0; i < len(digits); i += 2 {
		pair := 10 * (digits[i] - '0')
		if i+1 < len(digits) {
			pair += digits[i+1] - '0'
		}
		dst = append(dst, pair+1)
	}
	dst = append(dst, 0)
	if d.negative {
		invert(dst[start:])
	}
	return dst
}

// appendPointKey appends the exponent of d. A small exponent takes one byte, and a large exponent is
// written as length-prefixed digits.
func appendPointKey(dst []byte, d decimal) []byte {
	const small = 100
	if d.hugePoint == "" && -small <= d.point && d.point <= small {
		return append(dst, byte(0x80+d.point))
	}
	digits, negative := strings.CutPrefix(d.pointText(), "-")
	start := len(dst)
	dst = binary.BigEndian.AppendUint32(append(dst, 0xff), uint32(len(digits)))
	dst = append(dst, digits[:min(len(digits), MaxOrderKey)]...)
	if negative {
		invert(dst[start:])
	}
	return dst
}

func invert(key []byte) {
	for i := range key {
		key[i] = ^key[i]
	}
}
