package api

import (
	"errors"
	"log/slog"
	"net/http"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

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
	// These are the limits of a visitor's request. The body must arrive within visitorBodyTime.
	maxVisitorHeader = 32 << 10
	maxVisitorBody   = 64 << 10
	visitorBodyTime  = 10 * time.Second
	// The transfers of visitors have a memory budget of their own, which is 1/transferShare of the ordinary budget.
	transferShare = 4
	// The open requests of visitors may take 1/openShare of the memory. A request takes about openBytes.
	openShare = 8
	openBytes = 64 << 10
	// proxyWarningSecs is the time between warnings about untrusted proxies, which any visitor can cause with a forged header.
	proxyWarningSecs = 3600
)

const exceededPublicRate = "this address has exceeded the rate of requests without a credential (PUBLIC_RATE)"

const ignoredForwarding = "X-Forwarded-For is ignored from an address outside TRUSTED_PROXIES: " +
	"if the address belongs to your proxy or load balancer, add it, or all its visitors share one PUBLIC_RATE"

// reasonWithheld replaces a description of the node's state, which can name addresses, paths and buckets.
const reasonWithheld = "only a request with a credential gets the reason"

// visitors holds what the requests of all visitors share. Decision 65 explains their limits.
type visitors struct {
	tokens *access.Visitors
	// The queries of downloads form a crowd of their own.
	crowd, downloads *crowd

	limiter *access.Limiter
	refused prometheus.Counter
	proxies []netip.Prefix
	bodies  *bodyLimits
	budget  *budget.Budget
	// maxConns is Config.MaxConns, and opened is the number of the running requests, including live queries.
	maxConns int64
	opened   atomic.Int64

	log *slog.Logger
	// warned is the Unix time of the last warning about an untrusted proxy.
	warned atomic.Int64
}

// newVisitors returns nil unless cfg has a public set.
func newVisitors(cfg *Config, memory *budget.Budget, limiter *access.Limiter, refused prometheus.Counter) *visitors {
	if cfg.Public == nil {
		return nil
	}
	bodies := newBodyLimits(cfg)
	bodies.timeout = min(bodies.timeout, visitorBodyTime)
	if bodies.maxBytes > maxVisitorBody {
		bodies.maxBytes, bodies.setting = maxVisitorBody, "the limit without a credential"
	}
	tokens := access.NewVisitors(cfg.Public.Set, cfg.Public.Rate)
	newCrowd := func(account *access.Token) *crowd {
		return &crowd{account: account, limiter: limiter, refused: refused}
	}
	return &visitors{
		tokens: tokens, crowd: newCrowd(tokens.Crowd()), downloads: newCrowd(tokens.Crowd().Downloads()), proxies: cfg.Public.TrustedProxies,
		limiter: limiter, refused: refused, bodies: bodies, budget: memory.Part(transferShare), maxConns: int64(cfg.MaxConns),
		log: cfg.Logger,
	}
}

// mayAdmit reports whether r is a visitor's request, given the error of its authentication. v may be nil.
func (v *visitors) mayAdmit(r *http.Request, unauthorized error) bool {
	if v == nil || !errors.Is(unauthorized, errNoCredential) {
		return false
	}
	// An empty header, or a token in the wrong place, is a credential too. Its sender expects to be signed in.
	return r.Header["Authorization"] == nil && r.Header["X-Api-Key"] == nil && !r.URL.Query().Has("access_token")
}

// admit makes r the request of a visitor, with a visitor's token and limits. It must precede any use of the body. Anybody can
// be a visitor, so the request must be within its rate and within the limit for all visitors before it may wait for anything.
func (v *visitors) admit(w *response, r *request, rt *route) (err error) {
	token := v.tokens.Token(v.addressOf(r))
	r.bearer = bearer{token: token, principal: token.Principal}
	crowd := v.crowd
	if rt.isFile {
		crowd, r.calls = v.downloads, true
	}
	r.readsGated = rt.isGated
	r.Request = r.WithContext(node.WithVisitorLimits(r.Context(), crowd.gateFor(w)))
	r.body.limits = v.bodies
	w.join(v.budget, rt.memoryKind(), r.Request)

	if wait := v.charge(r, rt); wait > 0 {
		err = errRateLimited(w.Header(), v.refused, wait, exceededPublicRate)
	} else if headerBytes(r.Request) > maxVisitorHeader {
		err = fault.New(fault.PayloadTooLarge, "the request's header is too large")
	} else if r.leave, err = v.open(r.Request); err == nil {
		return nil
	}
	if r.ContentLength != 0 {
		w.setReadDeadline(time.Now().Add(lingerTime)) // net/http reads the body before it responds.
	}
	return err
}

// charge charges r to its address, or returns the time until the rate allows it. A download is left to meter.admitFile, which
// limits the downloads that wait for their rate.
func (v *visitors) charge(r *request, rt *route) (wait time.Duration) {
	if rt.isFile {
		return 0
	}
	size := min(max(r.ContentLength, 0), int64(v.bodies.maxBytes))
	return v.limiter.Admit(r.bearer.token, access.Request{Bytes: size})
}

// addressOf returns the address whose rate applies to r. It warns if that address may be a proxy's.
func (v *visitors) addressOf(r *request) netip.Addr {
	address, ignored := httpd.ClientAddress(r.Request, v.proxies)
	r.untrustedProxy = ignored
	if !ignored {
		return address
	}
	last, now := v.warned.Load(), time.Now().Unix()
	if now-last >= proxyWarningSecs && v.warned.CompareAndSwap(last, now) {
		v.log.Warn(ignoredForwarding, "address", address)
	}
	return address
}

// headerBytes estimates the memory of the header of r.
func headerBytes(r *http.Request) int {
	const lineBytes = 100 // the memory of a line apart from its text
	size := len(r.RequestURI)
	for name, values := range r.Header {
		for _, value := range values {
			size += lineBytes + len(name) + len(value)
		}
	}
	return size
}

// open counts r as open until leave is called. Each request counts as a connection, even over HTTP/2.
func (v *visitors) open(r *http.Request) (leave func(), err error) {
	limit, remedy := resources.HeapLimit()/openShare/openBytes, "give it more memory"
	if half := v.maxConns / 2; v.maxConns > 0 && half < limit {
		limit, remedy = half, "raise its limit of open files (ulimit -n, LimitNOFILE)"
	}
	if v.opened.Add(1) > limit {
		v.opened.Add(-1)
		return nil, fault.New(fault.Overloaded,
			"this node serves %d requests and live queries without a credential, which is its limit: ask another node, or %s",
			limit, remedy)
	}
	release := httpd.Host(r)
	return func() {
		release()
		v.opened.Add(-1)
	}, nil
}

// explainToVisitor returns the error that the sender of r gets in place of f. Unless a visitor calls a public query, the
// visitor lacks a credential, whatever else is wrong with the request. The message depends only on the request, and not on
// the texts that exist. It names no address or path of the cluster.
func (r *request) explainToVisitor(f fault.Error) fault.Error {
	if !r.bearer.token.IsVisitor() {
		return f
	}
	switch f.Code {
	case fault.NoLeader, fault.Timeout, fault.InsufficientStorage, fault.Unavailable:
		f.Message = "this node cannot answer at the moment: try again, or ask another node; " + reasonWithheld
		return f
	case fault.RateLimited:
		if r.untrustedProxy {
			f.Message += "; X-Forwarded-For came from an address outside TRUSTED_PROXIES, so all visitors behind it share one rate"
		}
		return f
	case fault.Forbidden:
		if r.readsGated {
			return r.explainClosedGate(f)
		}
		if r.calls {
			f.Code, f.Message = fault.Unauthorized, access.ErrNotPublic.Message
			return f
		}
		f.Message = `without a credential, only a query of the set in PUBLIC_SQL_SET can be called, as exactly "CALL name"`
	case fault.InvalidArgument, fault.Unprocessable, fault.UnsupportedMediaType, fault.PayloadTooLarge:
		if r.calls || r.gate != nil {
			return f
		}
		if r.readsGated {
			break
		}
		f.Message = "the request is not a valid call of a public query: " + f.Message
	default:
		return f
	}
	f.Code, f.Message = fault.Unauthorized, errNoCredential.Message+": "+f.Message
	return f
}
