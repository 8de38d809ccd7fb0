package syntax

import (
	"iter"
	"strings"
)

// A Scanner reads the tokens of a text, without space and comments. A copy of a Scanner continues independently, and
// so serves to look ahead.
type Scanner struct{ l lexer }

// NewScanner returns a Scanner at the start of sql.
func NewScanner(sql string) Scanner { return Scanner{lexer{text: sql}} }

// Next consumes a token and returns it as it is written. It returns "" at the end of the text.
func (s *Scanner) Next() string {
	_, token := s.l.next()
	return token
}

// Accept consumes the next tokens if they equal the given ones, ignoring case.
func (s *Scanner) Accept(tokens ...string) bool { return s.l.accept(tokens...) }

// SkipPast consumes the tokens up to and including the given one, or else all tokens.
func (s *Scanner) SkipPast(token string) {
	for !s.Accept(token) {
		if s.Next() == "" {
			return
		}
	}
}

// Name consumes a name, and returns it unquoted and folded. It returns "" if the next token is not a name.
func (s *Scanner) Name() string {
	name, _ := s.l.name()
	return name
}

// Offset returns the position at which the last consumed token ends.
func (s *Scanner) Offset() int { return s.l.at }

// Tokens yields the tokens of a text as they are written, without space and comments.
func Tokens(sql string) iter.Seq[string] {
	return func(yield func(string) bool) {
		l := lexer{text: sql}
		for kind, token := l.next(); kind != tokenEnd && yield(token); {
			kind, token = l.next()
		}
	}
}

// TokenName returns the folded name that a token stands for if it is used as a name.
func TokenName(token string) string { return FoldName(unescaped(token)) }

// IsUpsert reports whether an INSERT has a clause ON CONFLICT. Each such clause has DO UPDATE or DO NOTHING, whereas DO
// and CONFLICT alone may be names.
func IsUpsert(sql string) bool {
	s := NewScanner(sql)
	for token := s.Next(); token != ""; token = s.Next() {
		if strings.EqualFold(token, "DO") && (s.Accept("UPDATE") || s.Accept("NOTHING")) {
			return true
		}
	}
	return false
}

// HasToken reports whether sql contains the given token, ignoring case.
func HasToken(sql, want string) bool {
	for token := range Tokens(sql) {
		if strings.EqualFold(token, want) {
			return true
		}
	}
	return false
}
