package api

import (
	"net/http"
	"strings"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/budget"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// handler sends the response to a request, or returns an error for the router to send.
type handler func(w *response, r *request) error

// adapt returns a handler that calls h.
func adapt(h http.Handler) handler {
	return func(w *response, r *request) error {
		h.ServeHTTP(w, r.Request)
		return nil
	}
}

// route is an entry of the routing table. The options below set its fields.
type route struct {
	method, pattern string
	handler         handler

	grant  grant
	params []string
	body   *wire.Shape
	strict bool
	// dropAdvice is set if the route deletes a whole collection. It is a text for error messages that names
	// the routes which delete only selected items.
	dropAdvice string
	revisioned bool
	implied    string
	// available, if not nil, returns an error while the route cannot be used.
	available func() error
	untraced  bool
	// admitsVisitors is set by the option orVisitors.
	admitsVisitors bool
	// isGated is set by the option orGate.
	isGated bool
	// isFile is set by the option carriesFile.
	isFile bool
	// anyStaleness is true if the route serves data, but ignores Kiss-Max-Stale.
	anyStaleness bool
	cost         cost
	// isStream is true for the event stream, and writesSQL is set by the option writesSQLIf.
	isStream  bool
	writesSQL func(start []byte) bool
}

// cost describes how a token's rate limits apply to a route, beyond the bytes that every request is charged
// for.
type cost struct {
	scans bool
	// writes is true if the route can modify data although its declared permission is only read access.
	writes bool
	renews bool
	// pooled is true if a request must first acquire a concurrency slot in pool.
	pooled bool
	pool   access.Pool
	// poolsItself is true if the handler chooses the pool, by calling meter.enterLate.
	poolsItself bool
}

type routeOption func(*route)

// get returns a route for GET and HEAD.
func get(pattern string, h handler, options ...routeOption) *route {
	return newRoute(http.MethodGet, pattern, h, options)
}

func put(pattern string, h handler, options ...routeOption) *route {
	return newRoute(http.MethodPut, pattern, h, options)
}

func patch(pattern string, h handler, options ...routeOption) *route {
	return newRoute(http.MethodPatch, pattern, h, options)
}

func post(pattern string, h handler, options ...routeOption) *route {
	return newRoute(http.MethodPost, pattern, h, options)
}

func del(pattern string, h handler, options ...routeOption) *route {
	return newRoute(http.MethodDelete, pattern, h, options)
}

func newRoute(method, pattern string, h handler, options []routeOption) *route {
	rt := &route{method: method, pattern: pattern, handler: h, body: &wire.Shape{}}
	for _, option := range options {
		option(rt)
	}
	return rt
}

// reads declares that a route reads a resource, such as sql or doc/{collection}.
func reads(resource string) routeOption {
	return func(rt *route) { rt.grant = newGrant(resource, false) }
}

// writes declares that a route changes a resource.
func writes(resource string) routeOption {
	return func(rt *route) { rt.grant = newGrant(resource, true) }
}

// writesItems is like writes, but a token's per-item rules can also authorize the route. It is for routes
// that change individual documents or vectors.
func writesItems(resource string) routeOption {
	return func(rt *route) {
		rt.grant = newGrant(resource, true)
		rt.grant.acceptsRules = true
	}
}

// orCalls extends a permission for SQL to all tokens that have statements. The handler must authorize everything in
// the body with request.sqlGrant.
func orCalls(permission routeOption) routeOption {
	return func(rt *route) {
		permission(rt)
		rt.grant.acceptsCalls = true
	}
}

// orVisitors lets requests without a credential reach a route that declares orCalls and only reads. They get a token for the
// public set. The handler must set request.calls once it has found nothing but calls in the body.
func orVisitors(rt *route) { rt.admitsVisitors = true }

// orGate lets the gate of a collection authorize a read of its documents, for visitors too. The handler must pass
// request.level to the store. If it authorizes each resource itself, it must use request.checkReadOrGate.
func orGate(rt *route) { rt.isGated = true }

// readsPerItem declares that the handler of a read authorizes each resource itself.
func readsPerItem(rt *route) { rt.grant = grant{perItem: true} }

// writesPerItem declares that the route may write, and that its handler authorizes each resource itself.
func writesPerItem(rt *route) { rt.grant = grant{perItem: true, write: true} }

// params declares the query parameters that a route accepts in addition to commonParams.
func params(names ...string) routeOption {
	return func(rt *route) { rt.params = names }
}

// takes declares the JSON fields that a route accepts in the request body.
func takes(body *wire.Shape) routeOption {
	return func(rt *route) { rt.body = body }
}

// alwaysStrict makes a route reject unknown parameters and fields even without Kiss-Strict. It is for
// routes on which ignoring a misspelled name would change more than was meant.
func alwaysStrict(rt *route) { rt.strict = true }

// drops declares that a route deletes a whole collection. Such a route rejects unknown parameters, because
// the sender may have meant them as a filter. The arguments name the routes that the error suggests
// instead: the route that deletes one item, and the route that deletes by filter.
func drops(one, matching string) routeOption {
	return func(rt *route) { rt.dropAdvice = one + " to delete one item, or " + matching + " with a filter" }
}

// revisioned declares that the handler of a write evaluates If-Match and If-None-Match.
func revisioned(rt *route) { rt.revisioned = true }

// implies declares that a route always behaves as if header, which is If-Match or If-None-Match, had the
// value *. A request may then send that header, although the route does not compare revisions.
func implies(header string) routeOption {
	return func(rt *route) { rt.implied = header }
}

// requires declares that a route is available only while check succeeds.
func requires(check func() error) routeOption {
	return func(rt *route) { rt.available = check }
}

// untraced declares that requests get no tracing span. This suits event streams, which last for hours.
// Public routes are never traced.
func untraced(rt *route) { rt.untraced = true }

// anyStaleness declares that a route ignores Kiss-Max-Stale. This suits event streams, because an EventSource gives
// up after an error status. A stream leaves a stale node by breaking off instead.
func anyStaleness(rt *route) { rt.anyStaleness = true }

// scans declares that a route searches the data. The search time is charged to rate-limited tokens.
func scans(rt *route) { rt.cost.scans = true }

// mayWrite declares that a route can modify data although its declared permission is only read access. A
// rate-limited token that has used up its time budget for writes is then refused on this route too.
func mayWrite(rt *route) { rt.cost.writes = true }

// renews declares that a route extends or ends the life of something that expires, such as a key or an SQL
// transaction. Small requests to such a route are admitted even if the token has exceeded its byte rate.
func renews(rt *route) { rt.cost.renews = true }

// pooled limits the concurrent requests of a rate-limited token to the size of pool. It is for routes whose
// cost is known only after a request has run.
func pooled(pool access.Pool) routeOption {
	return func(rt *route) { rt.cost.pooled, rt.cost.pool = true, pool }
}

// poolsItself is like pooled for a route whose pool depends on the body. The handler must call meter.enterLate.
func poolsItself(rt *route) { rt.cost.pooled, rt.cost.poolsItself = true, true }

// streams declares that a route sends events for as long as its client stays.
func streams(rt *route) { rt.isStream = true }

// carriesFile declares that a route uploads or downloads a file. Its query string may have any names, and its requests
// are charged to an account of their own. The route must be pooled, and its path must name the call.
func carriesFile(rt *route) { rt.isFile = true }

// writesSQLIf declares that only the body tells whether a request may wait for the SQL write lock. The function is
// given the start of a large body, and later all of it.
func writesSQLIf(writesSQL func(start []byte) bool) routeOption {
	return func(rt *route) { rt.writesSQL = writesSQL }
}

// memoryKind returns the kind with which the requests of the route enter the memory budget. rt may be nil.
func (rt *route) memoryKind() budget.Kind {
	switch {
	case rt != nil && rt.isStream:
		return budget.Streams
	case rt != nil && rt.isFile && !rt.writes():
		return budget.Downloads
	case rt == nil || !rt.writes():
		return budget.Reads
	case rt.isFile:
		return budget.Uploads
	case strings.HasPrefix(rt.pattern, "/v1/sql/"):
		return budget.SQLWrites
	}
	return budget.Writes
}

// writes reports whether the route may change something.
func (rt *route) writes() bool { return rt.grant.write }

// servesData reports whether the route reads or writes user data, as opposed to serving administration or
// web pages.
func (rt *route) servesData() bool {
	switch rt.grant.kind {
	case "state/", "doc/", "vector/", "sql":
		return true
	}
	return rt.grant.perItem
}

// errDrop returns the error for a request that would drop a whole collection, although its sender seems to have
// meant only some items. The last argument names the part of the request that looks like a filter, which is
// either a query parameter or the body.
func (rt *route) errDrop(r *http.Request, selection string) error {
	return fault.New(fault.InvalidArgument, "this deletes the whole collection, and takes no %s: use %s",
		selection, strings.ReplaceAll(rt.dropAdvice, "{collection}", wire.Clip(r.PathValue("collection"))))
}
