package api

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// statuses maps each fault code to its HTTP status. RevisionMismatch is sent as 412 instead of the status
// listed here if the failed condition came from If-Match or If-None-Match.
var statuses = [...]int{
	fault.Internal:             http.StatusInternalServerError,
	fault.InvalidArgument:      http.StatusBadRequest,
	fault.DimMismatch:          http.StatusBadRequest,
	fault.SQLite:               http.StatusBadRequest,
	fault.Unauthorized:         http.StatusUnauthorized,
	fault.Forbidden:            http.StatusForbidden,
	fault.NotFound:             http.StatusNotFound,
	fault.NotEnabled:           http.StatusNotFound,
	fault.MethodNotAllowed:     http.StatusMethodNotAllowed,
	fault.RequestTimeout:       http.StatusRequestTimeout,
	fault.RevisionMismatch:     http.StatusConflict,
	fault.AlreadyExists:        http.StatusConflict,
	fault.TransactionEnded:     http.StatusConflict,
	fault.DraftsMissing:        http.StatusConflict,
	fault.DocumentsMismatch:    http.StatusConflict,
	fault.RowsMismatch:         http.StatusConflict,
	fault.OutOfRange:           http.StatusConflict,
	fault.WrongType:            http.StatusConflict,
	fault.PayloadTooLarge:      http.StatusRequestEntityTooLarge,
	fault.UnsupportedMediaType: http.StatusUnsupportedMediaType,
	fault.Unprocessable:        http.StatusUnprocessableEntity,
	fault.IdempotencyMismatch:  http.StatusUnprocessableEntity,
	fault.IdempotencyExpired:   http.StatusUnprocessableEntity,
	fault.RateLimited:          http.StatusTooManyRequests,
	fault.NoLeader:             http.StatusServiceUnavailable,
	fault.StaleRead:            http.StatusServiceUnavailable,
	fault.Overloaded:           http.StatusServiceUnavailable,
	fault.Unavailable:          http.StatusServiceUnavailable,
	fault.Timeout:              http.StatusGatewayTimeout,
	fault.InsufficientStorage:  http.StatusInsufficientStorage,
}

// statusOf returns the HTTP status for code, or 500 if code is unknown.
func statusOf(code fault.Code) int {
	if int(code) < len(statuses) && statuses[code] != 0 {
		return statuses[code]
	}
	return http.StatusInternalServerError
}

// statusCallerLeft is nginx's status for a request that its client has canceled. It is never sent.
const statusCallerLeft = 499

// countedStatus returns the status under which the metrics count a response. A scan that ends because its caller has
// left is no failure of the node.
func countedStatus(w *response, r *request) int {
	failedScan := w.status == http.StatusServiceUnavailable && r.route != nil && r.scans()
	if failedScan && errors.Is(r.Context().Err(), context.Canceled) {
		return statusCallerLeft
	}
	return w.status
}

// errorSummary holds the JSON fields that every error has. The error of a single batch item has only these
// fields.
type errorSummary struct {
	Code    string `json:"error"`
	Message string `json:"message"`
}

// summarize returns the summary of f, or nil if f is nil.
func summarize(f *fault.Error) *errorSummary {
	if f == nil {
		return nil
	}
	return &errorSummary{Code: f.Code.String(), Message: strings.ToValidUTF8(explainUnresolvedCall(f), "\uFFFD")}
}

// errorBody is the body of an error response.
type errorBody struct {
	*errorSummary
	SQLiteCode string `json:"sqlite_code,omitzero"`
	// HranaCode repeats the error code in the field that libSQL clients read.
	HranaCode string  `json:"code,omitzero"`
	RequestID string  `json:"request_id,omitzero"`
	Retryable bool    `json:"retryable,omitzero"`
	Leader    string  `json:"leader,omitzero"`
	Offset    *uint64 `json:"offset,omitzero"`
	Operation *int    `json:"operation,omitzero"`
}

func newErrorBody(f *fault.Error, requestID string) *errorBody {
	body := &errorBody{
		errorSummary: summarize(f), SQLiteCode: f.SQLiteCode,
		RequestID: requestID,
		Retryable: f.Code.Retryable(), Leader: f.Leader,
	}
	if f.HasOffset {
		body.Offset = &f.Offset
	}
	if f.HasOperation {
		body.Operation = &f.Operation
	}
	return body
}

// errNoRoute returns the error for an unknown path, with a hint at the likely cause.
func errNoRoute(r *http.Request) error {
	for _, prefix := range []string{"/v1/state/", "/v1/doc/"} {
		if strings.HasPrefix(r.URL.Path, prefix) {
			return fault.New(fault.NotFound, "no such route; in a key or an id a slash is sent as %%2F")
		}
	}
	return fault.New(fault.NotFound, "no such route")
}
