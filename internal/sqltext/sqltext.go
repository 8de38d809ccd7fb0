// Package sqltext reads SQL for the database/sql driver and the shell, which emulate a connection to SQLite. Unlike
// fsm/sqlite/syntax, it needs only the standard library. FuzzSplit in e2e/sqldriver compares the two.
//
//	sqltext.go     statements and tokens
//	pragma.go      the names and values of pragmas
//	savepoints.go  the stack of savepoints
//	errors.go      the errors of SQLite that only their messages tell apart
//	rebuild.go     the steps by which a connection replaces a table
package sqltext

import (
	"regexp"
	"slices"
	"strings"
)

// A Token is a word, a quoted text, a parameter or another character.
type Token struct {
	Text string
	At   int // the byte offset of the token in Statement.SQL
}

// A Statement is a single SQL statement with its tokens.
type Statement struct {
	SQL    string // the text of the statement, without the final semicolon
	Tokens []Token
}

// Split splits text into statements. It does not validate them; the server reports any syntax errors.
func Split(text string) (all []Statement) {
	var s Statement
	start := 0
	for at := 0; at < len(text); {
		n, blank := scan(text[at:])
		switch word := text[at : at+n]; {
		case blank:
		case word != ";" || s.inTrigger():
			if s.Tokens == nil {
				start = at
			}
			s.SQL, s.Tokens = text[start:at+n], append(s.Tokens, Token{word, at - start})
		case s.Tokens != nil:
			all, s = append(all, s), Statement{}
		}
		at += n
	}
	if s.Tokens != nil {
		all = append(all, s)
	}
	return all
}

// scan returns the length of the token, space or comment that text starts with.
func scan(text string) (n int, blank bool) {
	through := func(skip int, end string) int {
		if i := strings.Index(text[skip:], end); i >= 0 {
			return skip + i + len(end)
		}
		return len(text)
	}
	switch c := text[0]; {
	case strings.HasPrefix(text, "--"):
		return through(2, "\n"), true
	case strings.HasPrefix(text, "/*"):
		return through(2, "*/"), true
	case strings.HasPrefix(text, "\ufeff"):
		return len("\ufeff"), true
	case c == '\'' || c == '"' || c == '`':
		for n < len(text) && text[n] == c { // A doubled quotation mark continues the token.
			n = through(n+1, text[:1])
		}
		return n, false
	case c == '[':
		return through(1, "]"), false
	case c == '?':
		return len(text) - len(strings.TrimLeft(text[1:], "0123456789")), false
	case c == ':' || c == '@' || inWord(c):
		for n = 1; n < len(text) && inWord(text[n]); {
			n++
		}
		return n, false
	default:
		return 1, strings.IndexByte(" \t\r\n\f", c) >= 0
	}
}

func inWord(c byte) bool {
	return c >= 0x80 || c == '_' || c == '$' || c|0x20 >= 'a' && c|0x20 <= 'z' || c >= '0' && c <= '9'
}

// Word returns token i in upper case, or "" if there is none.
func (s *Statement) Word(i int) string {
	if i < 0 || i >= len(s.Tokens) {
		return ""
	}
	return strings.ToUpper(s.Tokens[i].Text)
}

// name returns token i without its quotes. Only ASCII letters are changed to upper case, as SQLite folds no others.
func (s *Statement) name(i int) string {
	if s.Word(i) == "" {
		return ""
	}
	text := s.Tokens[i].Text
	if end := len(text) - 1; end > 0 && strings.Contains("\"'`[", text[:1]) {
		text = strings.ReplaceAll(text[1:end], text[end:]+text[end:], text[end:])
	}
	return fold(text)
}

func fold(name string) string { return lowerCase.ReplaceAllStringFunc(name, strings.ToUpper) }

var lowerCase = regexp.MustCompile("[a-z]+")

// inTrigger reports whether s is a CREATE TRIGGER that still lacks its "; END".
func (s *Statement) inTrigger() bool {
	i, n := 0, len(s.Tokens)
	for slices.Contains([]string{"EXPLAIN", "QUERY", "PLAN", "CREATE", "TEMP", "TEMPORARY"}, s.Word(i)) {
		i++
	}
	return i > 0 && s.Word(i) == "TRIGGER" && (s.Word(n-2) != ";" || s.Word(n-1) != "END")
}
