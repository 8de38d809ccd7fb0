package text

import "strings"

const (
	// maxNameBytes is the length up to which words are also joined across spaces.
	maxNameBytes = 64
	// maxJoinedBytes is the length above which a word is not joined.
	maxJoinedBytes = 32

	// joinMark begins the term of a Joined token, which so equals no word and begins with none.
	joinMark = "\x01"
	digits   = "0123456789"
)

// SplitJoined returns the word that a Joined token stands for, and the first of its two parts. ok is
// false for the terms of other tokens.
func SplitJoined(term string) (word, first string, ok bool) {
	if term, ok = strings.CutPrefix(term, joinMark); ok {
		word, first = SplitTerm(term)
	}
	return word, first, ok
}

// joiner makes Joined tokens of a word of letters and the word of letters or the number after it.
type joiner struct {
	previous []byte // the word before the current one; empty = none
	from     int    // its Token.From
	term     []byte
}

func (j *joiner) reset() { j.previous = j.previous[:0] }

// join consumes a token. If a Joined token ends with it, join puts that in its place.
func (j *joiner) join(t *Token) (joined bool) {
	if t.Kind != Whole || len(t.Word) > maxJoinedBytes {
		j.reset()
		return false
	}
	joined = len(j.previous) > 0 && canJoin(view(j.previous), t.Word)
	if joined {
		j.term = append(j.term[:0], joinMark...)
		j.term = append(j.term, j.previous...)
		j.term = append(j.term, t.Word...)
		j.term = append(j.term, spellingMark...)
		j.term = append(j.term, j.previous...)
	}
	from := j.from
	j.previous, j.from = append(j.previous[:0], t.Word...), t.From
	if joined {
		t.Word, t.Term, t.Kind = view(j.term), view(j.term), Joined
		t.Position, t.From = t.Position-1, from
	}
	return joined
}

func canJoin(first, second string) bool {
	isLetters := func(word string) bool { return !strings.ContainsAny(word, digits) && !IsUnspaced(word) }
	return isLetters(first) && (isLetters(second) || strings.Trim(second, digits) == "")
}
