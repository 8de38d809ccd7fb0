// Package syntax reads SQL text without a database: it splits scripts, recognizes statements, and
// prepares a request for the log. Apply uses it too, so its results for released record formats must
// not change.
//
//	lex.go        tokens
//	space.go      vertical tabs before a statement
//	scanner.go    tokens for other packages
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

	"github.com/kissvdb/kissvdb/internal/fault"
)

// refuse returns the error of a refused statement.
func refuse(format string, args ...any) *fault.Error {
	return &fault.Error{Code: fault.SQLite, Message: fmt.Sprintf(format, args...), SQLiteCode: "SQLITE_ERROR"}
}
