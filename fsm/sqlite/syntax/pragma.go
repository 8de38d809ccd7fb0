package syntax

import (
	"cmp"
	"strings"
)

// parsePragma returns the name of a pragma and the value that it sets, both in lower case.
func parsePragma(sql string) (name, value string) {
	l := lexer{text: sql}
	l.next()
	return l.pragma()
}

// pragma reads what follows PRAGMA. The value is empty only if there is none: to SQLite, empty quotes are 0.
func (l *lexer) pragma() (name, value string) {
	_, name = l.next()
	_, mark := l.next()
	if mark == "." { // the first name was the schema
		_, name = l.next()
		_, mark = l.next()
	}
	if mark == "=" || mark == "(" {
		if _, value = l.next(); value == "-" || value == "+" {
			_, number := l.next()
			value += number
		}
		value = cmp.Or(Unquoted(value), "0")
	}
	return strings.ToLower(Unquoted(name)), strings.ToLower(value)
}

// SetsPragma reports whether any statement of a text gives a value to a pragma, also after EXPLAIN.
func SetsPragma(sql, name string) bool {
	l := lexer{text: sql}
	for kind, word := l.next(); kind != tokenEnd; kind, word = l.next() {
		if !strings.EqualFold(word, "PRAGMA") {
			continue
		}
		ahead := l
		if found, value := ahead.pragma(); value != "" && strings.EqualFold(found, name) {
			return true
		}
	}
	return false
}

// isTuningPragma reports whether a pragma only affects performance or durability. Dumps often
// contain such pragmas, but each node has its own settings.
func isTuningPragma(name string) bool {
	switch name {
	case "journal_mode", "synchronous", "cache_size", "temp_store", "locking_mode", "mmap_size",
		"busy_timeout", "journal_size_limit",
		"wal_autocheckpoint", "page_size", "auto_vacuum":
		return true
	}
	return false
}

// isOn parses a boolean value like SQLite.
func isOn(value string) bool {
	switch value {
	case "on", "yes", "true":
		return true
	}
	return value != "" && value[0] >= '1' && value[0] <= '9'
}
