package state

// Span is the half-open range of keys [From, To) in byte order.
type Span struct{ From, To string }

// End is greater than any key, because keys are valid UTF-8.
const End = "\xff"

// AllKeys is the span of all keys. It must not be modified.
var AllKeys = []Span{{To: End}}

// Prefix returns the span of the keys that begin with prefix.
func Prefix(prefix string) Span {
	if prefix == "" {
		return Span{To: End}
	}
	last := len(prefix) - 1
	// The increment cannot overflow, because UTF-8 never contains the byte 255.
	return Span{prefix, prefix[:last] + string([]byte{prefix[last] + 1})}
}

// Contains reports whether one of the spans contains key.
func Contains(spans []Span, key string) bool {
	for _, s := range spans {
		if s.From <= key && key < s.To {
			return true
		}
	}
	return false
}

// Without returns the parts of s that are not in cut.
func (s Span) Without(cut Span) (rest []Span) {
	for _, part := range []Span{{s.From, min(s.To, cut.From)}, {max(s.From, cut.To), s.To}} {
		if part.From < part.To {
			rest = append(rest, part)
		}
	}
	return rest
}
