package text

import (
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/kissvdb/kissvdb/internal/chars"
)

// The result of applying a log entry can depend on how text is split, so characters that package chars does not know
// are treated as separators. TestWordsNeverChange pins the result.

// role is what a character does in a word.
type role uint8

const (
	separator   role = iota // spaces, punctuation and symbols
	ignorable               // a character that is skipped without ending the word
	diacritic               // a mark that is dropped after normalization
	mark                    // a mark that is part of the spelling
	letter                  // a letter of a script with spaces
	unspaced                // a letter of a script without spaces
	digit                   // a decimal digit
	smallDigit              // a superscript, subscript, fraction or enclosed number
	smallLetter             // a superscript or subscript
	partBreak               // a boundary between the parts of a compound word
)

func (c role) isSmall() bool { return c == smallDigit || c == smallLetter }

const (
	zeroWidthSpace     = '\u200b'
	zeroWidthNonJoiner = '\u200c'
)

// character is the role of a character, and its folded form.
type character struct {
	folded rune
	role   role
}

// characterTable caches classify for the Basic Multilingual Plane.
type characterTable [1 << 16]character

var characters = sync.OnceValue(func() *characterTable {
	var table characterTable
	for r := range table {
		table[r] = classify(rune(r))
	}
	return &table
})

func (t *characterTable) lookup(r rune) character {
	if int(r) < len(t) {
		return t[r]
	}
	return classify(r)
}

// Characters whose role does not follow from their general category.
const (
	// otherSeparators holds the apostrophes that Unicode classifies as letters, the emoji ℹ, the Hangul
	// fillers and the zero-width space.
	otherSeparators = "ʹʺʻʼʽʾʿˈˮՙꞋꞌℹ\u115f\u1160\u3164\uffa0\u200b"
	// otherIgnorables holds the Arabic and N'Ko elongation characters, Armenian punctuation within words,
	// the combining grapheme joiner and the inherent vowels of Khmer.
	otherIgnorables = "\u0640\u07fa\u055b\u055c\u055e\u034f\u17b4\u17b5"
)

var unspacedScripts = []*unicode.RangeTable{
	unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Bopomofo, unicode.Yi,
	unicode.Thai, unicode.Lao, unicode.Khmer, unicode.Myanmar,
	unicode.Tai_Le, unicode.Tai_Tham, unicode.Tai_Viet, unicode.New_Tai_Lue, unicode.Javanese, unicode.Balinese,
	// These ranges cover Japanese characters such as 〆 and ー, which Unicode assigns to no particular
	// script.
	{R16: []unicode.Range16{{Lo: 0x3005, Hi: 0x30ff, Stride: 1}, {Lo: 0xff66, Hi: 0xff9f, Stride: 1}}},
}

func classify(r rune) character {
	switch {
	case !chars.IsAssigned(r) || strings.ContainsRune(otherSeparators, r) || unicode.Is(unicode.Me, r):
		return character{r, separator}
	case r == zeroWidthNonJoiner:
		return character{r, partBreak}
	case unicode.In(r, unicode.Cf, unicode.Variation_Selector) || strings.ContainsRune(otherIgnorables, r):
		return character{r, ignorable}
	case isDiacritic(r):
		return character{r, diacritic}
	case unicode.IsMark(r):
		return character{r, mark}
	case unicode.IsDigit(r):
		return character{foldDigit(r), digit}
	// Radicals count as letters, because text from PDF files may use them in place of ideographs.
	case !unicode.In(r, unicode.L, unicode.Nl, unicode.No, unicode.Radical):
		return character{r, separator}
	}
	switch decomposes := !norm.NFKC.IsNormalString(string(r)); {
	case unicode.Is(unicode.No, r) && decomposes:
		return character{r, smallDigit}
	case unicode.Is(unicode.No, r):
		return character{r, separator}
	case unicode.In(r, unspacedScripts...):
		return character{foldKana(r), unspaced}
	case unicode.Is(unicode.Lm, r) && decomposes:
		return character{r, smallLetter}
	}
	return character{foldLetter(r), letter}
}

// isDiacritic reports whether r is a mark that readers of its script often omit: an accent, or a
// vowel point of Hebrew, Arabic or Syriac. The voicing marks of kana are not diacritics.
func isDiacritic(r rune) bool {
	return unicode.IsMark(r) && r != '\u3099' && r != '\u309a' &&
		unicode.In(r, unicode.Inherited, unicode.Cyrillic, unicode.Hebrew, unicode.Arabic, unicode.Syriac)
}

// IsUnspaced reports whether word is in a script that is written without spaces, such as Chinese or Thai.
func IsUnspaced(word string) bool {
	first, _ := utf8.DecodeRuneInString(word)
	return characters().lookup(first).role == unspaced
}

func isArabic(r rune) bool { return unicode.Is(unicode.Arabic, r) }

// foldDigit returns the ASCII digit with the same value as r. Unicode assigns consecutive code points to
// the digits 0 to 9 of each script, so the value follows from the distance to the first digit.
func foldDigit(r rune) rune {
	first := r
	for unicode.IsDigit(first - 1) {
		first--
	}
	return '0' + (r-first)%10
}

// foldKana turns katakana into hiragana.
func foldKana(r rune) rune {
	if r >= 'ァ' && r <= 'ヶ' || r == 'ヽ' || r == 'ヾ' {
		return r - 'ァ' + 'ぁ'
	}
	return r
}

// foldLetter returns a letter in lower case and without diacritics.
func foldLetter(r rune) rune {
	// The round trip through upper case also unifies the two forms of sigma, and turns dotless i into i.
	r = unicode.ToLower(unicode.ToUpper(withoutDiacritics(r)))
	switch r {
	case 'ی', 'ى': // Persian yeh, and the Arabic letter that looks like it
		return 'ي'
	case 'ک':
		return 'ك'
	case 'ہ', 'ە': // Urdu heh, and the base of Persian ۀ
		return 'ه'
	case 'ٱ':
		return 'ا'
	}
	return r
}

func withoutDiacritics(r rune) rune {
	if unicode.Is(unicode.Cyrillic, r) && !strings.ContainsRune("ёЁѐЀѝЍ", r) {
		return r // й, ї and ў are separate letters of their alphabets, not accented forms.
	}
	decomposed := norm.NFD.String(string(r))
	base, size := utf8.DecodeRuneInString(decomposed)
	if strings.ContainsFunc(decomposed[size:], func(r rune) bool { return !isDiacritic(r) }) {
		return r
	}
	return base
}

// appendFolded appends the folded letter r to word. Latin letters that have no Unicode decomposition are
// replaced with their usual ASCII spelling. SplitLegacy also depends on this list.
func appendFolded(word []byte, r rune) []byte {
	if r < utf8.RuneSelf {
		return append(word, byte(r))
	}
	switch r {
	case 'ß':
		return append(word, "ss"...)
	case 'æ':
		return append(word, "ae"...)
	case 'œ':
		return append(word, "oe"...)
	case 'þ':
		return append(word, "th"...)
	case 'ø':
		return append(word, 'o')
	case 'đ', 'ð':
		return append(word, 'd')
	case 'ħ':
		return append(word, 'h')
	case 'ł':
		return append(word, 'l')
	case 'ŧ':
		return append(word, 't')
	}
	return utf8.AppendRune(word, r)
}
