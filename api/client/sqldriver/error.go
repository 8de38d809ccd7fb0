package sqldriver

import (
	"context"
	"errors"

	"github.com/kissvdb/kissvdb/api/client"
)

// An Error reports that SQLite refused a statement. It wraps a [*client.Error], whose SQLiteCode is the
// name of ExtendedCode. The driver returns other errors of package client unchanged.
type Error struct {
	// GORM relies on the names of these two fields to recognize a duplicate key.
	Code         int // SQLite's primary result code, such as 19 for any constraint
	ExtendedCode int // the extended result code, such as 2067 for a UNIQUE constraint

	cause *client.Error
}

// Error returns the message of SQLite.
func (e *Error) Error() string { return e.cause.Message }

// Unwrap returns the *client.Error.
func (e *Error) Unwrap() error { return e.cause }

// resultCodes maps the names of the result codes that nodes return, except SQLITE_ERROR, to their numbers.
var resultCodes = map[string]int{
	"SQLITE_INTERNAL": 2, "SQLITE_ABORT": 4, "SQLITE_BUSY": 5,
	"SQLITE_LOCKED": 6, "SQLITE_NOMEM": 7, "SQLITE_READONLY": 8,
	"SQLITE_INTERRUPT": 9, "SQLITE_CORRUPT": 11, "SQLITE_FULL": 13, "SQLITE_SCHEMA": 17, "SQLITE_TOOBIG": 18,
	"SQLITE_CONSTRAINT": 19, "SQLITE_MISMATCH": 20, "SQLITE_MISUSE": 21, "SQLITE_AUTH": 23, "SQLITE_RANGE": 25,

	"SQLITE_ERROR_MISSING_COLLSEQ": 1 | 1<<8,
	"SQLITE_ABORT_ROLLBACK":        4 | 2<<8,
	"SQLITE_BUSY_SNAPSHOT":         5 | 2<<8,
	"SQLITE_LOCKED_VTAB":           6 | 2<<8,
	"SQLITE_CORRUPT_VTAB":          11 | 1<<8,
	"SQLITE_CORRUPT_SEQUENCE":      11 | 2<<8,
	"SQLITE_CORRUPT_INDEX":         11 | 3<<8,
	"SQLITE_CONSTRAINT_CHECK":      19 | 1<<8,
	"SQLITE_CONSTRAINT_FOREIGNKEY": 19 | 3<<8,
	"SQLITE_CONSTRAINT_FUNCTION":   19 | 4<<8,
	"SQLITE_CONSTRAINT_NOTNULL":    19 | 5<<8,
	"SQLITE_CONSTRAINT_PRIMARYKEY": 19 | 6<<8,
	"SQLITE_CONSTRAINT_TRIGGER":    19 | 7<<8,
	"SQLITE_CONSTRAINT_UNIQUE":     19 | 8<<8,
	"SQLITE_CONSTRAINT_VTAB":       19 | 9<<8,
	"SQLITE_CONSTRAINT_ROWID":      19 | 10<<8,
	"SQLITE_CONSTRAINT_PINNED":     19 | 11<<8,
	"SQLITE_CONSTRAINT_DATATYPE":   19 | 12<<8,
}

// convertError returns an *Error for a refusal by SQLite, and any other error as it is.
func convertError(err error) error {
	refused, ok := errors.AsType[*client.Error](err)
	if !ok || refused.Code != client.ErrSQLite && !isBusy(err, refused) {
		return err
	}
	code := max(resultCodes[refused.SQLiteCode], 1)
	return &Error{Code: code & 0xff, ExtendedCode: code, cause: refused}
}

// isBusy reports whether the wait for the write lock timed out and nothing was written.
func isBusy(err error, refused *client.Error) bool {
	return refused.SQLiteCode == "SQLITE_BUSY" && !errors.Is(err, client.ErrUnknownOutcome) &&
		!errors.Is(err, context.Canceled) && !errors.Is(err, context.DeadlineExceeded)
}

// refuse returns the error of a statement that SQLite would refuse with SQLITE_ERROR.
func refuse(message string) error {
	refusal := client.Error{Code: client.ErrSQLite, SQLiteCode: "SQLITE_ERROR", Message: message, Operation: -1}
	return convertError(&refusal)
}
