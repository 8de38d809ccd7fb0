package filter

import "strconv"

const (
	nowOperator     = "$now"
	literalOperator = "$literal"

	// maxNowOffset limits the operand of $now, so that adding the store's time to it cannot overflow.
	maxNowOffset = 1 << 53
)

// resolver replaces each {"$now": MS} in compact JSON with the number now + MS.
type resolver struct {
	now int64
	// literals enables replacing {"$literal": V} with V. Nothing inside V is resolved.
	literals bool
	// resolved counts the $now objects replaced so far.
	resolved int
	err      error
}

// resolve returns value with its $now and, if enabled, its $literal objects replaced.
func (r *resolver) resolve(value string) string {
	if kind := kindOf(value); kind != kindObject && kind != kindArray {
		return value
	}
	return string(r.append(make([]byte, 0, len(value)+16), &scanner{text: value}))
}

// append consumes the next value of s and appends its resolved form to dst.
func (r *resolver) append(dst []byte, s *scanner) []byte {
	open := s.peek()
	if open != '{' && open != '[' {
		return append(dst, s.value()...)
	}
	dst = append(dst, open)
	empty := len(dst)
	for s.next() {
		start, name := s.at, ""
		if open == '{' {
			name = s.name()
		}
		if name != nowOperator && (name != literalOperator || !r.literals) {
			dst = r.append(append(appendComma(dst, empty), s.text[start:s.at]...), s)
			continue
		}
		operand := s.value()
		if len(dst) > empty || s.next() {
			r.err, s.at = invalid("%s must be the only member of its object", name), len(s.text)
		}
		if name == literalOperator {
			return append(dst[:empty-1], operand...)
		}
		ms, err := strconv.ParseInt(operand, 10, 64)
		if err != nil || ms > maxNowOffset || ms < -maxNowOffset {
			r.err = invalid(`%s takes whole milliseconds from now, such as {"%[1]s":0}, not %s`,
				nowOperator, clip(operand))
		}
		r.resolved++
		return strconv.AppendInt(dst[:empty-1], r.now+ms, 10)
	}
	// In ASCII, both '}' and ']' come two places after their opening bracket.
	return append(dst, open+2)
}

// HasNow reports whether the filter has a comparison with $now. Only updates replace $now with a time.
func (f *Filter) HasNow() bool { return f != nil && f.hasNow }
