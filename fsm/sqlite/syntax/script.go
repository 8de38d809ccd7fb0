package syntax

import (
	"errors"
	"fmt"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/nocopy"
)

var errLongScript = refuse("the script has more than %d statements", record.MaxScript)

func errUnterminated(index int, sql string) error {
	return RefuseStatement(index, nocopy.Bytes(sql), "the script ends inside a quoted text")
}

// Script is a script as a client has sent it. It may be a dump of the sqlite3 shell.
type Script struct {
	Text   []byte
	Values NamedValues // nil if the statements get no parameters
}

// errLimit ends the loop of Script.Size.
var errLimit = errors.New("the script exceeds the limit")

// Size returns the number of bytes that the statements take in a record, without building that record. It stops counting
// once the size exceeds limit.
func (s Script) Size(limit int) (size int, err error) {
	err = eachUndumped(nocopy.String(s.Text), func(statement record.SQLStatement) error {
		size += statement.Size()
		if s.Values != nil {
			params, err := NamedParams(statement.SQL, s.Values)
			if err != nil {
				return err
			}
			size += record.SizeOfSQLValues(params) + paramCountBytes
		}
		if size > limit {
			return errLimit
		}
		return nil
	})
	if errors.Is(err, errLimit) {
		return size, nil
	}
	return size, err
}

// paramCountBytes is the most by which the number of a statement's parameters lengthens its encoding.
const paramCountBytes = 2

// Record returns the record of the script. size is the result of Size, or zero if the caller has not needed that.
func (s Script) Record(size int) (*record.SQLExec, error) {
	x := record.NewSQLScript()
	x.Grow(size)
	return x, eachUndumped(nocopy.String(s.Text), func(statement record.SQLStatement) error {
		if s.Values != nil {
			params, err := NamedParams(statement.SQL, s.Values)
			if err != nil {
				return err
			}
			statement.Params = record.CollectSQLParams(params)
		}
		x.Add(statement)
		return nil
	})
}

// Split splits a script into its statements, without semicolons and surrounding space. The semicolons
// within a CREATE TRIGGER do not split it; that statement ends with "; END". The result can be 40 times as large as the
// script, so a node must check Count first.
func Split(script string) ([]record.SQLStatement, error) {
	n := Count(script)
	if n > record.MaxScript {
		return nil, errLongScript
	}
	all := make([]record.SQLStatement, 0, n)
	l := lexer{text: script}
	for {
		s, kind := l.statement()
		if s != "" {
			all = append(all, record.SQLStatement{SQL: []byte(s)})
		}
		switch kind {
		case tokenUnterminated:
			return nil, errUnterminated(len(all)-1, s)
		case tokenEnd:
			return all, nil
		}
	}
}

// Count returns the number of statements in a script, without allocating memory for them.
func Count(script string) (n int) {
	l := lexer{text: script}
	for {
		s, kind := l.statement()
		if s != "" {
			n++
		}
		if kind == tokenEnd || kind == tokenUnterminated {
			return n
		}
	}
}

// Complete reports whether a text ends between two statements: after a semicolon, and not
// inside a trigger or a quoted text.
func Complete(text string) bool {
	l := lexer{text: text}
	for {
		switch s, kind := l.statement(); kind {
		case tokenUnterminated:
			return false
		case tokenEnd:
			return s == ""
		}
	}
}

// statement returns the next statement and the token that ended it. The statement is
// empty if there is nothing before a semicolon.
func (l *lexer) statement() (string, tokenKind) {
	l.skip()
	start, end := l.at, l.at
	words, trigger := 0, false
	var last, before tokenKind // the previous two tokens
	var lastWord string
	for {
		kind, text := l.next()
		switch kind {
		case tokenSemicolon:
			if !trigger || last == tokenWord && before == tokenSemicolon && strings.EqualFold(lastWord, "END") {
				return l.text[start:end], kind
			}
		case tokenEnd:
			return l.text[start:end], kind
		case tokenUnterminated:
			return l.text[start:], kind
		case tokenWord:
			// Recognize CREATE [TEMP] TRIGGER, optionally preceded by EXPLAIN [QUERY PLAN]. A later TRIGGER is a name.
			words++
			if !trigger && words <= 6 && strings.EqualFold(text, "TRIGGER") {
				trigger = isCreate(l.text[start:end])
			}
		}
		before, last, lastWord, end = last, kind, text, l.at
	}
}

// isCreate reports whether text consists only of the opening keywords of a CREATE statement, such as "CREATE
// TEMP" or "EXPLAIN CREATE".
func isCreate(text string) bool {
	l, create := lexer{text: text}, false
	for {
		kind, word := l.next()
		if kind == tokenEnd {
			return create
		}
		switch strings.ToUpper(word) {
		case "CREATE":
			create = true
		case "TEMP", "TEMPORARY", "EXPLAIN", "QUERY", "PLAN":
		default:
			return false
		}
	}
}

// maxExcerpt is how many bytes of a statement an error shows.
const maxExcerpt = 60

// RefuseStatement returns the error for the statement at index i of a request with several statements. The
// message includes the statement's number and an excerpt of its text.
func RefuseStatement(i int, sql []byte, format string, args ...any) *fault.Error {
	f := refuse("statement %d, %s: %s", i+1, excerpt(sql), fmt.Sprintf(format, args...))
	f.Operation, f.HasOperation = i, true
	return f
}

// excerpt returns the first words of a statement on one line.
func excerpt(sql []byte) string {
	short := strings.ToValidUTF8(string(sql[:min(len(sql), 4*maxExcerpt)]), "")
	short = strings.Join(strings.Fields(short), " ")
	if runes := []rune(short); len(runes) > maxExcerpt {
		return string(runes[:maxExcerpt]) + "…"
	}
	return short
}
