package sqltext

import (
	"regexp"
	"strconv"
	"strings"
)

// Pragma parses a PRAGMA statement. It returns the name in lower case, the value in upper case, and whether
// a value was given.
func (s *Statement) Pragma() (name, value string, set bool) {
	i := 1
	if s.Word(2) == "." {
		i = 3
	}
	at := i + 2
	if s.Word(at) == "=" { // SQLite reads == as =.
		at++
	}
	if s.Word(at) == "+" {
		at++
	}
	return strings.ToLower(s.name(i)), s.name(at), len(s.Tokens) > i+2
}

var leadingInteger = regexp.MustCompile(`^(?:0X([0-9A-F]+)|[0-9]+)`)

// IsOn reports whether a value turns a pragma on. SQLite takes a number that does not fit into 32 bits for zero.
func IsOn(value string) bool {
	value = strings.ToUpper(value)
	match := leadingInteger.FindStringSubmatch(value)
	if match == nil {
		return value == "ON" || value == "YES" || value == "TRUE"
	}
	digits, base := match[0], 10
	if match[1] != "" {
		digits, base = match[1], 16
	}
	n, err := strconv.ParseInt(digits, base, 32)
	return err == nil && n != 0
}
