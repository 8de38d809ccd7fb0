// Package api is the HTTP API of a node: routes, decoding, statuses, limits, the event
// stream, metrics and the documentation page. It decodes requests, calls package node
// and encodes the results. Server.ServeHTTP passes each request to the router, which
// calls a handler. The handler sends a response or returns an error, which
// response.fail sends.
//
//	server.go, routes.go, middleware.go               the server, the routing table, a request's way through it
//	listener.go, connlimit.go                         connections: errors of net/http, and how many there may be
//	auth.go, grants.go                                who sent a request, and what the bearer of a token may do
//	cors.go, idempotency.go, conditional.go           headers of all requests
//	params.go, schema.go, shapes.go                   the query, and unknown parameters and members
//	body.go, compress.go, json.go, textencoding.go    bodies: reading, compression, JSON
//	error.go                                          the status and the format of errors
//	state.go, batch.go, doc.go                        keys and documents
//	vector*.go, search.go, floats.go                  vectors
//	sql*.go                                           SQL
//	tx.go, txoperation.go                             transactions
//	stream*.go                                        the event stream
//	cluster.go, health.go, *metrics.go                operation
//	tracing.go, profile.go                            traces of requests, and profiles of the process
//	console.go, docspage.go, clientmodule.go          pages, and the client for JavaScript
package api

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-chi/chi/v5"
	"go.opentelemetry.io/otel/trace"
	"golang.org/x/sync/semaphore"

	"github.com/kissvdb/kissvdb/node"
)

// Config holds the settings of a Server. Lengths and sizes are in bytes after decoding.
// Values equal to a limit are allowed.
type Config struct {
	APIKey         string        // empty = no key is required, unless TokenKey is set
	PreviousKey    string        // is accepted, too, while keys are replaced; empty = none
	TokenKey       string        // signs tokens; empty = the API key does
	TokenAudience  string        // must be in the claim aud, if a token has it; empty = aud is ignored
	CORSOrigins    []string      // empty or containing "*" = all origins
	RequestTimeout time.Duration // for receiving a body and for responding; not for streams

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

	// Keepalive is how long a stream may be silent before it sends a comment; 0 = 15 s.
	Keepalive time.Duration
	// StreamWriteTimeout is how long a write to a stream may block before the stream is
	// closed; 0 = 2 min.
	StreamWriteTimeout time.Duration
}

// Defaults of Config.
const (
	defaultKeepalive          = 15 * time.Second
	defaultStreamWriteTimeout = 2 * time.Minute
)

// Server handles the HTTP requests of a node.
type Server struct {
	cfg       Config
	node      *node.Node
	log       *slog.Logger
	mux       *chi.Mux
	routes    []*route
	byPattern map[string]map[string]*route // by method and pattern
	auth      authorizer
	cors      cors
	metrics   *metrics
	ids       requestIDs
	nodeID    []string            // value of the Kiss-Node header
	cluster   headerCache         // value of the Kiss-Cluster header
	pool      sync.Pool           // of *response
	frames    sync.Pool           // of *[]byte, for streams
	bodies    *semaphore.Weighted // bytes of large bodies
	leaving   atomic.Bool
	streams   context.Context    // ends when all streams must end
	drain     context.CancelFunc // cancels streams
	httpd     *http.Server

	conns connLimiter
}

// New returns a Server for n. Close it with Drain and Shutdown before n.
func New(cfg Config, n *node.Node) *Server {
	if cfg.Keepalive == 0 {
		cfg.Keepalive = defaultKeepalive
	}
	if cfg.StreamWriteTimeout == 0 {
		cfg.StreamWriteTimeout = defaultStreamWriteTimeout
	}
	if cfg.SpareConns == 0 {
		cfg.SpareConns = defaultSpare
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	s := &Server{
		cfg:    cfg,
		node:   n,
		log:    cfg.Logger.With("component", "api", "node", n.ID()),
		auth:   newAuthorizer(&cfg, n.Health.MissingKey),
		cors:   newCORS(cfg.CORSOrigins),
		ids:    newRequestIDs(),
		nodeID: []string{n.ID()},

		byPattern: map[string]map[string]*route{},
	}
	s.conns.most, s.conns.spare = cfg.MaxConns, cfg.SpareConns
	s.streams, s.drain = context.WithCancel(context.Background())
	s.metrics = newMetrics(n, cfg.Version, cfg.Certificates)
	s.bodies = semaphore.NewWeighted(cfg.bodyMemory())
	s.pool.New = func() any { return &response{server: s} }
	s.frames.New = func() any {
		buf := make([]byte, 0, frameBuffer)
		return &buf
	}
	s.mux = s.newRouter()
	s.httpd = s.newHTTPServer()
	return s
}

// Handler returns the handler for all requests.
func (s *Server) Handler() http.Handler { return s }

// Leave makes /readyz fail, so that load balancers stop sending requests. It has no
// other effect.
func (s *Server) Leave() { s.leaving.Store(true) }

// Drain ends the open streams and refuses new ones, so that Shutdown does not wait for
// them. It does not block.
func (s *Server) Drain() { s.drain() }
