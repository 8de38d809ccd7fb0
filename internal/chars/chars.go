// Package chars treats characters by the tables of one fixed version of Unicode. Code whose results must be equal on
// all nodes uses it instead of the standard library, whose tables follow the version of Go with which a node was built.
package chars

import (
	"strconv"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/rangetable"
)

// unicodeVersion is the version that all releases use.
const unicodeVersion = "15.0.0"

var assigned = sync.OnceValue(func() *unicode.RangeTable { return rangetable.Assigned(unicodeVersion) })

// IsAssigned reports whether the fixed version has the character r.
func IsAssigned(r rune) bool { return unicode.Is(assigned(), r) }

// In is like unicode.In, but returns false for the characters of later versions.
func In(r rune, ranges ...*unicode.RangeTable) bool { return unicode.In(r, ranges...) && IsAssigned(r) }

// Quote is like strconv.Quote, but escapes all characters of later versions.
func Quote(s string) string { return quote(s, assigned()) }

func quote(s string, known *unicode.RangeTable) string {
	var b strings.Builder
	b.WriteByte('"')
	for s != "" {
		r, size := utf8.DecodeRuneInString(s)
		quoted := strconv.QuoteToASCII(s[:size])
		if unicode.Is(known, r) {
			quoted = strconv.Quote(s[:size])
		}
		b.WriteString(quoted[1 : len(quoted)-1])
		s = s[size:]
	}
	b.WriteByte('"')
	return b.String()
}

// ToLower is like strings.ToLower, but ignores the pairs of letters that later versions have completed.
func ToLower(s string) string { return toLower(s, assigned()) }

func toLower(s string, known *unicode.RangeTable) string {
	return strings.Map(func(r rune) rune {
		if lower := unicode.ToLower(r); unicode.Is(known, r) && unicode.Is(known, lower) {
			return lower
		}
		return r
	}, s)
}
