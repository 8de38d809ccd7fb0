package text

import (
	"unicode"
	"unicode/utf8"
	"unsafe"
)

// Splitter splits texts into tokens. It holds reusable buffers, and its zero value is ready for use.
//
// A word is a run of letters, marks and digits, folded as classify defines. A compound, such as CO₂, yields
// its parts as well as the whole word. In scripts without spaces, each cluster (a letter with its marks) is
// a word, and so is each pair of adjacent clusters. A search for any part of such a sentence therefore
// finds the sentence.
type Splitter struct {
	// Offsets makes Split set Token.From and Token.To.
	Offsets bool
	// Joins makes Split emit a Joined token after two words that are not separated by a space, as in
	// Spider-Man. In a text of up to maxNameBytes, words are also joined across spaces.
	Joins bool

	visit    func(*Token)
	token    Token
	position int
	term     []byte
	joiner   joiner

	// The remaining fields hold the state of splitChunk.
	chunk    normalized
	word     []byte // the current word so far; in a script without spaces, the last two letters with their marks
	part     int    // the index in word at which its last part or cluster begins
	unspaced bool   // whether word is in a script without spaces
	first    int    // the token position at which word begins
	from     int    // the start of word in chunk.text
	partFrom int    // the start of word's last part in chunk.text
	to       int    // the end of word in chunk.text
}

// Split calls visit for each token of text. The token is valid only during the call. Split returns the
// number of token positions in the text.
func (s *Splitter) Split(text string, visit func(*Token)) (length int) {
	s.visit, s.position = visit, 0
	s.joiner.reset()
	for i := 0; i < len(text); i++ {
		from, classes := i, byte(0)
		for ; i < len(text) && byteClasses[text[i]] != 0; i++ {
			classes |= byteClasses[text[i]]
		}
		switch {
		case classes&nonASCII != 0:
			s.splitChunk(text[from:i], from)
		case classes != 0:
			s.emitASCII(text[from:i], from, classes&upperCase != 0)
		}
		if len(text) > maxNameBytes && i < len(text) && text[i] <= ' ' {
			s.joiner.reset()
		}
	}
	s.visit, s.token = nil, Token{}
	return s.position
}

// These flags classify the bytes of a text. ASCII separators have no flag, and a run of bytes between them
// is called a chunk.
const (
	lowerCase = 1 << iota // a lowercase letter or a digit
	upperCase
	nonASCII
)

var byteClasses = func() (classes [256]byte) {
	for c := range classes {
		switch {
		case c >= 'a' && c <= 'z', c >= '0' && c <= '9':
			classes[c] = lowerCase
		case c >= 'A' && c <= 'Z':
			classes[c] = upperCase
		case c >= utf8.RuneSelf:
			classes[c] = nonASCII
		}
	}
	return classes
}()

// emitASCII is the fast path of splitChunk, for a chunk that has only ASCII letters and digits.
func (s *Splitter) emitASCII(word string, offset int, hasUpper bool) {
	if hasUpper {
		s.term = append(s.term[:0], word...)
		for i := range s.term {
			// Setting this bit lowercases a letter. Digits already have it set.
			s.term[i] |= 'a' - 'A'
		}
		word = view(s.term)
	}
	t := &s.token
	t.Word, t.Term, t.Kind = word, word, Whole
	t.Position, t.Next, t.From, t.To = s.position, s.position+1, offset, offset+len(word)
	s.position++
	s.deliver()
}

// deliver passes the current token to the visit callback, followed by a Joined token if the current token
// completes one.
func (s *Splitter) deliver() {
	s.visit(&s.token)
	if s.Joins && s.joiner.join(&s.token) {
		s.visit(&s.token)
	}
}

// splitChunk emits the tokens of chunk, which starts at the given byte offset in the text.
func (s *Splitter) splitChunk(chunk string, offset int) {
	table := characters()
	s.chunk.set(chunk, offset, s.Offsets)
	for i, r := range s.chunk.text {
		switch c := table.lookup(r); {
		case c.role == letter || c.role == digit:
			if s.unspaced {
				s.endWord()
			}
			s.extend(i, r)
			s.word = appendFolded(s.word, c.folded)
		case c.role == unspaced:
			s.endCluster()
			fallthrough
		case c.role == mark && len(s.word) > 0:
			s.extend(i, r)
			s.word = utf8.AppendRune(s.word, c.folded)
		case c.role == diacritic:
			s.to = i + utf8.RuneLen(r)
		case c.role == mark || c.role == ignorable:
		case c.role == partBreak:
			if !s.unspaced {
				s.endPart(Part)
			}
		// In a script without spaces, a zero-width space does not end the word, because a query for the
		// same text might omit it.
		case r == zeroWidthSpace && s.unspaced:
		default:
			s.endWord()
		}
	}
	s.endWord()
}

// extend notes that the character r at index i of the chunk is about to be added to the word.
func (s *Splitter) extend(i int, r rune) {
	if len(s.word) == 0 {
		s.first, s.from = s.position, i
	}
	if len(s.word) == s.part {
		s.partFrom = i
	}
	s.to = i + utf8.RuneLen(r)
}

// endPart emits the current part of a compound, or the current cluster, as a token of the given kind.
func (s *Splitter) endPart(kind Kind) {
	if s.part < len(s.word) {
		s.position++
		s.emit(s.word[s.part:], kind, s.position-1, s.partFrom)
	}
	s.part = len(s.word)
}

// endCluster is called when a new cluster (a letter with its marks, in a script without spaces) begins. It
// emits the pending tokens, and keeps the previous cluster in s.word so that the two clusters can be
// emitted as a Pair.
func (s *Splitter) endCluster() {
	if !s.unspaced {
		s.endWord()
		s.unspaced = true
		return
	}
	if s.part > 0 {
		s.emit(s.word, Pair, s.position, s.from)
	}
	s.word = append(s.word[:0], s.word[s.part:]...)
	s.part, s.from = 0, s.partFrom
	s.endPart(Cluster)
}

func (s *Splitter) endWord() {
	switch {
	case len(s.word) == 0:
	case s.part == 0:
		s.position++
		s.emit(s.word, Whole, s.first, s.from)
	case s.unspaced:
		s.endPart(Cluster)
		s.emit(s.word, Pair, s.position, s.from)
	default:
		s.endPart(Part)
		s.emit(s.word, Whole, s.first, s.from)
	}
	s.word, s.part, s.unspaced = s.word[:0], 0, false
}

// emit emits a token for word, which begins at the given token position and spans s.chunk.text[from:s.to].
func (s *Splitter) emit(word []byte, kind Kind, position, from int) {
	t := &s.token
	*t = Token{Word: view(word), Term: view(word), Kind: kind, Position: position, Next: s.position}
	if !s.unspaced {
		s.term = append(append(s.term[:0], word...), spellingMark...)
		for _, r := range s.chunk.text[from:s.to] {
			s.term = utf8.AppendRune(s.term, unicode.ToLower(r))
		}
		if view(s.term[len(word)+len(spellingMark):]) != t.Word {
			t.Term = view(s.term)
		}
	}
	if s.Offsets {
		t.From, t.To = s.chunk.origins[from].from, s.chunk.origins[s.to-1].to
	}
	s.deliver()
}

// view returns a string that shares the memory of b.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
