// Package syntax reads SQL text without a database: it splits scripts, recognizes statements, and
// prepares a request for the log. Apply uses it too, so its results for released record formats must
// not change.
//
//	lex.go        tokens
//	script.go     the statements of a script
//	position.go   the offsets of statements and comments
//	classify.go   the kind of a statement
//	inspect.go    the tables and functions that a statement names
//	shape.go      a statement without its values
//	params.go     named parameters
//	plan.go       transaction control and pragmas within one request
//	temporary.go  temporary tables within one request
//	undump.go     dumps of the sqlite3 program
package syntax

import (
	"fmt"
	"unsafe"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// textOf returns sql as a string without copying it. sql must not change while the string is in use.
func textOf(sql []byte) string { return unsafe.String(unsafe.SliceData(sql), len(sql)) }

// bytesOf returns the bytes of text without copying them. They must not be modified.
func bytesOf(text string) []byte { return unsafe.Slice(unsafe.StringData(text), len(text)) }

// refuse returns the error of a refused statement.
func refuse(format string, args ...any) *fault.Error {
	return &fault.Error{Code: fault.SQLite, Message: fmt.Sprintf(format, args...), SQLiteCode: "SQLITE_ERROR"}
}
