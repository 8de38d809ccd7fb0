// Package api is the HTTP API of a node. It decodes requests, calls package node and
// encodes the results.
//
// Package httpd accepts the connections, and wire reads and writes JSON. The router takes each
// request through the steps that all routes share, and calls the handler that routes.go names.
// The handler sends a response, or returns an error for the router to send. Handlers are grouped in
// one type for each model, which holds only what they use.
//
//	server.go, routes.go                     the server, and the tables of routes and operations
//	router.go, route.go                      the steps of every request, and what a route declares
//	request.go, params.go, body.go           a request, its query and its body
//	response.go, download.go                 a response, and long responses
//	header.go, cors.go, error.go             common headers, and the format of errors
//	auth.go, grants.go                       authentication and authorization
//	rate.go, audit.go                        rates of tokens; the logs of audited and slow requests
//	limits.go, conditional.go                size limits, and conditional requests
//	unknown.go                               unknown parameters and members
//	state.go, batch.go                       keys
//	doc.go, find.go, filter.go               documents, and filters
//	vector*.go                               vectors
//	sql*.go                                  SQL
//	hrana.go                                 libSQL's protocol, which package hrana implements
//	tx.go                                    transactions
//	stream*.go                               the event stream
//	cluster.go, backup.go, health.go         administration
//	tracing.go, profile.go                   traces and profiles
//	console.go, docspage.go                  pages, and the client for JavaScript
package api

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/kissvdb/kissvdb/api/httpd"
	"github.com/kissvdb/kissvdb/api/metrics"
	"github.com/kissvdb/kissvdb/node"
)

// Config holds the settings of a Server. Lengths and sizes are in bytes after decoding.
// Values equal to a limit are allowed.
type Config struct {
	APIKey         string        // empty = no key is required, unless TokenKey is set
	PreviousKey    string        // is also accepted, during a key rotation; empty = none
	TokenKey       string        // signs tokens; empty = the API key does
	TokenAudience  string        // must be in the claim aud, if a token has it; empty = aud is ignored
	CORSOrigins    []string      // empty or containing "*" = all origins
	RequestTimeout time.Duration // for receiving a body and for responding; not for streams
	SlowRequest    time.Duration // requests that take longer are logged; 0 = none

	MaxBodyBytes     int // size of a request body
	MaxJSONBytes     int // size of a stored value in compact JSON
	MaxKeyLen        int
	MaxCollectionLen int
	MaxIDLen         int
	MaxVectorDim     int
	MaxK             int
	MaxStateBatch    int // operations in a batch
	MaxVectorBatch   int
	MaxDocFind       int

	// BodyMemory is how many bytes of large bodies may be processed at a time; 0 = a
	// share of the memory limit.
	BodyMemory int64
	// MaxConns is the maximum number of client connections; 0 = no limit. SpareConns is
	// the number of additional connections for the health and maintenance of this node;
	// 0 = 16.
	MaxConns, SpareConns int
	// Certificates returns when the certificates of this node expire, by their purpose,
	// for the metrics.
	Certificates map[string]func() time.Time

	Version string
	Logger  *slog.Logger
	Tracer  trace.Tracer // of requests; nil = they are not traced

	// Keepalive is how long a stream may be idle before it sends a comment; 0 = 15 s.
	Keepalive time.Duration
	// StreamWriteTimeout is how long a write to a stream may block before the stream is
	// closed; 0 = 2 min.
	StreamWriteTimeout time.Duration
}

// Defaults of Config.
const (
	defaultSpareConns         = 16
	defaultKeepalive          = 15 * time.Second
	defaultStreamWriteTimeout = 2 * time.Minute
)

// maxHeaderBytes limits the header of a request, not counting a percent-encoded key.
const maxHeaderBytes = 64 << 10

// Server handles the HTTP requests of a node.
type Server struct {
	conns   *httpd.Server
	router  *router
	leaving atomic.Bool
	drain   context.CancelFunc
}

// New returns a Server for n. Shut it down before n is closed.
func New(cfg Config, n *node.Node) *Server {
	cfg.SpareConns = cmp.Or(cfg.SpareConns, defaultSpareConns)
	cfg.Keepalive = cmp.Or(cfg.Keepalive, defaultKeepalive)
	cfg.StreamWriteTimeout = cmp.Or(cfg.StreamWriteTimeout, defaultStreamWriteTimeout)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)).With("component", "api", "node", n.ID())

	draining, drain := context.WithCancel(context.Background())
	m := metrics.New(n, cfg.Version, cfg.Certificates)
	s := &Server{router: newRouter(&cfg, n, m), drain: drain}
	h := newHandlers(draining, &cfg, n, m, &s.leaving)
	h.stream.limiter = s.router.limiter
	for _, rt := range h.routes() {
		s.router.add(rt)
	}
	s.conns = httpd.New(httpd.Config{
		Handler:       s,
		ErrorResponse: s.router.headers.errorResponse,
		// One timeout each to receive the body, to handle the request, and for the client to
		// read the response. Streams set their own deadlines.
		WriteTimeout:   3 * cfg.RequestTimeout,
		MaxHeaderBytes: maxHeaderBytes + 3*cfg.MaxKeyLen,
		MaxConns:       cfg.MaxConns,
		SpareConns:     cfg.SpareConns,
		Logger:         cfg.Logger,
	})
	return s
}

// handlers holds the handlers of all models.
type handlers struct {
	keys        *keyHandlers
	docs        *docHandlers
	collections *collectionHandlers
	points      *pointHandlers
	searches    *searchHandlers
	sql         *sqlHandlers
	tx          *txHandler
	stream      *streamHandler
	cluster     *clusterHandlers
	backups     *backupHandlers
	health      *healthHandlers
	metrics     http.Handler
	profiles    *profileHandler
	console     *console
	docsPage    *docsPage
}

// newHandlers connects the handlers to the parts of n that they use.
func newHandlers(draining context.Context, cfg *Config, n *node.Node, m *metrics.Set, leaving *atomic.Bool) *handlers {
	limits := newLimits(cfg)
	policy := streamPolicy{draining: draining, writeTimeout: cfg.StreamWriteTimeout}
	writer := &keyWriter{store: n.State, puts: m.StatePuts, deletes: m.StateDeletes}
	h := &handlers{
		keys:        &keyHandlers{store: n.State, writer: writer, offset: n.Offset, limits: limits},
		docs:        &docHandlers{store: n.Docs, writer: writer, limits: limits},
		collections: &collectionHandlers{store: n.Vectors, limits: limits, ops: m.VectorOps},
		points: &pointHandlers{
			store: n.Vectors, offset: n.Offset,
			limits: limits, policy: policy, ops: m.VectorOps,
		},
		searches: &searchHandlers{store: n.Vectors, limits: limits, ops: m.VectorOps, seconds: m.SearchSeconds},
		sql:      &sqlHandlers{db: n.SQL, policy: policy, queries: m.SQLQueries, statements: m.SQLStatements},
		stream: &streamHandler{
			source: n, membership: n.Members.Membership, withheld: n.Members.Withheld,
			halted: n.Members.Halted(), missingKey: n.Health.MissingKey,
			limits: limits, policy: policy, keepalive: cfg.Keepalive, clients: m.SSEClients, gaps: m.Gaps,
			refused: m.RateLimited,
		},
		cluster:  &clusterHandlers{members: n.Members, data: n, limits: limits},
		backups:  &backupHandlers{service: n.Backups, offset: n.Offset, halted: n.Members.Halted(), policy: policy},
		health:   &healthHandlers{health: n.Health, leaving: leaving},
		metrics:  m.Handler,
		profiles: &profileHandler{policy: policy},
		console:  &console{keyed: cfg.requiresKey(), urls: n.Members.URLs},
		docsPage: newDocsPage(),
	}
	h.tx = &txHandler{node: n, operations: h.operations(), maxDim: cfg.MaxVectorDim}
	return h
}

// Serve handles the connections of l until Shutdown, and then returns nil. It closes l.
// TLS, if any, is provided by l.
func (s *Server) Serve(l net.Listener) error { return s.conns.Serve(l) }

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) { s.router.mux.ServeHTTP(w, r) }

// Handler returns the handler for all requests.
func (s *Server) Handler() http.Handler { return s }

// Leave makes /readyz fail, so that load balancers stop sending requests. It has no
// other effect.
func (s *Server) Leave() { s.leaving.Store(true) }

// Drain ends the open streams and refuses new ones, so that Shutdown does not wait for
// them. It does not block.
func (s *Server) Drain() { s.drain() }

// Shutdown ends the streams and waits for running requests. When ctx ends, it closes
// the remaining connections.
func (s *Server) Shutdown(ctx context.Context) error {
	s.Drain()
	return s.conns.Shutdown(ctx)
}
