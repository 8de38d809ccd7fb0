package syntax

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/internal/sqltext"
)

// parsePragma returns the name of a pragma and the value that it sets, both in lower case.
func parsePragma(sql string) (name, value string) {
	l := lexer{text: sql}
	l.next()
	return l.pragma()
}

// pragma parses the text after the keyword PRAGMA. value is empty only if the pragma has no value. An empty
// quoted string is returned as "0", which is how SQLite interprets it.
func (l *lexer) pragma() (name, value string) {
	name, mark := l.pragmaName()
	if mark == "=" && strings.HasPrefix(l.text[l.at:], "=") {
		l.at++ // SQLite reads == as =.
	}
	return name, l.pragmaValue(mark)
}

// pragmaName consumes the name of a pragma and the token that follows it. The name is in lower case.
func (l *lexer) pragmaName() (name, mark string) {
	_, name = l.next()
	_, mark = l.next()
	if mark == "." { // the first name was the schema
		_, name = l.next()
		_, mark = l.next()
	}
	return strings.ToLower(Unquoted(name)), mark
}

// pragmaValue consumes the value that mark begins, if any, and returns it in lower case.
func (l *lexer) pragmaValue(mark string) (value string) {
	if mark != "=" && mark != "(" {
		return ""
	}
	if _, value = l.next(); value == "-" || value == "+" {
		_, number := l.next()
		value += number
	}
	return strings.ToLower(cmp.Or(Unquoted(value), "0"))
}

// SetsPragma reports whether any statement in sql, including an EXPLAIN, assigns a value to the named
// pragma. A vertical tab counts as space, because SQLite may skip it.
func SetsPragma(sql, name string) bool {
	l := lexer{text: strings.ReplaceAll(sql, "\v", " ")}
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

// KeepsOrphans reports whether sql is PRAGMA foreign_keys=UNCHECKED, which SQLite itself treats like OFF. Apply
// depends on the result, which therefore must not change. In particular, it is false for the spelling ==UNCHECKED.
func KeepsOrphans(sql string) bool {
	l := lexer{text: sql}
	l.next()
	name, mark := l.pragmaName()
	return name == "foreign_keys" && l.pragmaValue(mark) == "unchecked"
}

// IsTuningPragma reports whether the named pragma affects only performance or durability. Such settings are
// local to each node.
func IsTuningPragma(name string) bool {
	switch name {
	case "analysis_limit", "auto_vacuum", "busy_timeout", "cache_size", "cache_spill", "checkpoint_fullfsync",
		"fullfsync", "journal_mode", "journal_size_limit", "locking_mode", "mmap_size", "page_size",
		"read_uncommitted", "synchronous", "temp_store", "threads", "wal_autocheckpoint":
		return true
	}
	return false
}

// isIgnored reports whether a pragma can be skipped without changing any result, because it only tunes or
// maintains the file, or sets a value that is always in effect. The cases are listed in
// api/client/testdata/pragmas.json.
func isIgnored(name, value string) bool {
	switch name {
	case "incremental_vacuum", "optimize", "shrink_memory", "wal_checkpoint":
		return true
	case "case_sensitive_like", "ignore_check_constraints", "legacy_alter_table", "query_only", "recursive_triggers":
		return slices.Contains([]string{"0", "off", "no", "false"}, value)
	case "encoding":
		return value == "utf-8" || value == "utf8"
	}
	return value != "" && IsTuningPragma(name)
}

// IsDatabaseList reports whether a text is PRAGMA database_list, and nothing else.
func IsDatabaseList(sql string) bool {
	l := lexer{text: sql}
	if !l.accept("PRAGMA") {
		return false
	}
	l.accept("MAIN", ".")
	named := l.accept("DATABASE_LIST")
	l.accept(";")
	kind, _ := l.next()
	return named && kind == tokenEnd
}

// isOn parses a boolean value like SQLite.
func isOn(value string) bool { return sqltext.IsOn(strings.TrimPrefix(value, "+")) }
