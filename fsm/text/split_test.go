package text

import (
	"fmt"
	"hash/fnv"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/internal/chars"
)

// TestWordsNeverChange pins checksums of how all characters are split and folded. Nodes of different
// releases must agree on which items a delete by filter matches. If a checksum changes after an update of
// Go, fix the code, not the checksum.
func TestWordsNeverChange(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("splits a million texts")
	}
	var (
		current, legacy = fnv.New64a(), fnv.New64a()
		splitter        Splitter
	)
	for r := ' '; r <= unicode.MaxRune; r++ {
		if r == '"' || r == '\\' || !utf8.ValidRune(r) {
			continue
		}
		text := "a" + string(r) + "b"
		SplitLegacy(text, func(word string) { legacy.Write([]byte(`"` + word + `"`)) })
		if chars.IsAssigned(r) && !unicode.Is(unicode.Co, r) {
			text = strings.ReplaceAll("a_b _1_ _и_ か_ _\u200c_", "_", string(r))
		}
		splitter.Split(text, func(t *Token) { current.Write([]byte(`"` + t.Word + `"`)) })
	}
	if got := fmt.Sprintf("%x %x", legacy.Sum64(), current.Sum64()); got != "c4b8ef003dafc892 4c2aa702d5d5494" {
		t.Errorf("the sums are %s", got)
	}
}

// TestTokens checks the source text, the term and the positions of each token.
func TestTokens(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"Raft, in Go!":          "Raft=raft:0-1 in=in:1-2 Go=go:2-3",
		"¿MAÑANA? cafe\u0301™x": "MAÑANA=manana/mañana:0-1 cafe\u0301=cafe/café:1-2 x=x:2-3",
		"ﬁne CO₂ so\u00adfort":  "ﬁne=fine:0-1 CO=co:1-2 ₂=2:2-3 CO₂=co2/co\u200c2:1-3 so\u00adfort=sofort:3-4",
		"😀東京都、ｶﾞ go":            "東=東:0-1 東京=東京:1-1 京=京:1-2 都=都:2-3 京都=京都:3-3 ｶﾞ=が:3-4 go=go:4-5",
	} {
		var got []string
		(&Splitter{Offsets: true}).Split(text, func(t *Token) {
			got = append(got, fmt.Sprintf("%s=%s:%d-%d", text[t.From:t.To], strings.Replace(t.Term, spellingMark, "/", 1), t.Position, t.Next))
		})
		if strings.Join(got, " ") != want {
			t.Errorf("%q has the tokens\n%q, want\n%q", text, strings.Join(got, " "), want)
		}
	}
}

// FuzzSplit checks that Splitter.Offsets does not change the tokens, and that the offsets fall on character
// boundaries.
func FuzzSplit(f *testing.F) {
	f.Add("Straße 10² ﷺ ㍿ می\u200cروم ข้าว \u1100\u1161다 a" + strings.Repeat("\u0301", 40))
	f.Fuzz(func(t *testing.T, text string) {
		if !utf8.ValidString(text) {
			return
		}
		var with, without strings.Builder
		length := new(Splitter).Split(text, func(token *Token) { fmt.Fprintln(&without, token.Term, token.Position) })
		(&Splitter{Offsets: true}).Split(text, func(token *Token) {
			fmt.Fprintln(&with, token.Term, token.Position)
			if word, _ := SplitTerm(token.Term); word != token.Word || token.Next > length || token.From >= token.To ||
				!utf8.ValidString(text[token.From:token.To]) {
				t.Fatalf("%+q has the token %+v", text, token)
			}
		})
		if with.String() != without.String() {
			t.Fatalf("%+q has\n%s with offsets, and\n%s without", text, &with, &without)
		}
	})
}
