package api

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"github.com/go-chi/chi/v5"
	"go.opentelemetry.io/otel/trace"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/budget"
	"github.com/kissvdb/kissvdb/api/coding"
	"github.com/kissvdb/kissvdb/api/httpd"
	"github.com/kissvdb/kissvdb/api/metrics"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// router takes each request through the steps that all routes share. The steps are plain function calls,
// because a middleware chain would cost as much time as a local read.
type router struct {
	mux    *chi.Mux
	routes []*route

	headers   *commonHeaders
	auth      authenticator
	visitors  *visitors // nil unless there is a public set
	gates     *gates
	limiter   *access.Limiter
	limits    *limits
	bodies    *bodyLimits
	budget    *budget.Budget
	leaderURL func() string
	staleness func() time.Duration

	log      *slog.Logger
	refusals refusalLog
	slow     time.Duration // the value of Config.SlowRequest
	tracer   trace.Tracer  // Nil disables tracing.
	metrics  *metrics.Set
	// unrouted holds the metrics of requests that were not admitted or match no route.
	unrouted *metrics.Route

	exchanges sync.Pool // a pool of *exchange
}

// exchange is a request and its response. It is reused: nothing may keep it or its buffers
// after the handler has returned.
type exchange struct {
	request  request
	response response
}

func newRouter(cfg *Config, n *node.Node, memory *budget.Budget, m *metrics.Set) *router {
	rr := &router{
		mux:       chi.NewRouter(),
		headers:   newCommonHeaders(n, cfg.CORSOrigins),
		auth:      newAuthenticator(cfg, n.Health.MissingKey),
		limiter:   access.NewLimiter(),
		limits:    newLimits(cfg),
		bodies:    newBodyLimits(cfg),
		budget:    memory,
		leaderURL: n.Members.LeaderURL,
		staleness: n.Staleness,
		log:       cfg.Logger,
		slow:      cfg.SlowRequest,
		tracer:    cfg.Tracer,
		metrics:   m,
		unrouted:  m.Route("", ""),
		exchanges: sync.Pool{New: func() any { return new(exchange) }},
	}
	rr.visitors = newVisitors(cfg, memory, rr.limiter, m.RateLimited)
	if rr.visitors != nil && rr.auth.tokens != nil {
		rr.auth.tokens.Visitors = rr.visitors.tokens
	}
	rr.gates = newGates(cfg, rr.limiter, rr.visitors)
	notFound := rr.serve(nil, rr.notFound, rr.unrouted)
	rr.mux.NotFound(notFound)
	rr.mux.MethodNotAllowed(notFound)
	return rr
}

// add registers rt. A GET route is also registered for HEAD, where net/http drops the body.
func (rr *router) add(rt *route) {
	rr.routes = append(rr.routes, rt)
	rr.mux.Method(rt.method, rt.pattern, rr.serve(rt, rr.dispatch(rt), rr.metrics.Route(rt.method, rt.pattern)))
	if rt.method == http.MethodGet {
		head := *rt
		head.method = http.MethodHead
		rr.add(&head)
	}
}

// serve returns the http.HandlerFunc to register with chi for rt. That function calls h for each request that
// passes rr.admit. rt is nil if h handles the requests that match no route.
func (rr *router) serve(rt *route, h handler, measured *metrics.Route) http.HandlerFunc {
	kind := rt.memoryKind()
	return func(rw http.ResponseWriter, req *http.Request) {
		start := time.Now()
		x := rr.exchanges.Get().(*exchange)
		w, r := &x.response, &x.request
		w.init(rw, rr.headers.set(rw.Header(), req), coding.Accepted(req.Header["Accept-Encoding"]), rr.log)
		w.join(rr.budget, kind, req)
		r.init(req, w, rr.bodies, rr.limits.timeout)
		r.nodeStaleness, r.gates = rr.staleness, rr.gates
		r.hasFileRoute = rt != nil && rt.isFile
		defer rr.finish(x, measured, start)

		if r.Method == http.MethodOptions {
			rr.headers.cors.preflight(w)
			return
		}
		err := rr.admit(w, r, rt)
		if err == nil {
			r.route = rt
			err = h(w, r)
		}
		if err != nil {
			rr.fail(w, r, err)
		}
	}
}

// admit runs the checks that all routes share, such as authentication and rate limits, and sets r.bearer.
// rt is nil if no route matches.
func (rr *router) admit(w *response, r *request, rt *route) error {
	var unauthorized error
	r.bearer, unauthorized = rr.auth.identify(r.Request)
	if err := rr.claimConn(w, r); err != nil {
		return err
	}
	if rr.visitors.mayAdmit(r.Request, unauthorized) && rr.isOpenToVisitors(r.Request, rt) {
		if err := rr.visitors.admit(w, r, rt); err != nil {
			return err
		}
		unauthorized = nil
	}
	if err := r.body.expect(r.Request); err != nil {
		return err
	}
	// Unlike Upgrade, this header passes through proxies. They also copy it into their own requests to other routes.
	if (rt == nil || rt.pattern == "/") && r.Header["Sec-Websocket-Key"] != nil {
		return errWebSocket
	}
	if unauthorized != nil {
		rr.refusals.note(w, r, unauthorized)
		return unauthorized
	}
	if err := rr.checkRate(w, r, rt); err != nil {
		return err
	}
	if !isCleanPath(r.URL.EscapedPath()) {
		return errNoRoute(r.Request)
	}
	return nil
}

// isOpenToVisitors reports whether a visitor may send r to rt, which may be nil.
func (rr *router) isOpenToVisitors(r *http.Request, rt *route) bool {
	return rt != nil && (rt.admitsVisitors || rt.isGated && rr.gates.mayOpen(r, rt))
}

// claimConn rejects r if the node is short of connections and the sender is not entitled to another
// connection.
func (rr *router) claimConn(w *response, r *request) error {
	spare := httpd.IsSpare(r.Request)
	if r.bearer.principal != nil || rr.auth.tokens == nil {
		httpd.Know(r.Request)
	}
	switch {
	case isMaintenance(r.URL.Path):
		if spare {
			w.closeConn()
		}
		return nil
	case r.bearer.token == nil && !spare:
		return nil
	case r.bearer.principal != nil && httpd.Claim(r.Request, r.bearer.token.Bearer()):
		return nil
	}
	w.closeConn()
	const advice = "ask another node, or raise the limit of open files (ulimit -n, LimitNOFILE)"
	if spare {
		return fault.New(fault.Overloaded,
			"all %d client connections of this node are in use: %s", rr.limits.conns, advice)
	}
	return fault.New(fault.Overloaded,
		"the %d client connections of this node are nearly all in use, and this token has used its share: %s",
		rr.limits.conns, advice)
}

// isMaintenance reports whether path is a health, metrics or cluster endpoint. These endpoints are served
// even when all client connections are in use.
func isMaintenance(path string) bool {
	switch path {
	case "/livez", "/readyz", "/v1/health", "/v1/metrics", "/v1/cluster":
		return true
	}
	return strings.HasPrefix(path, "/v1/cluster/")
}

// dispatch returns a handler that enforces the requirements of rt, such as its permission, decodes the path
// and the query, and calls rt.handler.
func (rr *router) dispatch(rt *route) handler {
	run := rr.traced(rt, func(w *response, r *request) error {
		if rt.available != nil {
			if err := rt.available(); err != nil {
				return err
			}
		}
		if err := r.checkMaxStale(); err != nil {
			return err
		}
		if err := r.decodeArguments(rr.limits); err != nil {
			return err
		}
		if r.scans() {
			r.level.Meter = r.write.Meter
		}
		r.body.writesSQL = rt.writesSQL
		return r.handle(w)
	})
	return func(w *response, r *request) error {
		if err := r.checkGrant(rt.grant); err != nil {
			return err
		}
		if err := r.decodeQuery(); err != nil {
			return err
		}
		if err := checkUnconditional(r.Header, rt); err != nil {
			return err
		}
		if err := r.decodeIdempotencyKey(); err != nil {
			return err
		}
		r.write.SQLLimits.Trusted = r.bearer.token == nil
		return run(w, r)
	}
}

// traced wraps h to record a tracing span for each request. It returns h unchanged if rt is not traced.
func (rr *router) traced(rt *route, h handler) handler {
	if rr.tracer == nil || rt.untraced || isPublic(rt.pattern) {
		return h
	}
	return withSpan(rr.tracer, rt, func(w *response, r *request) {
		if err := h(w, r); err != nil {
			rr.fail(w, r, err) // Send the error inside the span, so that the span records the status.
		}
	})
}

// notFound handles requests that match no route. It responds with 405 if the path has a route for another
// method.
func (rr *router) notFound(w *response, r *request) error {
	path := r.URL.RawPath
	if path == "" {
		path = r.URL.Path
	}
	var methods []string
	candidates := []string{
		http.MethodGet, http.MethodHead, http.MethodPut, http.MethodPatch, http.MethodPost, http.MethodDelete,
	}
	for _, method := range candidates {
		if rr.mux.Match(chi.NewRouteContext(), method, path) {
			methods = append(methods, method)
		}
	}
	if methods == nil {
		return errNoRoute(r.Request)
	}
	allowed := strings.Join(append(methods, http.MethodOptions), ", ")
	w.Header()["Allow"] = []string{allowed}
	return fault.New(fault.MethodNotAllowed, "method %s is not allowed here, use %s", r.Method, allowed)
}

// fail sends err as the response. An internal error, or any error that is not a *fault.Error, is logged,
// and its message is hidden from the client. If the response has already started, the connection is
// aborted.
func (rr *router) fail(w *response, r *request, err error) {
	f := fault.Error{Code: fault.Internal}
	if cause, ok := errors.AsType[*fault.Error](err); ok {
		f = r.explainToVisitor(*cause)
	}
	status := statusOf(f.Code)
	switch f.Code {
	case fault.Internal:
		if !errors.Is(r.Context().Err(), context.Canceled) {
			rr.log.Error("request failed",
				"request_id", w.requestID, "method", r.Method, "path", r.URL.Path, "error", err)
		}
		f.Message = "internal error"
	case fault.NoLeader, fault.StaleRead, fault.Timeout:
		if r.route != nil && !r.bearer.token.IsVisitor() { // The URL is internal, so only admitted users get it.
			f.Leader = rr.leaderURL()
		}
	case fault.RevisionMismatch:
		if r.conditional {
			status = http.StatusPreconditionFailed
		}
	case fault.Unauthorized:
		w.Header()["Www-Authenticate"] = []string{"Bearer"}
		if r.hasFileRoute {
			w.Header()["Kiss-File"] = []string{"refused"} // A node without this route responds to a visitor with 401 too.
		}
	}
	if w.status != 0 {
		panic(http.ErrAbortHandler)
	}
	if f.HasOffset {
		w.setOffset(f.Offset)
	}
	body := newErrorBody(&f, w.requestID)
	if isHrana(r.URL.Path) {
		body.HranaCode = strings.ToUpper(body.Code)
	}
	w.send(status, jsonType, wire.Append(nil, body))
}

// finish ends every request: it responds if the handler has panicked, updates the metrics
// and recycles the exchange. It must be deferred.
func (rr *router) finish(x *exchange, measured *metrics.Route, start time.Time) {
	w, r := &x.response, &x.request
	w.transfer.Release()
	r.release()
	w.meter.release()
	if cause := recover(); cause != nil {
		if err, ok := cause.(error); ok && errors.Is(err, http.ErrAbortHandler) {
			panic(cause)
		}
		rr.log.Error("handler panicked", "request_id", w.requestID, "panic", cause, "stack", string(debug.Stack()))
		rr.fail(w, r, fmt.Errorf("panic: %v", cause))
	}
	if r.route == nil {
		measured = rr.unrouted
	} else if !w.streaming {
		took := time.Since(start)
		measured.Observe(took)
		if rr.slow > 0 && took > rr.slow {
			logSlow(w, r, took)
		}
	}
	measured.Count(countedStatus(w, r))
	if r.write.Replayed {
		rr.metrics.Replays.Inc()
	}
	w.reset()
	r.reset()
	rr.exchanges.Put(x)
}
