package client

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// streamIdleTimeout is how long a stream may receive nothing. Nodes send a keepalive
// every 15 s.
const streamIdleTimeout = 25 * time.Second

var (
	errIdle = errors.New("the stream was silent for too long")
	// errReopen ends a connection without marking its node as failed.
	errReopen = errors.New("the stream must be opened again")
)

// Events selects the events of a stream. The zero value selects all.
type Events struct {
	After      uint64   // offset after which the stream starts, or Now or Oldest
	Types      []string // nil = all
	KeyPrefix  string
	Collection string   // of documents or vectors
	Filter     Filter   // with Collection: only matching documents, or vectors with matching metadata; nil = all
	Tables     []string // only SQL statements that changed one of these tables
	Progress   bool     // also yield Progress events

	// Snapshot makes the stream start with the current state: a Snapshot event, the selected
	// items as StateUpdated or VectorUpserted events, and a Progress event. A new snapshot
	// is sent in place of a Gap, and when the token's grants change. If After is set, the
	// stream resumes there without a snapshot, which requires the same grants as before.
	Snapshot bool

	// Sort and Limit select the first Limit documents of Collection, in the order of
	// [SortBy]. They require Snapshot. Changes then come in groups, each closed by a Progress
	// event, and each reconnect starts with a snapshot. [Client.View] keeps the order.
	Sort  []string
	Limit int
}

// ordered reports whether the selection is the first documents in an order.
func (e *Events) ordered() bool { return len(e.Sort) > 0 || e.Limit != 0 }

// Stream iterates over the changes of the store in order, until ctx is done or the loop
// exits:
//
//	for event, err := range c.Stream(ctx, client.Events{After: last}) {
//		if err != nil {
//			return err
//		}
//		last = event.Offset // store it together with the event's effects
//	}
//
// If a node fails, the stream resumes on another after the last event, without losing or
// repeating any. Events that are no longer retained are reported as a [Gap]. A read made
// after an event reflects that event. The stream ends only with an error: that of ctx, one
// that every node would return, or [ErrRateLimited] if it cannot be opened within Config.RetryFor.
func (c *Client) Stream(ctx context.Context, want Events) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		s := &stream{Client: c, want: want, position: want.After, yield: yield}
		if err := s.run(ctx); err != nil && !errors.Is(err, errStopped) {
			yield(Event{}, err)
		}
	}
}

// A stream is the state of one Stream iteration, across reconnects.
type stream struct {
	*Client
	want     Events
	position uint64 // offset of the last event yielded, or Now or Oldest; 0 = a snapshot is due, if requested
	yield    func(Event, error) bool

	cluster, grants string // of the last connection
	txEnd           uint64 // last offset of the newest transaction on this connection
}

// errStopped unwinds an iterator after its consumer has left the loop.
var errStopped = errors.New("client: the loop has ended")

// run follows the stream, failing over from node to node, until an error is final.
func (s *stream) run(ctx context.Context) error {
	r, err := s.request()
	if err != nil {
		return err
	}
	k := &call{Client: s.Client, request: r}
	openBy := time.Now().Add(s.core.cfg.RetryFor)
	for {
		e, healthy := k.pick(false)
		k.attempts++
		if s.want.Snapshot && s.want.ordered() {
			s.position = 0 // it cannot be resumed
		}
		start, from := time.Now(), s.position
		err := s.follow(ctx, e)
		if errors.Is(err, errStopped) || errors.Is(err, errFrame) {
			return err
		}
		if errors.Is(err, errReopen) {
			continue
		}
		if s.position != from || time.Since(start) > maxBackoff {
			k.attempts = 1 // the connection worked: reset the backoff
		}
		if next := k.next(ctx, e, err); next == giveUp || (next == otherNode && !s.canFailOver()) {
			return k.finalError(ctx, err)
		}
		if errors.Is(err, ErrRateLimited) && s.cluster == "" && time.Now().After(openBy) {
			return err
		}
		if !sleep(ctx, k.backoff(err, healthy)) {
			return k.finalError(ctx, err)
		}
	}
}

// request returns the request for a stream from the current position.
func (s *stream) request() (*request, error) {
	query := url.Values{"progress": {"1"}}
	switch {
	case s.want.Snapshot:
		query.Set("snapshot", "1")
		query.Set("min_offset", strconv.FormatUint(s.requiredOffset(), 10))
		if s.position != 0 {
			query.Set("lastEventId", strconv.FormatUint(s.position, 10))
		}
	case s.position == Now: // "now" must not precede what this client has seen
		query.Set("since", "now")
		query.Set("min_offset", strconv.FormatUint(s.requiredOffset(), 10))
	case s.position == Oldest:
		query.Set("since", "oldest")
	default:
		query.Set("since", strconv.FormatUint(s.position, 10))
	}
	if s.want.Types != nil {
		query.Set("types", strings.Join(s.want.Types, ","))
	}
	if s.want.KeyPrefix != "" {
		query.Set("key_prefix", s.want.KeyPrefix)
	}
	if s.want.Collection != "" {
		query.Set("collection", s.want.Collection)
	}
	if s.want.Filter != nil {
		filter, err := encode(s.want.Filter)
		if err != nil {
			return nil, err
		}
		query.Set("filter", string(filter))
	}
	if s.want.Tables != nil {
		query.Set("tables", strings.Join(s.want.Tables, ","))
	}
	if len(s.want.Sort) > 0 {
		query.Set("sort", strings.Join(s.want.Sort, ","))
	}
	if s.want.Limit != 0 {
		query.Set("limit", strconv.Itoa(s.want.Limit))
	}
	return &request{method: http.MethodGet, path: "/v1/stream", query: query}, nil
}

// follow yields the events of a node until the connection ends, and returns the reason.
func (s *stream) follow(ctx context.Context, e *endpoint) (err error) {
	ctx, stop := s.watchdog(ctx, streamCheckInterval, e)
	defer stop()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	idle := time.AfterFunc(streamIdleTimeout, func() { cancel(errIdle) })
	defer idle.Stop()
	s.txEnd = 0
	defer func() {
		switch cause := context.Cause(ctx); {
		case errors.Is(err, errStopped):
		case errors.Is(cause, errIdle) && s.idleTimeout() < streamIdleTimeout:
			err = errReopen
		case errors.Is(cause, errIdle), errors.Is(cause, errNodeFailed):
			err = fmt.Errorf("%s: %w", e.url, cause)
		}
	}()

	r, err := s.request()
	if err != nil {
		return err
	}
	res, err := s.core.roundTrip(ctx, e, r, nil)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if err := s.opened(e, res); err != nil {
		return err
	}
	frames := newFrameReader(res.Body, func() { idle.Reset(s.idleTimeout()) })
	for {
		f, err := frames.next()
		if err != nil {
			return fmt.Errorf("the stream of %s: %w", e.url, err)
		}
		idle.Stop() // time spent in the consumer's loop is not idle time
		if err := s.deliver(f); err != nil {
			return err
		}
		idle.Reset(s.idleTimeout())
	}
}

// idleTimeout returns how long the connection may receive nothing. A view waits for the
// end of a transaction. If the last event of that is not selected, nodes of version 0.2
// report the position only after 15 s, but at once on a new connection.
func (s *stream) idleTimeout() time.Duration {
	if s.want.Snapshot && s.position != 0 && s.position < s.txEnd && !s.want.ordered() {
		return requestCheckInterval
	}
	return streamIdleTimeout
}

// opened checks the response header of a new connection.
func (s *stream) opened(e *endpoint, res *http.Response) error {
	head, err := checkStreamed(res)
	if err != nil {
		return err
	}
	if s.only == nil {
		s.core.nodes.markUp(e, head.node, head.header.Get("Kiss-Cluster"))
	}
	if s.position == Now {
		s.position = head.offset // pin Now, so that a reconnect resumes here
	}
	cluster, granted := head.header.Get("Kiss-Cluster"), grants(res.Request.Header.Get("Authorization"))
	changed := s.cluster != "" && (cluster != s.cluster || granted != s.grants)
	s.cluster, s.grants = cluster, granted
	if changed && s.want.Snapshot && s.position != 0 {
		s.position = 0 // the last snapshot came from another cluster or other grants
		return errReopen
	}
	return nil
}

// deliver advances the position past f and yields its event, if the consumer wants it.
func (s *stream) deliver(f *frame) error {
	var e Event
	var err error
	switch f.event {
	case "hello":
		return nil
	case "expired":
		if s.core.cfg.Token != nil {
			return errReopen
		}
		return &Error{
			Code: ErrUnauthorized, Message: "the token has expired", Status: http.StatusUnauthorized, Operation: -1,
		}
	case "caught_up", Progress:
		e, err = decodeProgress(f)
		e.endsSnapshot = s.want.Snapshot && s.position == 0 // the end of a snapshot
	case Snapshot:
		e, err = decodeProgress(f)
		e.Type = Snapshot
	case Gap:
		e, err = decodeGap(f)
	default:
		grouped := s.want.ordered() && (f.event == StateUpdated || f.event == StateDeleted)
		if !f.hasID && !grouped && (!s.want.Snapshot || s.position != 0) {
			return nil // a control frame of a newer server
		}
		if f.hasID && s.position < Oldest && f.id <= s.position {
			return nil // already yielded
		}
		e, err = decodeEvent(f)
	}
	if err != nil {
		return err
	}
	switch {
	case e.Type == Snapshot:
		s.position = 0
	case f.hasID || e.Type == Progress:
		s.position = e.Offset
	}
	s.txEnd = max(s.txEnd, e.Tx[1])
	s.session.observe(s.cluster, e.Offset)
	if e.Type == Progress && !s.want.Progress && !e.endsSnapshot && !s.want.ordered() {
		return nil
	}
	if !s.yield(e, nil) {
		return errStopped
	}
	return nil
}
