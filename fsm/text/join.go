package text

import "strings"

const (
	// maxNameBytes is the maximum length of a text in which two words that are separated by a space are
	// also indexed as one word, so that "ironman" finds "Iron Man".
	maxNameBytes = 64
	// maxJoinedBytes is the maximum length of each of the two words in a Joined token.
	maxJoinedBytes = 32

	// joinMark is the prefix of the term of a Joined token. It keeps such terms from matching a search for
	// an ordinary word or prefix.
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

// joiner produces Joined tokens. It joins a word that consists of letters with the next word, if the next
// word consists only of letters or only of digits.
type joiner struct {
	previous []byte // the previous word, or empty if there is none to join
	from     int    // Token.From of the previous word
	term     []byte
}

func (j *joiner) reset() { j.previous = j.previous[:0] }

// join consumes the token t. If t can be joined with the previous word, join overwrites *t with the Joined
// token and returns true.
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
