package syntax

import (
	"strings"

	"github.com/kissvdb/kissvdb/internal/nocopy"
)

// spaces has the characters with which white space can begin.
const spaces = " \t\r\n\f"

// NormalizeSpace replaces each vertical tab that SQLite reads as white space with a space. The length of sql stays the
// same, and so do the tokens that SQLite finds in it.
//
// SQLite accepts a vertical tab after other white space, but the lexer returns it as a token, which would hide the kind of a
// statement. The lexer cannot change, because apply uses it for the records of released formats. A client's text must
// therefore pass through NormalizeSpace before it is inspected or logged.
func NormalizeSpace(sql string) string {
	if !strings.Contains(sql, "\v") {
		return sql
	}
	normal := []byte(sql)
	l := lexer{text: sql}
	for kind, token := l.next(); kind != tokenEnd; kind, token = l.next() {
		at := l.at - len(token)
		if token == "\v" && at > 0 && strings.IndexByte(spaces, normal[at-1]) >= 0 {
			normal[at] = ' '
		}
	}
	return nocopy.String(normal)
}
