package api

import (
	"net/http"
	"strings"

	"github.com/kissvdb/kissvdb/api/access"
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

	grant      grant
	params     []string
	body       *wire.Shape
	strict     bool
	narrower   string // see drops
	revisioned bool
	implied    string
	available  func() error // see requires; nil = always
	untraced   bool
	cost       cost
}

// cost is how a route is counted for a token with a rate, besides its bytes.
type cost struct {
	scans  bool
	writes bool // although the grant of the route only reads
	renews bool
	pooled bool // a request needs a turn in pool
	pool   access.Pool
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

// writesItems is writes for a route that changes only documents or vectors, which rules may allow.
func writesItems(resource string) routeOption {
	return func(rt *route) {
		rt.grant = newGrant(resource, true)
		rt.grant.ruled = true
	}
}

// readsPerItem declares that the handler of a read authorizes each resource itself.
func readsPerItem(rt *route) { rt.grant = grant{perItem: true} }

// writesPerItem is readsPerItem for a route that may change something.
func writesPerItem(rt *route) { rt.grant = grant{perItem: true, write: true} }

// params declares the query parameters besides commonParams.
func params(names ...string) routeOption {
	return func(rt *route) { rt.params = names }
}

// takes declares the members of the body.
func takes(body *wire.Shape) routeOption {
	return func(rt *route) { rt.body = body }
}

// alwaysStrict makes every request strict, for a route on which a misspelled name would
// change more than was meant.
func alwaysStrict(rt *route) { rt.strict = true }

// drops declares that a route deletes a whole collection, and so refuses everything that
// looks like a selection. one and matching are the routes that delete less.
func drops(one, matching string) routeOption {
	return func(rt *route) { rt.narrower = one + " to delete one item, or " + matching + " with a filter" }
}

// revisioned declares that the handler of a write evaluates If-Match and If-None-Match.
func revisioned(rt *route) { rt.revisioned = true }

// implies declares that a write without revisions behaves as if it had this header with the
// value *.
func implies(header string) routeOption {
	return func(rt *route) { rt.implied = header }
}

// requires declares that a route is available only while check succeeds.
func requires(check func() error) routeOption {
	return func(rt *route) { rt.available = check }
}

// untraced declares that requests get no span, as befits streams, which last for hours.
// Public routes never get one.
func untraced(rt *route) { rt.untraced = true }

// scans declares that a route searches the data, so that its time is charged.
func scans(rt *route) { rt.cost.scans = true }

// mayWrite declares that a route for readers also takes writes, so that their time is charged.
func mayWrite(rt *route) { rt.cost.writes = true }

// renews declares that a route keeps something from expiring, or ends it in time, and so must not wait
// for bytes.
func renews(rt *route) { rt.cost.renews = true }

// pooled declares that a bearer with a rate may have only so many requests at a time, because what one
// costs is known only afterwards.
func pooled(pool access.Pool) routeOption {
	return func(rt *route) { rt.cost.pooled, rt.cost.pool = true, pool }
}

// writes reports whether the route may change something.
func (rt *route) writes() bool { return rt.grant.write }

// servesData reports whether the route reads or writes the stores, as opposed to those for
// administration and pages.
func (rt *route) servesData() bool {
	switch rt.grant.kind {
	case "state/", "doc/", "vector/", "sql":
		return true
	}
	return rt.grant.perItem
}

// errDrop returns the error for a drop whose request has a selection.
func (rt *route) errDrop(r *http.Request, selection string) error {
	return fault.New(fault.InvalidArgument, "this deletes the whole collection, and takes no %s: use %s",
		selection, strings.ReplaceAll(rt.narrower, "{collection}", wire.Clip(r.PathValue("collection"))))
}
