// Package httpd manages the connections of the API: their timeouts, how many may be open,
// and the errors that are sent before a request reaches a handler. It is independent of routes.
package httpd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/resources"
)

const (
	headerTimeout = 10 * time.Second // the time allowed for receiving a request header
	idleTimeout   = 2 * time.Minute  // the time that a connection may be idle between requests
	maxStreams    = 250              // the number of concurrent HTTP/2 requests on a connection
)

// streamWindow returns the flow-control window of an HTTP/2 request. An upload advances by one window per round trip,
// so the smallest window carries 15 MB in about ten seconds at 150 ms. The body of a waiting request fills its window,
// so a larger window is used only if a thousand of them fit into a quarter of the memory.
func streamWindow() int {
	const smallest, largest, share = 256 << 10, 1 << 20, 4 << 10
	return int(min(max(resources.HeapLimit()/share, smallest), largest))
}

// windowKey is the context key for the stream window of a request's server.
type windowKey struct{}

// Window returns how many bytes of the body of r the server buffers while the handler does not read it.
func Window(r *http.Request) int64 {
	if r.ProtoMajor < 2 {
		return 0 // The data stays in the kernel.
	}
	window, _ := r.Context().Value(windowKey{}).(int)
	return int64(window)
}

// Config holds the settings of a Server.
type Config struct {
	Handler http.Handler
	// ErrorResponse returns the complete HTTP/1.1 response to a malformed request.
	ErrorResponse func(*fault.Error) []byte

	// WriteTimeout and MaxHeaderBytes are passed on to http.Server.
	WriteTimeout   time.Duration
	MaxHeaderBytes int
	// MaxConns is the maximum number of client connections. Zero means no limit.
	MaxConns int
	// SpareConns is the number of connections that are accepted beyond MaxConns. It must be at least 1. See
	// IsSpare.
	SpareConns int

	Logger *slog.Logger
}

// Server serves HTTP/1.1 and HTTP/2 on a limited number of connections.
type Server struct {
	http          *http.Server
	limiter       *limiter
	errorResponse func(*fault.Error) []byte
}

// New returns a Server.
func New(cfg Config) *Server {
	// The conn wrapper hides the TLS connection from net/http. Enable "unencrypted" HTTP/2, so that
	// net/http recognizes HTTP/2 by its preface even when TLS has negotiated it.
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true)
	limiter := &limiter{maxClients: cfg.MaxConns, maxSpare: cfg.SpareConns}
	window := streamWindow()
	return &Server{limiter: limiter, errorResponse: cfg.ErrorResponse, http: &http.Server{
		Protocols: protocols,
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams:      maxStreams,
			MaxReceiveBufferPerStream: window,
			// The window of the connection covers all streams, so that waiting requests do not hold up the others.
			// net/http documents a limit of 4 MiB, which 16 waiting uploads would use up, but accepts what HTTP/2
			// allows. TestWindows fails with a version of Go that enforces the limit.
			MaxReceiveBufferPerConnection: maxStreams * window,
		},
		// With a client's priorities, one response could hold up the others until they are ended for lack of progress.
		DisableClientPriority: true,
		// Every value takes at least one byte, so only the size of a header is limited.
		MaxHeaderValueCount: cmp.Or(cfg.MaxHeaderBytes, http.DefaultMaxHeaderBytes),

		Handler:           cfg.Handler,
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       idleTimeout,
		WriteTimeout:      cfg.WriteTimeout,
		MaxHeaderBytes:    cfg.MaxHeaderBytes,
		ErrorLog:          slog.NewLogLogger(cfg.Logger.Handler(), slog.LevelDebug),
		ConnState:         func(c net.Conn, state http.ConnState) { c.(*conn).setState(state) },
		BaseContext: func(net.Listener) context.Context {
			return context.WithValue(context.Background(), windowKey{}, window)
		},
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, slotKey{}, c.(*conn).slot)
		},
	}}
}

// Serve handles the connections of l until Shutdown, and then returns nil. It closes l.
// TLS, if any, is provided by l.
func (s *Server) Serve(l net.Listener) error {
	err := s.http.Serve(&listener{Listener: l, limiter: s.limiter, errorResponse: s.errorResponse})
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

// Shutdown waits for running requests. When ctx ends, it closes the remaining connections.
func (s *Server) Shutdown(ctx context.Context) error {
	if err := s.http.Shutdown(ctx); err != nil {
		return errors.Join(fmt.Errorf("requests were interrupted: %w", err), s.http.Close())
	}
	return nil
}

// slotKey is the context key for the slot of a request's connection.
type slotKey struct{}

// IsSpare reports whether r arrived on a spare connection: one that was accepted although
// all client connections are busy. The handler should answer briefly and close it.
//
// If the connection has just been evicted, IsSpare aborts the handler.
func IsSpare(r *http.Request) bool {
	s, ok := r.Context().Value(slotKey{}).(*slot)
	if ok && s.released.Load() {
		panic(http.ErrAbortHandler)
	}
	return ok && s.spare.Load()
}

// Disconnect closes the connection of r, and thereby ends all its requests. It does not block.
func Disconnect(r *http.Request) {
	if s, ok := r.Context().Value(slotKey{}).(*slot); ok {
		go s.conn.Close() // Closing a TLS connection writes to it.
	}
}

// Claim counts the connection of r against the share of bearer until the connection is idle again. bearer
// identifies the holder of a token, and is empty for the API key.
//
// If connections are scarce, Claim makes room by closing a stranger's connection, or else a connection of the token holder
// with the most connections. It returns false if that would not make the distribution fairer; the handler should then
// respond briefly and close the connection. If Claim returns true, the connection is no longer a spare.
func Claim(r *http.Request, bearer string) bool {
	s, ok := r.Context().Value(slotKey{}).(*slot)
	if !ok || s.limiter.maxClients == 0 {
		return true
	}
	victim, ok := s.limiter.claim(s, bearer)
	if victim != nil {
		_ = victim.conn.Close()
	}
	return ok
}
