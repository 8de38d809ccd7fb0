package chars

import (
	"hash/crc32"
	"strconv"
	"strings"
	"testing"
	"unicode"

	"golang.org/x/text/unicode/rangetable"
)

// TestResultsNeverChange pins the results for all characters. They are the results of Go 1.26's standard library, with
// which earlier releases have stored messages.
func TestResultsNeverChange(t *testing.T) {
	var all strings.Builder
	for r := range unicode.MaxRune + 1 {
		all.WriteRune(r)
	}
	text := all.String() + "\xff\xc3"
	got := Quote(text) + ToLower(text)
	if sum := crc32.ChecksumIEEE([]byte(got)); sum != 0x5396217b {
		t.Errorf("the results have the checksum %#x", sum)
	}
	if unicode.Version == unicodeVersion && got != strconv.Quote(text)+strings.ToLower(text) {
		t.Error("the results differ from the standard library's")
	}
}

// TestLaterCharacters fixes an earlier version, so that Go knows characters that the fixed version lacks.
func TestLaterCharacters(t *testing.T) {
	known := rangetable.Assigned("7.0.0")
	if got, want := quote("é🦊\n", known), `"é\U0001f98a\n"`; got != want {
		t.Errorf("the text is quoted as %s, want %s", got, want)
	}
	// The second letter is from a later version, and the third has got its lower case in a later version.
	if got, want := toLower("É\u1c90\u13a0", known), "é\u1c90\u13a0"; got != want {
		t.Errorf("the lower case is %+q, want %+q", got, want)
	}
}
