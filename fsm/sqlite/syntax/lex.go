package syntax

import "strings"

// tokenKind distinguishes the tokens that matter to find the ends of statements and
// their parameters.
type tokenKind uint8

const (
	tokenEnd          tokenKind = iota // the end of the text
	tokenUnterminated                  // the text ends inside a quoted token
	tokenWord                          // a keyword, a name without quotes, or a number
	tokenName                          // a name in "", `` or []
	tokenText                          // a string in ''
	tokenParam                         // ?, ?1, :a, @a or $a
	tokenSemicolon
	tokenOther // any other single character
)

// lexer splits a text into tokens by SQLite's rules, without space and comments.
type lexer struct {
	text string
	at   int
}

// next returns the next token and its text, which ends at l.at.
func (l *lexer) next() (tokenKind, string) {
	l.skip()
	start := l.at
	if start == len(l.text) {
		return tokenEnd, ""
	}
	kind := l.scan(l.text[start])
	return kind, l.text[start:l.at]
}

// skip skips space and comments. An unterminated comment ends with the text.
func (l *lexer) skip() {
	for l.at < len(l.text) {
		rest, length := l.text[l.at:], 1
		switch {
		case strings.HasPrefix(rest, "--"):
			length = endOf(rest, "\n")
		case strings.HasPrefix(rest, "/*"):
			length = 2 + endOf(rest[2:], "*/")
		case strings.HasPrefix(rest, "\ufeff"):
			length = len("\ufeff")
		case !strings.ContainsRune(" \t\r\n\f", rune(rest[0])):
			return
		}
		l.at += length
	}
}

// endOf returns the offset after the first occurrence of mark in text, or len(text).
func endOf(text, mark string) int {
	if i := strings.Index(text, mark); i >= 0 {
		return i + len(mark)
	}
	return len(text)
}

func (l *lexer) scan(first byte) tokenKind {
	switch first {
	case ';':
		l.at++
		return tokenSemicolon
	case '\'':
		return l.quoted('\'', tokenText)
	case '"', '`':
		return l.quoted(first, tokenName)
	case '[':
		end := strings.IndexByte(l.text[l.at:], ']')
		if end < 0 {
			l.at = len(l.text)
			return tokenUnterminated
		}
		l.at += end + 1
		return tokenName
	case '?':
		for l.at++; l.at < len(l.text) && l.text[l.at] >= '0' && l.text[l.at] <= '9'; {
			l.at++
		}
		return tokenParam
	case ':', '@', '$', '#':
		return l.param()
	}
	if !inWord(first) {
		l.at++
		return tokenOther
	}
	l.word()
	return tokenWord
}

// quoted scans a token that is enclosed in the given quote character. Within the token, two consecutive
// quote characters stand for one literal quote.
func (l *lexer) quoted(mark byte, kind tokenKind) tokenKind {
	for l.at++; ; {
		end := strings.IndexByte(l.text[l.at:], mark)
		if end < 0 {
			l.at = len(l.text)
			return tokenUnterminated
		}
		l.at += end + 1
		if l.at == len(l.text) || l.text[l.at] != mark {
			return kind
		}
		l.at++
	}
}

// param scans a named parameter. SQLite allows Tcl's syntax: $a::b(c).
func (l *lexer) param() tokenKind {
	l.at++
	start := l.at
	l.word()
	for strings.HasPrefix(l.text[l.at:], "::") {
		l.at += 2
		l.word()
	}
	if l.at == start {
		return tokenOther
	}
	if l.at < len(l.text) && l.text[l.at] == '(' {
		if end := strings.IndexAny(l.text[l.at:], ") \t\r\n\f"); end > 0 && l.text[l.at+end] == ')' {
			l.at += end + 1
		}
	}
	return tokenParam
}

func (l *lexer) word() {
	for l.at < len(l.text) && inWord(l.text[l.at]) {
		l.at++
	}
}

func inWord(c byte) bool {
	return c >= 0x80 || c == '_' || c == '$' || c|0x20 >= 'a' && c|0x20 <= 'z' || c >= '0' && c <= '9'
}

// accept consumes the next tokens if they equal the given ones, ignoring case.
func (l *lexer) accept(tokens ...string) bool {
	ahead := *l
	for _, want := range tokens {
		kind, token := ahead.next()
		for kind == tokenSemicolon && l.at == 0 { // Skip empty statements at the start of the text.
			kind, token = ahead.next()
		}
		if FoldName(token) != FoldName(want) {
			return false
		}
	}
	*l = ahead
	return true
}

// tableName reads [schema.]name and returns the name without its quotes.
func (l *lexer) tableName() string {
	_, name := l.next()
	if l.accept(".") {
		_, name = l.next()
	}
	return unescaped(name)
}

// unescaped removes the quotes around name, and collapses doubled quote characters within it.
func unescaped(name string) string {
	if len(name) > 1 && strings.ContainsRune("\"`'", rune(name[0])) {
		return strings.ReplaceAll(Unquoted(name), name[:1]+name[:1], name[:1])
	}
	return Unquoted(name)
}
