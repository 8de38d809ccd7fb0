package client

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// A Code classifies an error. It implements error, for use with errors.Is:
//
//	if errors.Is(err, client.ErrNotFound) { ... }
type Code string

// Error codes that nodes return.
const (
	ErrInvalidArgument   Code = "invalid_argument"   // a value is invalid
	ErrDimMismatch       Code = "dim_mismatch"       // a vector has the wrong dimension
	ErrSQLite            Code = "sqlite_error"       // SQLite refused the statement
	ErrUnauthorized      Code = "unauthorized"       // the API key or token is missing, wrong or expired
	ErrForbidden         Code = "forbidden"          // the token does not grant this access
	ErrNotFound          Code = "not_found"          // the item or collection does not exist
	ErrNotEnabled        Code = "not_enabled"        // the feature is disabled
	ErrMethodNotAllowed  Code = "method_not_allowed" // the server is older than this client
	ErrRequestTimeout    Code = "request_timeout"    // the request took too long to arrive
	ErrRevisionMismatch  Code = "revision_mismatch"  // IfRevision or IfAbsent did not hold
	ErrAlreadyExists     Code = "already_exists"     // the name or id is in use
	ErrRowsMismatch      Code = "rows_mismatch"      // ExpectRows did not hold
	ErrDocumentsMismatch Code = "documents_mismatch" // ExpectDocuments did not hold
	ErrOutOfRange        Code = "out_of_range"       // a sum would violate Min or Max, or overflow
	ErrWrongType         Code = "wrong_type"         // an addition found a stored value of the wrong type
	ErrTransactionEnded  Code = "transaction_ended"  // the SQL transaction is no longer open
	// ErrDraftsMissing means that the cluster lacks earlier statements of an SQL transaction. An SQLTx
	// resends them automatically.
	ErrDraftsMissing        Code = "drafts_missing"
	ErrPayloadTooLarge      Code = "payload_too_large"      // a value or the whole request is too large
	ErrUnsupportedMediaType Code = "unsupported_media_type" // the body is not JSON
	ErrUnprocessable        Code = "unprocessable"          // the JSON has the wrong structure
	// ErrIdempotencyMismatch means that the idempotency key passed to WithKey was already used for a
	// different write.
	ErrIdempotencyMismatch Code = "idempotency_mismatch"
	// ErrIdempotencyExpired means that the idempotency key passed to WithKey is so old that the cluster may
	// have forgotten it.
	ErrIdempotencyExpired Code = "idempotency_expired"
	// ErrRateLimited means that the token has exceeded its rate limit or its limit on open streams. The
	// request had no effect.
	ErrRateLimited         Code = "rate_limited"
	ErrInternal            Code = "internal"             // a server error; see the node's log
	ErrNoLeader            Code = "no_leader"            // no leader is reachable; nothing was written
	ErrStaleRead           Code = "stale_read"           // no node has applied the required offset yet
	ErrUnavailable         Code = "unavailable"          // the provider of embeddings has failed; nothing was written
	ErrOverloaded          Code = "overloaded"           // too many requests are waiting; nothing was written
	ErrTimeout             Code = "timeout"              // the node timed out; the outcome is unknown
	ErrInsufficientStorage Code = "insufficient_storage" // the disks are full; nothing was written
)

// Error codes of locks and queues.
const (
	ErrLocked   Code = "locked"    // TryLock found the lock held
	ErrLockLost Code = "lock_lost" // the lock has expired or may have expired
	// ErrClaimLost means that a worker no longer holds its job: the job has been claimed again, deleted,
	// acknowledged or given back.
	ErrClaimLost Code = "claim_lost"
)

// ErrSwitchHeld means that [Documents.WaitForEmbedding] has found a switch that the cluster does not complete, because
// answers would be lost. The earlier setting keeps answering.
const ErrSwitchHeld Code = "switch_held"

// ErrUnknownOutcome is wrapped in the error of a write that got no response and may have
// taken effect. If the write was made with [Client.WithKey], repeat it with the same key
// to learn the outcome; it never takes effect twice.
const ErrUnknownOutcome Code = "unknown_outcome"

// Error implements error.
func (c Code) Error() string { return string(c) }

// An Error is an error response. errors.Is matches its Code.
type Error struct {
	Code    Code
	Message string
	Status  int // HTTP status code

	// SQLiteCode is the name of SQLite's extended result code, such as
	// SQLITE_CONSTRAINT_UNIQUE, if SQLite refused a statement.
	SQLiteCode string

	// Offset is the store's offset at the time of the error, if the error depends on the data.
	Offset uint64
	// Operation is the index of the refused operation in a batch or transaction, or -1.
	Operation int
	// Node is the id of the node that responded. It is empty if a proxy responded.
	Node string
	// Leader is the URL of the leader, if it is relevant and known.
	Leader string
	// RequestID identifies the request in the node's log.
	RequestID string

	retryAfter time.Duration
	date       time.Time // the Date header of the response
	replayed   bool      // whether the error is the stored result of an earlier attempt
	stale      bool      // whether the error comes from rejectStale
}

// Error implements error.
func (e *Error) Error() string { return fmt.Sprintf("%s: %s", e.Code, e.Message) }

// Unwrap returns the code.
func (e *Error) Unwrap() error { return e.Code }

// fromProxy reports whether e is a response from something other than a node, such as a proxy.
func (e *Error) fromProxy() bool { return e.Status != 0 && e.Node == "" }

// newError returns an error that the client has detected itself.
func newError(code Code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...), Operation: -1}
}

// namingMethod returns a node's message, but recommends a method if the message recommends another route.
func namingMethod(message string) string {
	return strings.NewReplacer(
		"only reads: send it to /v1/sql/query", "only reads: run it with Query",
		"writes: queries only read, /v1/sql/exec writes", "writes: run it with Exec",
	).Replace(message)
}

// responseError converts an unsuccessful response to an error.
func responseError(res *response) *Error {
	var body struct {
		Error      Code
		Message    string
		Leader     string
		Operation  *int
		SQLiteCode string `json:"sqlite_code"`
	}
	e := &Error{
		Status: res.status, Offset: res.offset, Operation: -1,
		Node: res.header.Get("Kiss-Node"), RequestID: res.header.Get("X-Request-Id"),
		replayed: res.header.Get("Idempotency-Replayed") != "",
	}
	if json.Unmarshal(res.body, &body) == nil && body.Error != "" {
		e.Code, e.Message, e.Leader, e.SQLiteCode = body.Error, namingMethod(body.Message), body.Leader, body.SQLiteCode
		if body.Operation != nil {
			e.Operation = *body.Operation
		}
	} else {
		e.Code, e.Message = proxyCode(res.status), fmt.Sprintf("%d %s", res.status, http.StatusText(res.status))
	}
	if seconds, err := strconv.ParseUint(res.header.Get("Retry-After"), 10, 16); err == nil {
		e.retryAfter = time.Duration(seconds) * time.Second
	}
	e.date, _ = http.ParseTime(res.header.Get("Date")) // The date stays zero if the header is missing.
	return e
}

// explainMissingRoute changes the not_found of an older node that lacks the route for an action, because callers
// would take it for a missing collection.
func explainMissingRoute(err error, action string) error {
	if refused, ok := errors.AsType[*Error](err); ok && strings.HasPrefix(refused.Message, "no such route") {
		refused.Code = ErrMethodNotAllowed
		refused.Message = "the node cannot " + action + " until it is upgraded"
	}
	return err
}

// proxyCode returns the code for a response that does not come from a node.
func proxyCode(status int) Code {
	switch status {
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		return ErrOverloaded
	case http.StatusRequestEntityTooLarge:
		return ErrPayloadTooLarge
	case http.StatusBadGateway, http.StatusGatewayTimeout:
		return ErrTimeout
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusProxyAuthRequired:
		return ErrUnauthorized
	}
	return errNotNode
}

// errNotNode is the code of a response that no KissVDB node would send.
const errNotNode Code = "not_kissvdb"

// statusClientClosed is the status that some proxies return when they abandon a request that they have
// already forwarded.
const statusClientClosed = 499

// hadNoEffect reports whether err proves that the request was never sent or was refused. A server error or
// timeout from a proxy proves nothing, because the proxy may have forwarded the request.
func hadNoEffect(err error) bool {
	refused, ok := errors.AsType[*Error](err)
	if !ok {
		return dialError(err) != nil || isHandshakeError(err)
	}
	if refused.Node == "" {
		timedOut := refused.Status == http.StatusRequestTimeout
		return !timedOut && refused.Status >= http.StatusBadRequest && refused.Status < statusClientClosed
	}
	return refused.Code != ErrTimeout && refused.Code != ErrInternal
}

// dialError returns the failure to connect that err wraps, or nil.
func dialError(err error) *net.OpError {
	if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "dial" {
		return failed
	}
	return nil
}

// isHandshakeError reports whether err means that the endpoint is not trusted, or does not speak TLS.
func isHandshakeError(err error) bool {
	var certificate *tls.CertificateVerificationError
	return errors.As(err, &certificate) || errors.Is(err, http.ErrSchemeMismatch)
}
