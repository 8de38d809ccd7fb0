package text

import (
	"strings"
	"sync"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/kissvdb/kissvdb/internal/chars"
)

// SplitLegacy calls visit for each word of text, by the rules of record format 5. Each word is valid only
// during the call. Deletes stored in that format depend on this function, so its behavior must not change,
// even where it is wrong.
func SplitLegacy(text string, visit func(word string)) {
	word := make([]byte, 0, 64)
	end := func() {
		if len(word) > 0 {
			visit(view(word))
		}
		word = word[:0]
	}
	// previous is the previous character if it belongs to a script without spaces, and legacySeparator
	// otherwise.
	previous := legacySeparator
	table := legacyTable()
	for _, r := range norm.NFKC.String(strings.Map(blankUnassigned, text)) {
		if int(r) < len(table) {
			r = table[r]
		} else {
			r = legacyFold(r)
		}
		switch {
		case r == legacyAccent:
			continue
		case r == legacySeparator:
			end()
		case isLegacyUnspaced(r):
			end()
			if previous != legacySeparator {
				word = appendFolded(appendFolded(word, previous), r)
				end()
			}
			word = appendFolded(word, r)
			end()
			previous = r
			continue
		default:
			word = appendFolded(word, r)
		}
		previous = legacySeparator
	}
	end()
}

// blankUnassigned replaces a character of a later version of Unicode, which normalization might turn into letters.
func blankUnassigned(r rune) rune {
	if chars.IsAssigned(r) {
		return r
	}
	return ' '
}

func isLegacyUnspaced(r rune) bool {
	return r >= 0x0E00 && (r < 0x0F00 || r >= 0x1000 && r < 0x10A0 || r >= 0x1780 && r < 0x1800 ||
		r >= 0x3005 && r < 0xA000 || r >= 0x20000)
}

// legacyFold returns these values for characters that are neither letters nor digits.
const (
	legacySeparator rune = -1
	legacyAccent    rune = -2
)

// legacyTable caches legacyFold for the Basic Multilingual Plane.
var legacyTable = sync.OnceValue(func() []rune {
	all := make([]rune, 1<<16)
	for r := range all {
		all[r] = legacyFold(rune(r))
	}
	return all
})

// legacyFold returns a letter or digit in lower case and without accents. It treats every mark whose
// combining class is above lastLetterMark as an accent.
func legacyFold(r rune) rune {
	const lastLetterMark = 9
	form := norm.NFKD.PropertiesString(string(r))
	switch {
	case !chars.IsAssigned(r):
		return legacySeparator
	case form.CCC() > lastLetterMark || unicode.Is(unicode.Cf, r):
		return legacyAccent
	case !unicode.In(r, unicode.L, unicode.M, unicode.Nd):
		return legacySeparator
	}
	base, decomposition := r, string(form.Decomposition())
	for i, part := range decomposition {
		if i == 0 {
			base = part
		} else if norm.NFKD.PropertiesString(decomposition[i:]).CCC() <= lastLetterMark {
			base = r
			break
		}
	}
	return unicode.ToLower(unicode.ToUpper(base))
}
