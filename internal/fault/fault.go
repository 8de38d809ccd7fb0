// Package fault defines the error type that is passed between packages and between nodes. It has a Code for
// programs and a Message for people. Only package api maps a Code to an HTTP status.
package fault

import (
	"context"
	"errors"
	"fmt"
)

// Code is the kind of an error. The numeric values are sent between nodes, so they must not change: add new
// codes at the end.
type Code uint8

// These are the error codes.
const (
	Internal             Code = iota // There is a bug or a machine failure. Clients do not see the message.
	InvalidArgument                  // The request contains a value that is never valid.
	DimMismatch                      // A vector has the wrong length.
	SQLite                           // The SQL engine has reported an error.
	Unauthorized                     // The API key or token is missing or invalid.
	NotFound                         // The requested item or route does not exist.
	NotEnabled                       // The feature is disabled.
	MethodNotAllowed                 // The path exists, but does not support the HTTP method.
	RequestTimeout                   // The request body did not arrive in time.
	RevisionMismatch                 // The condition of a compare-and-set does not hold.
	AlreadyExists                    // The name is already in use.
	PayloadTooLarge                  // A value or the whole request body is too large.
	UnsupportedMediaType             // The content type or encoding is not supported.
	Unprocessable                    // The body is valid JSON, but has the wrong structure.
	IdempotencyMismatch              // The idempotency key was used for a different request.
	IdempotencyExpired               // The idempotency key may already have been evicted.
	NoLeader                         // No leader could be reached. Nothing was written.
	StaleRead                        // This node has not applied the required offset yet.
	Overloaded                       // There are too many requests. Nothing was written.
	Timeout                          // The outcome of a write is unknown.
	InsufficientStorage              // The disk or the memory is full. Nothing was written.
	Forbidden                        // The token does not allow the operation.
	TransactionEnded                 // The SQL transaction is not open.
	RowsMismatch                     // A statement changed a different number of rows than expected.
	OutOfRange                       // The result of an addition would exceed a limit.
	WrongType                        // The stored value has the wrong type for the operation.
	RateLimited                      // The token has exceeded its rate limit. Nothing was written.
	DocumentsMismatch                // An update would change a different number of documents than expected.
	DraftsMissing                    // The client must resend its unreplicated SQL. Nothing was written.
	Unavailable                      // An external service that the request needs has failed. Nothing was written.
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
	Unavailable:          "unavailable",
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

	// Leader is the client URL of the leader. It is set only for errors where it helps the client.
	Leader string
	// Offset is the event offset of the state in which the error occurred. It is valid only if HasOffset is
	// set.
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

// Error returns the code and the message, as in "not_found: key not found".
func (e *Error) Error() string { return e.Code.String() + ": " + e.Message }

// At returns a copy of e with the given offset.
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
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return Internal
}

// Is reports whether err has this code.
func Is(err error, code Code) bool {
	var e *Error
	return errors.As(err, &e) && e.Code == code
}

// From converts a non-nil err to an *Error. A canceled or expired context becomes a Timeout.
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
