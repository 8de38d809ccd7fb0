package api

import (
	"errors"
	"net/http"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/budget"
	"github.com/kissvdb/kissvdb/api/httpd"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/resources"
	"github.com/kissvdb/kissvdb/node"
)

// Public configures the queries that visitors may call. A visitor is the sender of a request without a credential.
type Public struct {
	Set string
	// Rate limits each address, and must have at least one limit.
	Rate access.Rate
	// TrustedProxies are the networks whose header X-Forwarded-For is believed.
	TrustedProxies []netip.Prefix
}

const (
	// A visitor's body has at most maxVisitorBody bytes, and must arrive within visitorBodyTime.
	maxVisitorBody  = 64 << 10
	visitorBodyTime = 10 * time.Second
	// The transfers of visitors have a memory budget of their own, which is 1/transferShare of the ordinary budget.
	transferShare = 4
	// The open requests of visitors may take 1/openShare of the memory. A request takes about openBytes, unless its header
	// is large. Each line of the header takes about lineBytes apart from its text.
	openShare            = 8
	openBytes, lineBytes = 64 << 10, 100
)

// visitors holds what the requests of all visitors share. Decision 65 explains their limits.
type visitors struct {
	tokens  *access.Visitors
	proxies []netip.Prefix
	bodies  *bodyLimits
	budget  *budget.Budget
	// maxConns is Config.MaxConns, and open is the weight of the running requests, including live queries.
	maxConns int64
	open     atomic.Int64
}

// newVisitors returns nil unless cfg has a public set.
func newVisitors(cfg *Config, memory *budget.Budget) *visitors {
	if cfg.Public == nil {
		return nil
	}
	bodies := newBodyLimits(cfg)
	bodies.timeout = min(bodies.timeout, visitorBodyTime)
	if bodies.maxBytes > maxVisitorBody {
		bodies.maxBytes, bodies.setting = maxVisitorBody, "the limit without a credential"
	}
	return &visitors{
		tokens: access.NewVisitors(cfg.Public.Set, cfg.Public.Rate), proxies: cfg.Public.TrustedProxies,
		bodies: bodies, budget: memory.Part(transferShare), maxConns: int64(cfg.MaxConns),
	}
}

// mayAdmit reports whether r is a visitor's request for rt, given the error of its authentication. v and rt may be nil.
func (v *visitors) mayAdmit(r *http.Request, rt *route, unauthorized error) bool {
	if v == nil || rt == nil || !rt.admitsVisitors || !errors.Is(unauthorized, errNoCredential) {
		return false
	}
	// An empty header, or a token in the wrong place, is a credential too. Its sender expects to be signed in.
	return r.Header["Authorization"] == nil && r.Header["X-Api-Key"] == nil && !r.URL.Query().Has("access_token")
}

// identify makes r the request of a visitor, with a visitor's token and limits. It must precede any use of the body.
func (v *visitors) identify(w *response, r *request, rt *route) {
	token := v.tokens.Token(httpd.ClientAddress(r.Request, v.proxies))
	r.bearer = bearer{token: token, principal: token.Principal}
	r.Request = r.WithContext(node.WithVisitorLimits(r.Context()))
	r.body.limits = v.bodies
	w.join(v.budget, rt.memoryKind(), r.Request)
}

// enter counts r as open until leave is called. Each request counts as a connection, even over HTTP/2.
func (v *visitors) enter(r *http.Request) (leave func(), err error) {
	limit, setting := resources.HeapLimit()/openShare/openBytes, "give it more memory"
	if half := v.maxConns / 2; v.maxConns > 0 && half < limit {
		limit, setting = half, "raise its limit of open files (ulimit -n, LimitNOFILE)"
	}
	weight := weightOf(r)
	leave = func() { v.open.Add(-weight) }
	if v.open.Add(weight) > limit {
		leave()
		return nil, fault.New(fault.Overloaded,
			"this node serves %d requests and live queries without a credential, which is its limit: ask another node, or %s",
			limit, setting)
	}
	return leave, nil
}

// weightOf returns the number of ordinary requests that take as much memory as r.
func weightOf(r *http.Request) int64 {
	size := len(r.RequestURI)
	for name, values := range r.Header {
		for _, value := range values {
			size += lineBytes + len(name) + len(value)
		}
	}
	return 1 + int64(size)/(openBytes/4)
}

// explainToVisitor returns the error that the sender of r gets in place of f. Unless a visitor calls a public query, the
// visitor lacks a credential, whatever else is wrong with the request.
func (r *request) explainToVisitor(f fault.Error) fault.Error {
	if !r.bearer.token.IsVisitor() {
		return f
	}
	switch f.Code {
	case fault.Forbidden:
		f.Message = access.ErrNotPublic.Message
	case fault.InvalidArgument, fault.Unprocessable, fault.UnsupportedMediaType:
		if r.calls {
			return f
		}
		f.Message = "the request is not a valid call of a public query: " + f.Message
	default:
		return f
	}
	f.Code, f.Message = fault.Unauthorized, errNoCredential.Message+": "+f.Message
	return f
}
