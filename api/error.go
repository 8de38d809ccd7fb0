package api

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// statuses maps each code to its HTTP status. Only a conditional request changes one.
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
	fault.PayloadTooLarge:      http.StatusRequestEntityTooLarge,
	fault.UnsupportedMediaType: http.StatusUnsupportedMediaType,
	fault.Unprocessable:        http.StatusUnprocessableEntity,
	fault.IdempotencyMismatch:  http.StatusUnprocessableEntity,
	fault.IdempotencyExpired:   http.StatusUnprocessableEntity,
	fault.NoLeader:             http.StatusServiceUnavailable,
	fault.StaleRead:            http.StatusServiceUnavailable,
	fault.Overloaded:           http.StatusServiceUnavailable,
	fault.Timeout:              http.StatusGatewayTimeout,
	fault.InsufficientStorage:  http.StatusInsufficientStorage,
}

// statusOf returns the status of a code; 500 if it has none.
func statusOf(code fault.Code) int {
	if int(code) < len(statuses) && statuses[code] != 0 {
		return statuses[code]
	}
	return http.StatusInternalServerError
}

// hiddenMessage replaces the message of internal errors.
const hiddenMessage = "internal error"

// fail sends an error as a status and a JSON body. All errors of handlers are sent
// here. Internal errors and those that are not a fault are logged and sent as "internal
// error". If the response has already started, the connection is closed instead.
func (rw *response) fail(r *http.Request, err error) {
	var f *fault.Error
	if !errors.As(err, &f) {
		f = &fault.Error{Code: fault.Internal, Message: err.Error()}
	}
	if f.Code == fault.Internal {
		if !errors.Is(r.Context().Err(), context.Canceled) {
			rw.server.log.Error("request failed", "request_id", rw.id, "method", r.Method, "path", r.URL.Path, "error", err)
		}
		hidden := *f
		hidden.Message = hiddenMessage
		f = &hidden
	}
	if rw.status != 0 {
		panic(http.ErrAbortHandler)
	}
	switch f.Code {
	case fault.NoLeader, fault.StaleRead, fault.Timeout:
		pointed := *f
		pointed.Leader = rw.server.node.Members.LeaderURL()
		f = &pointed
	}
	header := rw.Header()
	status := statusOf(f.Code)
	if f.Code == fault.RevisionMismatch && rw.conditional {
		status = http.StatusPreconditionFailed
	}
	switch status {
	case http.StatusServiceUnavailable:
		header["Retry-After"] = []string{"1"}
	case http.StatusUnauthorized:
		header["Www-Authenticate"] = []string{"Bearer"}
	}
	if f.HasOffset {
		rw.setOffset(f.Offset)
	}
	rw.out = appendError(rw.out[:0], f, rw.id)
	rw.sendJSON(status)
}

// appendError appends the body of an error response.
func appendError(dst []byte, f *fault.Error, requestID string) []byte {
	dst = appendErrorPair(dst, f)
	dst = dst[:len(dst)-1]
	if requestID != "" {
		dst = appendString(append(dst, `,"request_id":`...), requestID)
	}
	if f.Code.Retryable() {
		dst = append(dst, `,"retryable":true`...)
	}
	if f.Leader != "" {
		dst = appendString(append(dst, `,"leader":`...), f.Leader)
	}
	if f.HasOffset {
		dst = strconv.AppendUint(append(dst, `,"offset":`...), f.Offset, 10)
	}
	if f.HasOperation {
		dst = strconv.AppendInt(append(dst, `,"operation":`...), int64(f.Operation), 10)
	}
	return append(dst, '}')
}

// appendErrorPair appends an object with the two members that every error has.
func appendErrorPair(dst []byte, f *fault.Error) []byte {
	dst = appendString(append(dst, `{"error":`...), f.Code.String())
	dst = appendString(append(dst, `,"message":`...), f.Message)
	return append(dst, '}')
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

// notFound is called if no route matches. It returns 405 if another method would.
func (s *Server) notFound(rw *response, r *http.Request) error {
	allowed := s.allowedMethods(r)
	if allowed == "" {
		return errNoRoute(r)
	}
	rw.Header()["Allow"] = []string{allowed}
	return fault.New(fault.MethodNotAllowed, "method %s is not allowed here, use %s", r.Method, allowed)
}
