package embedding

import (
	"iter"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/cespare/xxhash/v2"
)

// A boundary is a text at which a passage may end, in the two parts before and after the cut.
type boundary struct{ before, after string }

// boundaries lists the kinds of boundaries from the best to the worst: sections of Markdown, paragraphs, sentences,
// lines and words.
var boundaries = [][]boundary{
	{{"\n\n", "#"}, {"\n\r\n", "#"}},
	{{"\n", "\n"}, {"\n", "\r\n"}},
	{{".", " "}, {".", "\n"}, {".", "\r"}, {"?", " "}, {"!", " "}, {"。", ""}, {"？", ""}, {"！", ""}, {"।", ""}},
	{{"\n", ""}},
	{{" ", ""}, {"\t", ""}, {"，", ""}, {"、", ""}},
}

// rankedBytes is the length of the text after a boundary that decides the boundary's rank.
const rankedBytes = 32

// split yields consecutive parts of text that have at most limit bytes, without the white space around them. limit
// must be at least minPassageBytes.
//
// Stored passages are checked against the result, so a release that changes it has to rebuild all indexes.
func split(text string, limit int) iter.Seq[string] {
	return func(yield func(string) bool) {
		for rest := strings.TrimSpace(text); rest != ""; {
			end := passageEnd(rest, limit)
			if !yield(strings.TrimRightFunc(rest[:end], unicode.IsSpace)) {
				return
			}
			rest = strings.TrimLeftFunc(rest[end:], unicode.IsSpace)
		}
	}
}

// passageEnd returns the length of the first passage of text.
func passageEnd(text string, limit int) int {
	if len(text) <= limit {
		return len(text)
	}
	for _, kind := range boundaries {
		if end := bestCut(text, limit/4, limit, kind); end > 0 {
			return end
		}
	}
	return runeStart(text, limit)
}

// runeStart returns the position of the character that contains the byte text[at]. at must be at least utf8.UTFMax.
func runeStart(text string, at int) int {
	start := at
	for start > at-utf8.UTFMax && !utf8.RuneStart(text[start]) {
		start--
	}
	return start
}

// bestCut returns the position of the boundary with the highest rank between from and to, or zero if there is none.
// The rank is a hash of the text that follows. It does not depend on the position, so most cuts stay where they are
// when an edit shifts the text.
func bestCut(text string, from, to int, kind []boundary) (best int) {
	var bestRank uint64
	for _, b := range kind {
		window, pattern := text[:min(to+len(b.after), len(text))], b.before+b.after
		for cut := from; ; {
			skipped := strings.Index(window[cut:], pattern)
			if skipped < 0 {
				break
			}
			cut += skipped + len(b.before)
			if rank := xxhash.Sum64String(text[cut:min(cut+rankedBytes, len(text))]); rank >= bestRank {
				best, bestRank = cut, rank
			}
		}
	}
	return best
}
