package api

import (
	"context"
	"net/http"
	"strings"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/hrana"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// errWebSocket answers the handshake with which libSQL's clients open a ws:// or wss:// URL. It takes precedence over
// authentication, because those clients send their token only after the handshake.
var errWebSocket = fault.New(fault.InvalidArgument,
	"WebSocket is not supported: use a URL with http:// instead of ws://, or with https:// instead of wss://")

// isHrana reports whether a path belongs to libSQL's protocol.
func isHrana(path string) bool {
	return strings.HasPrefix(path, "/v2/") || strings.HasPrefix(path, "/v3/")
}

// hranaVersion confirms that a version of libSQL's protocol is supported.
func (h *sqlHandlers) hranaVersion(w *response, _ *request) error {
	return w.sendJSON(http.StatusOK, okResult{true})
}

func (h *sqlHandlers) hranaPipeline(w *response, r *request) error {
	return h.serveHrana(w, r, hrana.Client.Pipeline, jsonType)
}

func (h *sqlHandlers) hranaCursor(w *response, r *request) error {
	return h.serveHrana(w, r, hrana.Client.Cursor, ndjsonType)
}

// hranaMethod is the method of hrana.Client that serves a route.
type hranaMethod func(hrana.Client, context.Context, []byte) (*hrana.Response, error)

func (h *sqlHandlers) serveHrana(w *response, r *request, serve hranaMethod, contentType []string) error {
	if r.write.Idempotent() || r.Header[ifMatch] != nil || r.Header[ifNoneMatch] != nil {
		return fault.New(fault.InvalidArgument,
			"this route cannot honor Idempotency-Key, %s or %s", ifMatch, ifNoneMatch)
	}
	// Require a JSON content type only from browsers, which send an Origin header, because libSQL's Go
	// client sends no content type. The requirement forces pages from other origins through a CORS
	// preflight.
	read := r.body.read
	if r.Header["Origin"] != nil {
		read = r.body.readJSON
	}
	body, err := read(r.Request)
	if err != nil {
		return err
	}
	client := hrana.Client{
		DB: h.db, Keys: h.keys, Log: w.log,
		Principal: r.bearer.principal, ReadOnly: r.bearer.checkWrite(access.SQL), Meter: r.write.Meter,
		Trusted:  r.write.SQLLimits.Trusted,
		Executed: func(tx string, x *record.SQLExec, err error) { auditSQL(w, r, err, tx, x) },
		CountSteps: func(bytes int, tx *node.SQLTransaction) error {
			r.transaction = tx
			return r.newQuota().takeParsed(bytes)
		},
		Expand: func(size int, tx *node.SQLTransaction) error {
			r.transaction = tx
			return r.expand(size)
		},
		Reserve: func(size int64, repeatable bool) error {
			w.repeatable = w.repeatable && repeatable
			return w.reserve(size)
		},
	}
	res, err := serve(client, r.deadline(), body)
	if err != nil {
		return err
	}
	h.queries.Add(float64(res.Queries))
	h.statements.Add(float64(res.Writes))
	if res.Offset > 0 {
		w.setOffset(res.Offset)
	}
	w.send(http.StatusOK, contentType, res.Body)
	return nil
}
