package text

import (
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// normalized holds the NFKC form of a text. Symbols and superscripts are handled before the normalization,
// which would otherwise turn ™ into the letters "TM" and merge a superscript with the preceding word. The
// parts of a word such as CO₂ are separated by zeroWidthNonJoiner.
type normalized struct {
	text string
	// origins maps each byte of text to its byte range in the input. It is filled only on request.
	origins []span
	buffer  []byte
}

// span is a range of bytes.
type span struct{ from, to int }

// set normalizes text. If withOrigins is set, it also fills n.origins, counting input positions from
// offset.
func (n *normalized) set(text string, offset int, withOrigins bool) {
	var (
		table    = characters()
		previous = separator // the role of the character in the variable base
		base     rune        // the last character that is not a combining mark
	)
	n.buffer, n.origins = n.buffer[:0], n.origins[:0]
	for i, r := range text {
		origin := span{offset + i, offset + i + utf8.RuneLen(r)}
		role := table.lookup(r).role
		switch {
		// The zero-width non-joiner marks the parts of a compound only in Arabic script (Persian and Urdu).
		case role == ignorable, role == partBreak && !isArabic(base):
			continue
		case role == mark || role == diacritic:
		case role == separator && r != zeroWidthSpace:
			r = ' '
		case role == digit && previous == smallDigit, role == smallDigit && previous == digit:
			// Insert a space, so that "10²" does not become "102".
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

// mapOrigins converts n.origins, which is indexed by the bytes of n.buffer, to be indexed by the bytes of
// n.text. It works on one normalization segment at a time.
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

// padded appends copies of origin until origins has length n.
func padded(origins []span, n int, origin span) []span {
	for len(origins) < n {
		origins = append(origins, origin)
	}
	return origins
}
