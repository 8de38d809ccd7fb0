package api

import (
	"bytes"
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"net/http"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// request is an HTTP request together with the values decoded from it. When a handler is called, the path
// and the query are already decoded and validated; the handler reads the body.
type request struct {
	*http.Request
	// route is nil if the request was not admitted or matches no route.
	route  *route
	bearer bearer
	// gates holds the settings of gates. gate is nil unless the request reads a collection through its gate.
	gates *gates
	gate  *gateRun
	// calls is true once the handler has accepted the SQL of a visitor, and leave, if not nil, ends a visitor's request.
	calls bool
	leave func()
	// readsGated is true if a visitor was admitted because the route declares orGate.
	readsGated bool
	// hasFileRoute is true if the request matches a route for files, whether or not it is admitted.
	hasFileRoute bool
	// untrustedProxy is true if a visitor is charged to an address that claims to forward the request.
	untrustedProxy bool

	key, collection, id string // the decoded path parameters
	query               query
	// queryErr is the error from parsing the query string. Only routes that serve data report it.
	queryErr error
	// level holds the consistency level of a read, and the filters that restrict what the token may see.
	level node.Read
	// observed receives the staleness of a read, and nodeStaleness returns the node's current staleness.
	observed      node.Observed
	nodeStaleness func() time.Duration

	// conditional is true if the precondition came from If-Match or If-None-Match.
	conditional bool
	// write holds the options of a write, such as the Idempotency-Key and the token's rules.
	write node.Write
	// transaction is the open SQL transaction on whose behalf the request may wait for memory, or nil.
	transaction *node.SQLTransaction

	names   nameChecker
	body    bodyReader
	vectors vectors // the decoder for the vectors in the body

	timeout time.Duration
	ctx     context.Context // the context that deadline creates on first use
	cancel  context.CancelFunc
}

// init prepares a new or reset request.
func (r *request) init(req *http.Request, w *response, bodies *bodyLimits, timeout time.Duration) {
	r.Request, r.timeout = req, timeout
	r.body.w, r.body.limits = w, bodies
	w.annotator = r
}

// release frees the timer of the request, and its place among the visitors.
func (r *request) release() {
	if r.leave != nil {
		r.leave()
	}
	if r.cancel != nil {
		r.cancel()
	}
}

// reset clears everything but the buffers.
func (r *request) reset() {
	*r = request{body: bodyReader{buf: recycle(r.body.buf)}, vectors: r.vectors.recycle()}
}

// deadline returns a context that ends with the request, or after the request timeout. The timeout starts
// when deadline is first called.
func (r *request) deadline() context.Context {
	if r.ctx == nil {
		parent := r.Context()
		if r.write.Meter != nil && r.route.costFor(r.bearer.token).pooled && r.route.writes() {
			// Keep waiting for the write even if the client disconnects. The write of a rate-limited token
			// must hold its concurrency slot until its cost is known and has been charged.
			parent = context.WithoutCancel(parent)
		}
		r.ctx, r.cancel = context.WithTimeout(parent, r.timeout)
	}
	return r.ctx
}

// readDeadline is like deadline, but for a short read. It avoids creating a timer if the read has nothing
// to wait for.
func (r *request) readDeadline() context.Context {
	if r.level == (node.Read{Scope: r.level.Scope, Observed: r.level.Observed}) {
		return r.Context()
	}
	return r.deadline()
}

// decodeQuery decodes the query string and checks it for unknown parameters. It skips the query of public
// routes.
func (r *request) decodeQuery() error {
	r.names = nameChecker{route: r.route, strict: r.route.strict}
	if isPublic(r.route.pattern) {
		return nil
	}
	r.query, r.queryErr = parseQuery(r.Request)
	return r.names.checkQuery(r.Request, r.query)
}

// decodeIdempotencyKey decodes the Idempotency-Key of a write.
func (r *request) decodeIdempotencyKey() error {
	keys, ok := r.Header["Idempotency-Key"]
	if !ok || r.Method == http.MethodGet || r.Method == http.MethodHead {
		return nil
	}
	if len(keys) != 1 {
		return fault.New(fault.InvalidArgument, "Idempotency-Key is given %d times", len(keys))
	}
	return r.write.SetIdempotencyKey(r.bearer.principal, keys[0])
}

// decodeArguments decodes and validates the path parameters and the consistency level.
//
// For a write, the level is validated but has no effect: a write is applied after all acknowledged writes,
// so it satisfies every level.
func (r *request) decodeArguments(l *limits) (err error) {
	checkKey := l.checkKey
	if r.route.grant.write {
		checkKey = l.checkWritableKey
	}
	if r.key, err = r.pathArgument("key", checkKey); err != nil {
		return err
	}
	if r.collection, err = r.pathArgument("collection", l.checkCollection); err != nil {
		return err
	}
	if r.id, err = r.pathArgument("id", l.checkID); err != nil || !r.route.servesData() {
		return err
	}
	if r.queryErr != nil {
		return r.queryErr
	}
	r.level, err = parseLevel(r.Header, r.query, r.timeout)
	r.level.Scope, r.level.Observed = r.bearer.token.Scope(), &r.observed
	r.passGate()
	return err
}

// scans reports whether the request searches the data.
func (r *request) scans() bool { return r.route.cost.scans || isIndexKey(r.key) }

// pathArgument returns the named path parameter after validating it with check, or "" if the route has no
// such parameter.
func (r *request) pathArgument(name string, check func(string) error) (string, error) {
	value, err := pathParam(r.Request, name)
	if err != nil || value == "" {
		return "", err
	}
	return value, check(value)
}

// annotate implements annotator.
func (r *request) annotate(header http.Header) {
	setStale(header, r.staleness())
	if len(r.names.ignored) > 0 {
		header["Kiss-Ignored"] = []string{strings.Join(r.names.ignored, ", ")}
	}
	if r.write.Replayed {
		header["Idempotency-Replayed"] = []string{"true"}
	}
}

// readJSON returns the body, which must be one valid JSON value, without surrounding white
// space. It is valid until the handler returns.
func (r *request) readJSON() (jsontext.Value, error) {
	text, err := r.body.readJSON(r.Request)
	if err != nil {
		return nil, err
	}
	return r.names.checkBody(text)
}

// decodeJSON decodes the body, which must be an object, into the struct that v points to. The route must
// declare the struct's fields with the route option "takes".
func (r *request) decodeJSON(v any) error {
	text, err := r.body.readJSON(r.Request)
	if err != nil {
		return err
	}
	return r.decodeObject(text, v)
}

// decodeOptionalJSON is like decodeJSON, but leaves v unchanged if the body is null, which generated clients send in
// place of an optional body.
func (r *request) decodeOptionalJSON(v any) error {
	text, err := r.body.readJSON(r.Request)
	if err != nil || string(bytes.Trim(text, wire.Space)) == "null" {
		return err
	}
	return r.decodeObject(text, v)
}

func (r *request) decodeObject(text []byte, v any) error {
	if jsontext.Value(text).Kind() != '{' ||
		json.Unmarshal(text, v, json.RejectUnknownMembers(true), wire.SkipDuplicateCheck) != nil {
		body, err := r.names.checkBody(text)
		if err != nil {
			return err
		}
		return wire.DecodeObject(body, "the body", v)
	}
	// The body is valid and has no unknown fields, so only the field names of nested objects need another pass.
	if r.route.body.HasInner(text) {
		_, err := r.names.checkBody(text)
		return err
	}
	return wire.CheckNames(text)
}

// readVectors is like readJSON for a body that contains vectors of up to maxDim values. The caller obtains
// the vectors from r.vectors. list names the JSON array whose objects contain the vectors, or is empty if
// the body has one top-level vector.
func (r *request) readVectors(list string, maxDim int) (jsontext.Value, error) {
	text, err := r.body.readJSON(r.Request)
	if err != nil {
		return nil, err
	}
	return r.vectors.parse(text, list, maxDim, r.names.checkBody)
}

// discardBody reads the body of a request whose route expects no body, and treats any fields in it as
// unknown.
func (r *request) discardBody() error {
	if r.ContentLength == 0 {
		return nil
	}
	body, err := r.body.read(r.Request)
	if err != nil {
		return err
	}
	return r.names.checkUnusedBody(body)
}

// refuseBody returns an error if a request to drop a collection has a non-empty body. The sender may have
// meant the body as a filter, and ignoring it would delete the whole collection.
func (r *request) refuseBody() error {
	if r.ContentLength == 0 {
		return nil
	}
	body, err := r.body.read(r.Request)
	if err != nil {
		return err
	}
	switch string(bytes.TrimSpace(body)) {
	case "", "{}", "null":
		return nil
	}
	return r.route.errDrop(r.Request, "body")
}
