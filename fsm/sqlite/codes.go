package sqlite

import (
	"fmt"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// codeNames has the names of the result codes that a statement can cause.
var codeNames = map[sqlite3.ExtendedErrorCode]string{
	sqlite3.ERROR.ExtendedCode():      "ERROR",
	sqlite3.INTERNAL.ExtendedCode():   "INTERNAL",
	sqlite3.ABORT.ExtendedCode():      "ABORT",
	sqlite3.LOCKED.ExtendedCode():     "LOCKED",
	sqlite3.NOMEM.ExtendedCode():      "NOMEM",
	sqlite3.READONLY.ExtendedCode():   "READONLY",
	sqlite3.INTERRUPT.ExtendedCode():  "INTERRUPT",
	sqlite3.CORRUPT.ExtendedCode():    "CORRUPT",
	sqlite3.FULL.ExtendedCode():       "FULL",
	sqlite3.SCHEMA.ExtendedCode():     "SCHEMA",
	sqlite3.TOOBIG.ExtendedCode():     "TOOBIG",
	sqlite3.CONSTRAINT.ExtendedCode(): "CONSTRAINT",
	sqlite3.MISMATCH.ExtendedCode():   "MISMATCH",
	sqlite3.MISUSE.ExtendedCode():     "MISUSE",
	sqlite3.AUTH.ExtendedCode():       "AUTH",
	sqlite3.RANGE.ExtendedCode():      "RANGE",

	sqlite3.ERROR_MISSING_COLLSEQ: "ERROR_MISSING_COLLSEQ",
	sqlite3.ABORT_ROLLBACK:        "ABORT_ROLLBACK",
	sqlite3.BUSY_SNAPSHOT:         "BUSY_SNAPSHOT",
	sqlite3.LOCKED_VTAB:           "LOCKED_VTAB",
	sqlite3.CORRUPT_VTAB:          "CORRUPT_VTAB",
	sqlite3.CORRUPT_SEQUENCE:      "CORRUPT_SEQUENCE",
	sqlite3.CORRUPT_INDEX:         "CORRUPT_INDEX",
	sqlite3.CONSTRAINT_CHECK:      "CONSTRAINT_CHECK",
	sqlite3.CONSTRAINT_DATATYPE:   "CONSTRAINT_DATATYPE",
	sqlite3.CONSTRAINT_FOREIGNKEY: "CONSTRAINT_FOREIGNKEY",
	sqlite3.CONSTRAINT_FUNCTION:   "CONSTRAINT_FUNCTION",
	sqlite3.CONSTRAINT_NOTNULL:    "CONSTRAINT_NOTNULL",
	sqlite3.CONSTRAINT_PINNED:     "CONSTRAINT_PINNED",
	sqlite3.CONSTRAINT_PRIMARYKEY: "CONSTRAINT_PRIMARYKEY",
	sqlite3.CONSTRAINT_ROWID:      "CONSTRAINT_ROWID",
	sqlite3.CONSTRAINT_TRIGGER:    "CONSTRAINT_TRIGGER",
	sqlite3.CONSTRAINT_UNIQUE:     "CONSTRAINT_UNIQUE",
	sqlite3.CONSTRAINT_VTAB:       "CONSTRAINT_VTAB",
}

// codeName returns the name of an extended result code. If the code is not in codeNames, it returns the
// name of the primary code.
func codeName(code sqlite3.ExtendedErrorCode) string {
	for _, c := range []sqlite3.ExtendedErrorCode{code, code.Code().ExtendedCode()} {
		if name := codeNames[c]; name != "" {
			return "SQLITE_" + name
		}
	}
	return "SQLITE_ERROR"
}

// refuse returns the error of a refused statement.
func refuse(format string, args ...any) *fault.Error { return refuseAs(sqlite3.ERROR, format, args...) }

// refuseAs is like refuse, but sets the given SQLite result code.
func refuseAs[C sqlite3.ErrorCode | sqlite3.ExtendedErrorCode](code C, format string, args ...any) *fault.Error {
	return &fault.Error{
		Code:       fault.SQLite,
		Message:    fmt.Sprintf(format, args...),
		SQLiteCode: codeName(sqlite3.ExtendedErrorCode(code)),
	}
}

// unknownNamePrefix begins SQLite's message about a table, column, function or other object that does not exist.
const unknownNamePrefix = "no such "

// NamesUnknownObject reports whether f means that a statement refers to a table, column, function or other object that
// does not exist. Only the message tells, because SQLite uses the same result code for many other errors.
func NamesUnknownObject(f *fault.Error) bool { return strings.HasPrefix(f.Message, unknownNamePrefix) }

// ExceedsLimit reports whether f means that a statement has exceeded a limit on time, memory or size. Such
// an error ends the statement's transaction.
func ExceedsLimit(f *fault.Error) bool {
	switch f.SQLiteCode {
	case "SQLITE_INTERRUPT", "SQLITE_NOMEM", "SQLITE_FULL", "SQLITE_TOOBIG":
		return true
	}
	return false
}
