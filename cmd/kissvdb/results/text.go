package results

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/mattn/go-runewidth"
)

// Count returns a number with an English noun, which is given in the singular: "1 entry",
// "2 entries".
func Count[N ~int | ~int64 | ~uint64](n N, noun string) string {
	switch last := len(noun) - 1; {
	case n == 1:
	case noun[last] == 'y' && !strings.Contains("aeiou", noun[last-1:last]):
		noun = noun[:last] + "ies"
	case noun[last] == 's' || noun[last] == 'x' || strings.HasSuffix(noun, "ch"):
		noun += "es"
	default:
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

// Printable escapes the characters that a terminal would interpret instead of displaying,
// such as control characters and bidirectional overrides. It uses JSON escapes, so JSON
// text keeps its value.
func Printable(text string) string { return escape(text, "") }

// escape is like Printable, but keeps the characters in except.
func escape(text, except string) string {
	isUnprintable := func(r rune) bool { return isUnprintable(r) && !strings.ContainsRune(except, r) }
	if !strings.ContainsFunc(text, isUnprintable) {
		return text
	}
	var b strings.Builder
	for _, r := range text {
		switch {
		case !isUnprintable(r):
			b.WriteRune(r)
		case r == '\n':
			b.WriteString(`\n`)
		case r == '\t':
			b.WriteString(`\t`)
		case r == '\r':
			b.WriteString(`\r`)
		default:
			for _, unit := range utf16.Encode([]rune{r}) {
				fmt.Fprintf(&b, `\u%04x`, unit)
			}
		}
	}
	return b.String()
}

// isUnprintable reports whether r must be escaped because a terminal might not display it. The zero-width
// joiner and non-joiner count as printable, because they are part of words and emoji.
func isUnprintable(r rune) bool {
	const zeroWidthNonJoiner, zeroWidthJoiner = '\u200c', '\u200d'
	return r == utf8.RuneError ||
		r != zeroWidthJoiner && r != zeroWidthNonJoiner && unicode.In(r, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp)
}

// width returns the number of terminal columns that text occupies.
func width(text string) int { return runewidth.StringWidth(text) }

// truncate shortens text to at most limit terminal columns. Zero means no limit.
func truncate(text string, limit int) string {
	if limit == 0 || len(text) <= limit {
		return text
	}
	return runewidth.Truncate(text, limit, "…")
}
