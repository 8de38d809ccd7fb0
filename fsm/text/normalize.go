package text

import (
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// normalized is the NFKC form of a text, after what that form would hide was handled: ™ would
// become letters, and a superscript part of the word before it. The parts of a compound end with
// zeroWidthNonJoiner.
type normalized struct {
	text    string
	origins []span // of each byte of text, if they were requested
	buffer  []byte
}

// span is a range of bytes.
type span struct{ from, to int }

// set normalizes a text, whose first byte has an offset.
func (n *normalized) set(text string, offset int, withOrigins bool) {
	var (
		table    = characters()
		previous = separator // the role of base
		base     rune        // the last character that is no mark
	)
	n.buffer, n.origins = n.buffer[:0], n.origins[:0]
	for i, r := range text {
		origin := span{offset + i, offset + i + utf8.RuneLen(r)}
		role := table.lookup(r).role
		switch {
		case role == ignorable, role == partBreak && !isArabic(base): // only Persian and Urdu join words by it
			continue
		case role == mark || role == diacritic:
		case role == separator && r != zeroWidthSpace:
			r = ' '
		case role == digit && previous == smallDigit, role == smallDigit && previous == digit: // 10² is not 102
			n.buffer = append(n.buffer, ' ')
		case role.isSmall() != previous.isSmall():
			n.buffer = utf8.AppendRune(n.buffer, zeroWidthNonJoiner)
		}
		n.buffer = utf8.AppendRune(n.buffer, r)
		if withOrigins {
			n.origins = padded(n.origins, len(n.buffer), origin)
		}
		if role != mark && role != diacritic {
			previous, base = role, r
		}
	}
	if n.text = norm.NFKC.String(view(n.buffer)); withOrigins && n.text != view(n.buffer) {
		n.mapOrigins()
	}
}

// mapOrigins turns the origins of the buffer into those of the text, segment by segment.
func (n *normalized) mapOrigins() {
	var (
		origins []span
		last    span
	)
	for i := 0; i < len(n.buffer); {
		end := i + max(1, norm.NFKC.NextBoundary(n.buffer[i:], true))
		last = span{n.origins[i].from, n.origins[end-1].to}
		origins, i = padded(origins, len(origins)+len(norm.NFKC.Bytes(n.buffer[i:end])), last), end
	}
	n.origins = padded(origins, len(n.text), last)
}

// padded appends origin to origins until there are n.
func padded(origins []span, n int, origin span) []span {
	for len(origins) < n {
		origins = append(origins, origin)
	}
	return origins
}
