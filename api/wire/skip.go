package wire

import (
	"bytes"
	"strings"
)

// SkipSpace returns the index of the first byte of b, at or after i, that is not JSON white space.
func SkipSpace(b []byte, i int) int {
	for i < len(b) && b[i] <= ' ' && isSpace(b[i]) {
		i++
	}
	return i
}

func isSpace(c byte) bool { return c == ' ' || c == '\n' || c == '\r' || c == '\t' }

// LeadingValue returns the JSON value with which text begins, or nil if there is none or if it does not end. It looks
// only for the end of the value, so it accepts much that is not JSON.
func LeadingValue(text []byte) []byte {
	switch {
	case len(text) == 0:
		return nil
	case text[0] == '"':
		return leadingString(text)
	case text[0] == '{' || text[0] == '[':
		return leadingComposite(text)
	}
	end := 0
	for end < len(text) && strings.IndexByte(",]}"+Space, text[end]) < 0 {
		end++
	}
	if end == 0 {
		return nil
	}
	return text[:end]
}

// leadingComposite is LeadingValue for a text that begins with a bracket or a brace.
func leadingComposite(text []byte) []byte {
	for i, depth := 0, 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			quoted := leadingString(text[i:])
			if quoted == nil {
				return nil
			}
			i += len(quoted) - 1
		case '{', '[':
			depth++
		case '}', ']':
			if depth--; depth == 0 {
				return text[:i+1]
			}
		}
	}
	return nil
}

// leadingString is LeadingValue for a text that begins with a quote.
func leadingString(text []byte) []byte {
	for end := 1; ; end++ {
		n := bytes.IndexByte(text[end:], '"')
		if n < 0 {
			return nil
		}
		end += n
		backslashes := 0
		for text[end-1-backslashes] == '\\' {
			backslashes++
		}
		if backslashes%2 == 0 {
			return text[:end+1]
		}
	}
}
