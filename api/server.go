// Package api is the HTTP API of a node. It decodes requests, calls package node and
// encodes the results.
//
// Package httpd accepts the connections, and wire reads and writes JSON. The router takes each
// request through the steps that all routes share, and calls the handler that routes.go names.
// The handler sends a response, or returns an error for the router to send. Handlers are grouped in
// one type for each data model, which holds only the dependencies that they use.
//
// As in RFC 8259, a "member" of a request body is a field of a JSON object. A "bearer" is the
// authenticated sender of a request.
//
//	server.go, routes.go                     the server, and the tables of routes and operations
//	router.go, route.go                      the steps of every request, and what a route declares
//	request.go, params.go, body.go           a request, its query and its body
//	response.go, download.go                 a response, and long responses
//	memory.go, footprint.go, bodykind.go     how bodies and responses are charged to the memory budget
//	expansion.go                             requests that stand for much more than their bodies
//	header.go, cors.go, error.go             common headers, and the format of errors
//	stale.go                                 the headers Kiss-Stale and Kiss-Max-Stale
//	auth.go, signin.go, grants.go            authentication and authorization
//	visitors.go, crowd.go                    public queries, which need no credential
//	gate.go                                  reads of documents that an SQL query authorizes
//	rate.go, audit.go                        rate limits; the audit log and the slow request log
//	limits.go, conditional.go                size limits, and conditional requests
//	unknown.go                               unknown parameters and JSON fields
//	state.go, batch.go                       keys
//	documents.go, find.go, filter.go         documents, and filters
//	embed.go                                 embedded collections, and questions to them
//	vector*.go                               vectors
//	sql*.go                                  SQL
//	file*.go                                 uploads and downloads of blobs
//	hrana.go                                 libSQL's protocol, which package hrana implements
//	tx.go                                    transactions
//	stream*.go                               the event stream
//	cluster.go, backup.go, health.go         administration
//	tracing.go, profile.go                   traces and profiles
//	console.go, docspage.go                  web pages, and the JavaScript client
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

	"github.com/kissvdb/kissvdb/api/budget"
	"github.com/kissvdb/kissvdb/api/httpd"
	"github.com/kissvdb/kissvdb/api/metrics"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/embedding"
)

// Config holds the settings of a Server. Lengths and sizes are in bytes after decoding.
// Values equal to a limit are allowed.
type Config struct {
	// APIKey grants full access. If APIKey, PreviousKey and TokenKey are all empty, requests need no
	// credentials.
	APIKey string
	// PreviousKey, if not empty, is also accepted. It is used during a key rotation.
	PreviousKey string
	// TokenKey is the key that signs tokens. If it is empty, APIKey signs them.
	TokenKey string
	// TokenAudience must appear in the aud claim of every token that has this claim. If TokenAudience is
	// empty, the claim is ignored.
	TokenAudience string
	// SignIn, if not nil, makes the server accept the tokens of an OpenID provider. It needs APIKey.
	SignIn *SignIn
	// Public, if not nil, lets requests without a credential call the queries of a set. It needs APIKey.
	Public *Public
	// GatedCollections names the collections of documents that the bearers of a set and visitors may read as far as the
	// set's query may_read allows. It needs APIKey and SQL.
	GatedCollections []string
	// PublicQuestions is how many questions a second are embedded for all visitors, and for each user of SignIn.
	PublicQuestions float64
	// CORSOrigins lists the allowed origins. If it is empty or contains "*", all origins are allowed.
	CORSOrigins []string
	// RequestTimeout limits the time to receive a body, and the time to respond. It does not apply to
	// streams.
	RequestTimeout time.Duration
	// SlowRequest is the duration above which a request is logged as slow. Zero disables this logging.
	SlowRequest time.Duration
	// DisableDocs refuses the routes and transaction operations of documents. Their keys stay accessible.
	DisableDocs bool
	// EmbedURL is the base of the API that makes embeddings, and EmbedAPIKey is its key. An empty URL disables
	// embedding. EmbedDial, if not nil, opens the connections to that API.
	EmbedURL, EmbedAPIKey string
	// EmbedDisabled, if not empty, explains why EmbedURL is empty although the operator has provided a URL.
	EmbedDisabled string
	EmbedDial     func(ctx context.Context, network, address string) (net.Conn, error)

	MaxBodyBytes     int // the maximum size of a request body
	MaxJSONBytes     int // the maximum size of a stored value in compact JSON
	MaxKeyLen        int
	MaxCollectionLen int
	MaxIDLen         int
	MaxVectorDim     int
	MaxK             int
	MaxStateBatch    int // the maximum number of operations in a batch of keys
	MaxVectorBatch   int
	MaxDocFind       int

	// BodyMemory is the size of the memory budget for request bodies, responses and the buffers of streams.
	// Zero selects a share of the memory limit.
	BodyMemory int64
	// MaxConns is the maximum number of client connections; zero means no limit. SpareConns is the number
	// of additional connections for health checks and maintenance; zero means 16.
	MaxConns, SpareConns int
	// Certificates maps the purpose of each TLS certificate of this node to a function that returns its
	// expiry time. The times are exported as metrics.
	Certificates map[string]func() time.Time

	Version string
	Logger  *slog.Logger
	// Tracer records a span for each request. Nil disables tracing.
	Tracer trace.Tracer

	// Keepalive is how long an event stream may be idle before it sends a keepalive comment. Zero means 15
	// seconds.
	Keepalive time.Duration
	// StreamWriteTimeout is how long a write to a stream may block before the stream is closed. Zero means
	// 2 minutes.
	StreamWriteTimeout time.Duration
	// StallTimeout is how long a client may stall a transfer whose memory another request needs. Zero means 3
	// seconds.
	StallTimeout time.Duration
}

// These defaults replace zero values in Config.
const (
	defaultSpareConns         = 16
	defaultKeepalive          = 15 * time.Second
	defaultStreamWriteTimeout = 2 * time.Minute
	defaultStallTimeout       = 3 * time.Second
)

// requestPhases is how many times RequestTimeout a request may take in all: once each for receiving the body,
// handling the request, and sending the response. Streams set their own deadlines.
const requestPhases = 3

// maxHeaderBytes is the base limit on the size of a request header. The function New raises the limit, to leave
// room for a percent-encoded key in the path.
const maxHeaderBytes = 64 << 10

// Server handles the HTTP requests of a node.
type Server struct {
	conns     *httpd.Server
	router    *router
	embedding *embedding.Service
	leaving   atomic.Bool
	drain     context.CancelFunc
}

// New returns a Server for n, and starts the node's embedding.Service. That service works in the background and writes
// to the cluster, whether or not the Server serves any requests. The caller must therefore call Shutdown before it
// closes n, even if it has never called Serve.
func New(cfg Config, n *node.Node) *Server {
	cfg.SpareConns = cmp.Or(cfg.SpareConns, defaultSpareConns)
	cfg.Keepalive = cmp.Or(cfg.Keepalive, defaultKeepalive)
	cfg.StreamWriteTimeout = cmp.Or(cfg.StreamWriteTimeout, defaultStreamWriteTimeout)
	cfg.StallTimeout = cmp.Or(cfg.StallTimeout, defaultStallTimeout)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)).With("component", "api", "node", n.ID())

	draining, drain := context.WithCancel(context.Background())
	memory := budget.New(cfg.BodyMemory, cfg.StallTimeout)
	m := metrics.New(n, memory, cfg.Version, cfg.Certificates)
	s := &Server{router: newRouter(&cfg, n, memory, m), drain: drain}
	if tokens := s.router.auth.tokens; tokens != nil {
		n.Reserves.ManageTokenCache(tokens)
	}
	if p := s.router.auth.provider; p != nil {
		m.WatchKeyring(p.Keyring)
	}
	h := newHandlers(draining, &cfg, n, m, &s.leaving)
	s.embedding = embedding.Open(embedding.Config{
		URL: cfg.EmbedURL, Disabled: cfg.EmbedDisabled, APIKey: cfg.EmbedAPIKey, Dial: cfg.EmbedDial,
		MaxDim: cfg.MaxVectorDim, Logger: cfg.Logger,
	}, n)
	m.WatchEmbedding(s.embedding)
	h.embed = &embedHandlers{service: s.embedding, limits: s.router.limits}
	h.stream.limiter = s.router.limiter
	if cfg.Public != nil {
		h.health.auth = &s.router.auth
	}
	for _, rt := range h.routes() {
		s.router.add(rt)
	}
	s.conns = httpd.New(httpd.Config{
		Handler:        s,
		ErrorResponse:  s.router.headers.errorResponse,
		WriteTimeout:   requestPhases * cfg.RequestTimeout,
		MaxHeaderBytes: maxHeaderBytes + 3*cfg.MaxKeyLen,
		MaxConns:       cfg.MaxConns,
		SpareConns:     cfg.SpareConns,
		Logger:         cfg.Logger,
	})
	return s
}

// handlers holds the handlers of all routes.
type handlers struct {
	keys        *keyHandlers
	docs        *docHandlers
	embed       *embedHandlers
	collections *collectionHandlers
	points      *pointHandlers
	searches    *searchHandlers
	sql         *sqlHandlers
	live        *liveHandler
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
		docs:        &docHandlers{store: n.Docs, writer: writer, limits: limits, disabled: cfg.DisableDocs},
		collections: &collectionHandlers{store: n.Vectors, limits: limits, ops: m.VectorOps},
		points: &pointHandlers{
			store: n.Vectors, offset: n.Offset,
			limits: limits, policy: policy, ops: m.VectorOps,
		},
		searches: &searchHandlers{store: n.Vectors, limits: limits, ops: m.VectorOps, seconds: m.SearchSeconds},
		sql:      &sqlHandlers{db: n.SQL, keys: n.State, policy: policy, queries: m.SQLQueries, statements: m.SQLStatements},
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
		console:  &console{requiresKey: cfg.requiresKey(), urls: n.Members.URLs},
		docsPage: newDocsPage(),
	}
	h.live = &liveHandler{db: n.SQL, streams: h.stream, metrics: m.Live}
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

// Shutdown ends the streams, stops the background work that New has started, and waits for running requests. When ctx
// ends, it closes the remaining connections.
func (s *Server) Shutdown(ctx context.Context) error {
	s.Drain()
	if p := s.router.auth.provider; p != nil {
		p.Close()
	}
	s.embedding.Close()
	return s.conns.Shutdown(ctx)
}
