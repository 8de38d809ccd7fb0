package sqldriver

import (
	"database/sql/driver"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// maxParams is SQLite's highest number of a parameter.
const maxParams = 32766

// A token is a word, a quoted text, a parameter or another character.
type token struct {
	text string
	at   int // its offset in the statement
}

// A statement is one statement of a text.
type statement struct {
	sql    string // without the semicolon
	tokens []token
	params []any // set by bind
}

// split returns the statements of a text. It leaves all errors to the node.
func split(text string) (all []statement) {
	var s statement
	start := 0
	for at := 0; at < len(text); {
		n, blank := scan(text[at:])
		switch word := text[at : at+n]; {
		case blank:
		case word != ";" || s.inTrigger():
			if s.tokens == nil {
				start = at
			}
			s.sql, s.tokens = text[start:at+n], append(s.tokens, token{word, at - start})
		case s.tokens != nil:
			all, s = append(all, s), statement{}
		}
		at += n
	}
	if s.tokens != nil {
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
		for n < len(text) && text[n] == c { // a doubled quotation mark continues the token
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

// word returns token i in upper case, or "" if there is none.
func (s *statement) word(i int) string {
	if i < 0 || i >= len(s.tokens) {
		return ""
	}
	return strings.ToUpper(s.tokens[i].text)
}

// name is word without quotes.
func (s *statement) name(i int) string { return strings.Trim(s.word(i), "\"'`[]") }

// inTrigger reports whether s is a CREATE TRIGGER that still lacks its "; END".
func (s *statement) inTrigger() bool {
	i, n := 0, len(s.tokens)
	for slices.Contains([]string{"EXPLAIN", "QUERY", "PLAN", "CREATE", "TEMP", "TEMPORARY"}, s.word(i)) {
		i++
	}
	return i > 0 && s.word(i) == "TRIGGER" && (s.word(n-2) != ";" || s.word(n-1) != "END")
}

// verb returns the first word, or the one that follows the tables of WITH.
func (s *statement) verb() string {
	if verb := s.word(0); verb != "WITH" {
		return verb
	}
	depth := 0
	for i, t := range s.tokens {
		switch t.text {
		case "(":
			depth++
		case ")":
			if depth--; depth == 0 && s.word(i+1) != "," && s.word(i+1) != "AS" {
				return s.word(i + 1)
			}
		}
	}
	return ""
}

// replaceCalls replaces each call of a function that has no arguments with an expression.
func (s *statement) replaceCalls(function, expression string) {
	sql := s.sql
	for i, t := range slices.Backward(s.tokens) {
		if strings.EqualFold(t.text, function) && s.word(i+1) == "(" && s.word(i+2) == ")" {
			sql = sql[:t.at] + expression + sql[s.tokens[i+2].at+1:]
		}
	}
	if sql != s.sql {
		replaced := split(sql)[0]
		s.sql, s.tokens = replaced.sql, replaced.tokens
	}
}

// paramNames returns the parameters in the order of their numbers, by SQLite's rules. A
// number that no parameter has gets "".
func (s *statement) paramNames() (names []string) {
	seen := map[string]bool{}
	for _, t := range s.tokens {
		switch name := t.text; {
		case name == "?":
			names = append(names, name)
		case name[0] == '?':
			if n, err := strconv.Atoi(name[1:]); err == nil && n >= 1 && n <= maxParams {
				names = append(names, make([]string, max(n-len(names), 0))...)
				names[n-1] = name
			}
		case len(name) > 1 && strings.IndexByte(":@$", name[0]) >= 0 && !seen[name]:
			names, seen[name] = append(names, name), true
		}
	}
	return names
}

// bind gives each statement the values of its parameters. A parameter takes the argument
// with its name, or else the one at its position, which counts on from one statement to the
// next. In a single statement, the position of $2 is 2. Surplus arguments are ignored.
func bind(all []statement, args []driver.NamedValue) error {
	named := map[string]int{}
	for i, arg := range args {
		if arg.Name != "" {
			named[arg.Name] = i
		}
	}
	before := 0
	for i := range all {
		names := all[i].paramNames()
		all[i].params = make([]any, len(names))
		for slot, name := range names {
			if name == "" {
				continue
			}
			at, ok := named[name[1:]]
			if !ok {
				at = before + slot
				if n, err := strconv.Atoi(name[1:]); err == nil && n >= 1 && len(all) == 1 {
					at = n - 1
				}
				if at >= len(args) || args[at].Name != "" && name[0] != '?' {
					return fmt.Errorf("kissvdb: no argument for parameter %d, %s", before+slot+1, name)
				}
			}
			var err error
			if all[i].params[slot], err = encodeValue(args[at].Value); err != nil {
				return fmt.Errorf("kissvdb: argument %d: %w", at+1, err)
			}
		}
		before += len(names)
	}
	return nil
}
