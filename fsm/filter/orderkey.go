package filter

import (
	"encoding/binary"
	"strings"
)

// An order key encodes the Place of a document in bytes that compare like it. No field's encoding
// is a prefix of another, so the keys that begin with some values are adjacent.

// MaxOrderKey is the length at which order keys are cut. Documents whose keys are equal and of this
// length may have different places.
const MaxOrderKey = 128

// The first byte of a field. A descending field is inverted, unless it is missing.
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

// AppendOrderKey appends the order key of a document. s must not be by score.
func (s *Sort) AppendOrderKey(dst []byte, id, doc string) []byte {
	var buffer [maxEqualities + maxSort]string
	values := append(buffer[:0], make([]string, len(s.fields))...)
	findAll(values, s.queries, id, doc)
	return s.appendOrderKey(dst, values)
}

// appendOrderKey appends the key of the values of the first fields.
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

// appendValueKey appends the key of a value. Beyond MaxOrderKey bytes, it may be incomplete.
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

// appendTextKey appends text and a zero. The bytes 0 and 1 in it are escaped.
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

// appendNumberKey appends the sign, the position of the point, each pair of digits plus 1, and a zero.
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

// appendPointKey appends the position of a number's point: in one byte, or else with its length.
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
