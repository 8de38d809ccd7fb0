package filter

import (
	"cmp"
	"math"
	"strconv"
)

// operand is the right side of a comparison. Only numbers and strings are ordered.
type operand struct {
	kind   kind
	number decimal
	text   string
	rank   rank
}

func newOperand(value string) operand {
	o := operand{kind: kindOf(value), rank: rankOf(canonical(value))}
	switch o.kind {
	case kindNumber:
		o.number = parseDecimal(value)
	case kindString:
		o.text = textOf(value)
	}
	return o
}

// compare compares value with the operand. order is negative if value is less, and ok is false if the two
// are not comparable.
func (o *operand) compare(value string) (order int, ok bool) {
	if kindOf(value) != o.kind {
		return 0, false
	}
	switch o.kind {
	case kindNumber:
		return parseDecimal(value).compare(o.number), true
	case kindString:
		return cmp.Compare(textOf(value), o.text), true
	}
	return 0, false
}

// rank is an order-preserving 64-bit abbreviation of a value. If two comparable values have different
// ranks, the ranks give their order; otherwise the values must be compared in full. The two highest bits
// encode the type.
type rank uint64

const (
	rankNone   rank = 0 // neither a number nor a string
	rankNumber rank = 1 << rankShift
	rankText   rank = 2 << rankShift

	rankShift = 62
)

// rankOf returns the rank of a value in its canonical form.
func rankOf(form string) rank {
	switch kindOf(form) {
	case kindNumber:
		// Rounding to float64 preserves the order. Numbers that are out of range become infinite or zero,
		// so the error can be ignored.
		f, _ := strconv.ParseFloat(form, 64)
		bits := math.Float64bits(f)
		if bits>>63 != 0 {
			bits = ^bits
		} else {
			bits |= 1 << 63
		}
		return rankNumber | rank(bits>>2)
	case kindString:
		text, word := textOf(form), uint64(0)
		for i := range 8 {
			word <<= 8
			if i < len(text) {
				word |= uint64(text[i])
			}
		}
		return rankText | rank(word>>2)
	}
	return rankNone
}

// decideByRank tries to evaluate the comparison nd from r alone, the 64-bit abbreviation of a value.
// decided is false if the full value must be compared.
func (nd *node) decideByRank(r rank) (holds, decided bool) {
	if nd.op == opRange {
		holds, decided = true, true
		for i := range nd.children {
			one, known := nd.children[i].decideByRank(r)
			if known && !one {
				return false, true
			}
			decided = decided && known
		}
		return holds, decided
	}
	operand := nd.operand.rank
	switch {
	case operand == rankNone || r>>rankShift != operand>>rankShift:
		return false, true
	case r == operand:
		return false, false
	}
	return nd.acceptsOrder(cmp.Compare(r, operand)), true
}
