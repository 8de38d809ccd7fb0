// Package fault has the one error type that crosses packages and nodes: a
// Code for programs and a Message for people. The api package turns a Code
// into an HTTP status in one table; nothing else decides statuses.
package fault

import (
	"context"
	"errors"
	"fmt"
)

// Code is the kind of an error. The numbers are part of results that are sent between
// nodes, so they must not change: add new ones at the end.
type Code uint8

// The codes.
const (
	Internal             Code = iota // a bug or a failure of the machine; clients do not see the message
	InvalidArgument                  // a value that is never valid
	DimMismatch                      // a vector of the wrong length
	SQLite                           // an error of the SQL engine
	Unauthorized                     // a missing or wrong key
	NotFound                         // it does not exist
	NotEnabled                       // the feature is disabled
	MethodNotAllowed                 // the route exists, the method does not
	RequestTimeout                   // the request body did not arrive in time
	RevisionMismatch                 // the condition of a compare-and-set does not hold
	AlreadyExists                    // the name is in use
	PayloadTooLarge                  // a value or the whole body
	UnsupportedMediaType             // not JSON
	Unprocessable                    // valid JSON with the wrong structure
	IdempotencyMismatch              // the key was used for another request
	IdempotencyExpired               // the key may have been forgotten
	NoLeader                         // nothing was written: no leader could be reached
	StaleRead                        // this node has not applied the required offset yet
	Overloaded                       // nothing was written: too many requests
	Timeout                          // the outcome of a write is unknown
	InsufficientStorage              // nothing was written: the disk is full
	Forbidden                        // the token does not allow it
	TransactionEnded                 // the SQL transaction is not open
	RowsMismatch                     // a statement changed another number of rows than expected
	OutOfRange                       // a sum would exceed a limit
	WrongType                        // the stored value has another type than the operation needs
	RateLimited                      // nothing was written: the rate of the token is exceeded
	DocumentsMismatch                // an update would change another number of documents than expected
	DraftsMissing                    // nothing was written: the client must send its SQL drafts again
	numCodes
)

var names = [numCodes]string{
	Internal:             "internal",
	InvalidArgument:      "invalid_argument",
	DimMismatch:          "dim_mismatch",
	SQLite:               "sqlite_error",
	Unauthorized:         "unauthorized",
	NotFound:             "not_found",
	NotEnabled:           "not_enabled",
	MethodNotAllowed:     "method_not_allowed",
	RequestTimeout:       "request_timeout",
	RevisionMismatch:     "revision_mismatch",
	AlreadyExists:        "already_exists",
	PayloadTooLarge:      "payload_too_large",
	UnsupportedMediaType: "unsupported_media_type",
	Unprocessable:        "unprocessable",
	IdempotencyMismatch:  "idempotency_mismatch",
	IdempotencyExpired:   "idempotency_expired",
	NoLeader:             "no_leader",
	StaleRead:            "stale_read",
	Overloaded:           "overloaded",
	Timeout:              "timeout",
	InsufficientStorage:  "insufficient_storage",
	Forbidden:            "forbidden",
	TransactionEnded:     "transaction_ended",
	RowsMismatch:         "rows_mismatch",
	OutOfRange:           "out_of_range",
	WrongType:            "wrong_type",
	RateLimited:          "rate_limited",
	DocumentsMismatch:    "documents_mismatch",
	DraftsMissing:        "drafts_missing",
}

// Codes returns every code, in order.
func Codes() []Code {
	all := make([]Code, numCodes)
	for i := range all {
		all[i] = Code(i)
	}
	return all
}

// String returns the name of the code in the API, such as "not_found".
func (c Code) String() string {
	if c < numCodes {
		return names[c]
	}
	return names[Internal]
}

// Retryable reports whether the same request may succeed later. After a Timeout, the
// outcome is unknown, so it should only be repeated with the same Idempotency-Key.
func (c Code) Retryable() bool {
	switch c {
	case NoLeader, StaleRead, Overloaded, Timeout, InsufficientStorage, RequestTimeout, RateLimited:
		return true
	}
	return false
}

// Error is an error with a code. The zero Code is Internal.
type Error struct {
	Code    Code
	Message string

	// Leader is the URL of the leader for clients, if that is useful; otherwise empty.
	Leader string
	// Offset is the offset that the error reflects, if HasOffset is set.
	Offset    uint64
	HasOffset bool
	// Operation is the index of the failed operation in an atomic batch or a
	// transaction, if HasOperation is set.
	Operation    int
	HasOperation bool
	// SQLiteCode is the name of SQLite's extended result code, if a statement was refused.
	SQLiteCode string
}

// New returns an Error with a formatted message.
func New(code Code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// Error implements error: "not_found: key not found".
func (e *Error) Error() string { return e.Code.String() + ": " + e.Message }

// At returns a copy of e with an offset.
func (e *Error) At(offset uint64) *Error {
	c := *e
	c.Offset, c.HasOffset = offset, true
	return &c
}

// InOperation returns err with the index of the operation of a batch or transaction that
// caused it. An err that is not an Error is returned unchanged.
func InOperation(err error, index int) error {
	var e *Error
	if !errors.As(err, &e) {
		return err
	}
	c := *e
	c.Operation, c.HasOperation = index, true
	return &c
}

// CodeOf returns the code of the first Error in err's chain, or Internal.
func CodeOf(err error) Code {
	var e *Error
	if errors.As(err, &e) {
		return e.Code
	}
	return Internal
}

// Is reports whether err has this code.
func Is(err error, code Code) bool {
	var e *Error
	return errors.As(err, &e) && e.Code == code
}

// From converts any error but nil to an *Error. The end of a context is a Timeout.
func From(err error) error {
	var f *Error
	switch {
	case err == nil:
		return nil
	case errors.As(err, &f):
		return f
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return New(Timeout, "the request ended before its outcome was known")
	}
	return New(Internal, "%v", err)
}
