package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"
)

// streamIdleTimeout is how long a stream may receive nothing. Nodes send a keepalive
// every 15 s.
const streamIdleTimeout = 25 * time.Second

var (
	errIdle = errors.New("the stream was silent for too long")
	// errReopen ends a connection without marking its node as failed.
	errReopen = errors.New("the stream must be opened again")
	// errNoCluster ends a connection to a node that reports no cluster id, because its offsets could belong
	// to any cluster.
	errNoCluster = errors.New("the node has not joined a cluster yet")
	// errNoToken ends an attempt to reconnect for which Config.Token has returned no token.
	errNoToken = errors.New("the function Config.Token has returned no token")
)

// A feed is the state that a stream or a live query keeps across its connections.
type feed interface {
	// nextRequest prepares for a connection, and returns its request.
	nextRequest() (*request, error)
	// opened is called when a node has accepted the request.
	opened(head *response, credential string) error
	// deliver handles a frame. It returns errStopped if the consumer has left the loop.
	deliver(*frame) error
	// reached returns the position, which changes when a connection makes progress.
	reached() uint64
	// idleTimeout returns how long the connection may stay silent. If a timeout below streamIdleTimeout passes,
	// the node does not count as failed.
	idleTimeout() time.Duration
}

// A subscription is a call that keeps a feed connected to some node.
type subscription struct {
	call
	feed feed

	// connected is set once a node has accepted the request.
	connected bool
	// hadToken is set if the last accepted request had a credential. Only then does the subscription wait for a token.
	hadToken bool
	// replaced is set if the last attempt has ended with the replacement of its token.
	replaced bool
	// stale is set if the node was stale when it accepted this connection.
	stale bool
	// pauses counts the consecutive waits for a current node, for a token, or for a node with live queries.
	pauses int
	// candidates lists the endpoints that are left to try during a search for a node with live queries. It is nil
	// outside a search.
	candidates []*endpoint
	// unsupportedSince is when such a search has first failed since the last connection, or zero.
	unsupportedSince time.Time
}

// subscribe passes frames to f until an error is final. It returns nil if the consumer has left the loop.
func (c *Client) subscribe(ctx context.Context, f feed) error {
	s := &subscription{call: *c.newCall(&request{}), feed: f}
	if err := s.run(ctx); !errors.Is(err, errStopped) {
		return err
	}
	return nil
}

// follow delivers the frames of a node until the connection ends, and returns the reason.
func (s *subscription) follow(ctx context.Context, e *endpoint) (err error) {
	ctx, stop := s.watchdog(ctx, longCheckInterval, e)
	defer stop()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	idle := time.AfterFunc(streamIdleTimeout, func() { cancel(errIdle) })
	defer idle.Stop()
	s.stale = false
	defer func() {
		switch cause := context.Cause(ctx); {
		case errors.Is(err, errStopped):
		case errors.Is(cause, errIdle) && s.feed.idleTimeout() < streamIdleTimeout:
			err = errReopen
		case errors.Is(cause, errIdle), errors.Is(cause, errNodeFailed):
			err = fmt.Errorf("%s: %w", e.url, cause)
		}
	}()

	res, err := s.core.roundTrip(ctx, e, s.request.with(s.credential), s.staleHeader(e))
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if err := s.opened(e, res); err != nil {
		return err
	}
	frames := newFrameReader(res.Body, func() { idle.Reset(s.feed.idleTimeout()) })
	for {
		f, err := frames.next()
		if err != nil {
			return fmt.Errorf("the stream of %s: %w", e.url, err)
		}
		if f.event == "expired" {
			return s.expired()
		}
		if f.isForeign() {
			continue
		}
		idle.Stop() // Time spent in the consumer's loop is not idle time.
		if err := s.feed.deliver(f); err != nil {
			return err
		}
		idle.Reset(s.feed.idleTimeout())
	}
}

// opened checks the response header of a new connection.
func (s *subscription) opened(e *endpoint, res *http.Response) error {
	cluster := res.Header.Get("Kiss-Cluster")
	head, err := checkStreamed(res)
	if errors.Is(err, ErrUnauthorized) && s.hadToken && s.core.cfg.Token != nil && s.credential == "" {
		return errNoToken
	}
	s.session.observe(cluster, 0) // Another cluster may have refused the request for an offset that it lacks.
	if err := s.rejectStale(res.Header, err); err != nil {
		return err
	}
	if s.only == nil {
		s.core.nodes.markUp(e, head.node, cluster)
	}
	s.connected, s.stale, s.unsupportedSince = true, isStale(head.header), time.Time{}
	s.excuse, s.excused = nil, nil
	s.refusals, s.hadToken = 0, s.credential != ""
	return s.feed.opened(head, s.credential)
}

// expired returns the error that ends a connection whose token has expired.
func (s *subscription) expired() error {
	if s.core.cfg.Token != nil {
		return errReopen
	}
	return &Error{
		Code: ErrUnauthorized, Message: "the token has expired", Status: http.StatusUnauthorized, Operation: -1,
	}
}
