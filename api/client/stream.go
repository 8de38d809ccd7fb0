package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// silence is how long a stream may be silent. Nodes send something every 15 s.
const silence = 25 * time.Second

// maxRefusal is the size limit of a response that is not a stream.
const maxRefusal = 64 << 10

var (
	errSilent = errors.New("the stream was silent for too long")
	// errReopen ends a connection whose node has not failed.
	errReopen = errors.New("the stream must be opened again")
)

// Events selects the events of a stream. The zero value selects all.
type Events struct {
	After      uint64   // the offset after which the stream starts; also Now or Oldest
	Types      []string // nil = all
	KeyPrefix  string
	Collection string   // of documents or vectors
	Filter     Filter   // with Collection: only documents that match, and vectors by their metadata; nil = all
	Tables     []string // only SQL that has changed one of these tables
	Progress   bool     // also return Progress events

	// Snapshot makes the stream begin with what there is: an event of type Snapshot, the
	// selected items as StateUpdated or VectorUpserted, and Progress. Where a Gap would
	// come, or the rights of the token have changed, another snapshot does. With After, the
	// stream resumes, which requires the same rights.
	Snapshot bool
}

// Stream returns the changes of the store in order, for as long as ctx lasts
// and the loop goes on:
//
//	for event, err := range c.Stream(ctx, client.Events{After: last}) {
//		if err != nil {
//			return err
//		}
//		last = event.Offset // store it with what you make of the event
//	}
//
// If a node fails, the stream continues with another one after the last event. It omits
// no event and repeats none. If events are no longer available, it returns an event of
// type Gap. A read after an event reflects it. The stream ends with an error: that of ctx,
// or one that all nodes would return.
func (c *Client) Stream(ctx context.Context, want Events) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		s := &stream{Client: c, want: want, at: want.After, yield: yield}
		if err := s.run(ctx); err != nil && !errors.Is(err, errLoopEnded) {
			yield(Event{}, err)
		}
	}
}

// stream is a loop over events, with any number of connections.
type stream struct {
	*Client
	want  Events
	at    uint64 // the last returned event, or Now or Oldest; 0 = a snapshot must come first, if one is wanted
	yield func(Event, error) bool

	cluster, rights string // of the last connection
	txEnd           uint64 // last offset of the newest transaction on this connection
}

// errLoopEnded ends a stream after a break from the loop.
var errLoopEnded = errors.New("client: the loop has ended")

// run reads from one node after the other.
func (s *stream) run(ctx context.Context) error {
	r, err := s.request()
	if err != nil {
		return err
	}
	k := &call{Client: s.Client, request: r}
	for {
		e, works := k.pick(false)
		k.attempts++
		began, from := time.Now(), s.at
		err := s.follow(ctx, e)
		if errors.Is(err, errLoopEnded) || errors.Is(err, errFrame) {
			return err
		}
		if errors.Is(err, errReopen) {
			continue
		}
		if s.at != from || time.Since(began) > maxPause {
			k.attempts = 1 // what failed before is over
		}
		if next := k.next(ctx, e, err); next == giveUp || (next == otherNode && !s.anotherWorks()) {
			return k.failed(ctx, err)
		}
		if !pause(ctx, k.backoff(err, works)) {
			return k.failed(ctx, err)
		}
	}
}

// request returns the request for a stream from the current position.
func (s *stream) request() (*request, error) {
	query := url.Values{"progress": {"1"}}
	switch {
	case s.want.Snapshot:
		query.Set("snapshot", "1")
		query.Set("min_offset", strconv.FormatUint(s.minimumOffset(), 10))
		if s.at != 0 {
			query.Set("lastEventId", strconv.FormatUint(s.at, 10))
		}
	case s.at == Now: // which is not before what this client has seen
		query.Set("since", "now")
		query.Set("min_offset", strconv.FormatUint(s.minimumOffset(), 10))
	case s.at == Oldest:
		query.Set("since", "oldest")
	default:
		query.Set("since", strconv.FormatUint(s.at, 10))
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
	return &request{method: http.MethodGet, path: "/v1/stream", query: query}, nil
}

// follow yields the events of a node until the connection ends, and returns the reason.
func (s *stream) follow(ctx context.Context, e *endpoint) (err error) {
	ctx, release := s.guard(ctx, streamPatience, e)
	defer release()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	quiet := time.AfterFunc(silence, func() { cancel(errSilent) })
	defer quiet.Stop()
	s.txEnd = 0
	defer func() {
		switch cause := context.Cause(ctx); {
		case errors.Is(err, errLoopEnded):
		case errors.Is(cause, errSilent) && s.maxSilence() < silence:
			err = errReopen
		case errors.Is(cause, errSilent), errors.Is(cause, errNodeFailed):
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
	frames := newFrames(res.Body, func() { quiet.Reset(s.maxSilence()) })
	for {
		f, err := frames.next()
		if err != nil {
			return fmt.Errorf("the stream of %s: %w", e.url, err)
		}
		quiet.Stop() // the loop may take its time
		if err := s.take(f); err != nil {
			return err
		}
		quiet.Reset(s.maxSilence())
	}
}

// maxSilence returns how long the connection may be silent. A view waits for the end of a
// transaction. If its last event is not selected, nodes of version 0.2 report that only
// after 15 s, but at once on a new connection.
func (s *stream) maxSilence() time.Duration {
	if s.want.Snapshot && s.at != 0 && s.at < s.txEnd {
		return patience
	}
	return silence
}

// opened checks the header of a stream.
func (s *stream) opened(e *endpoint, res *http.Response) error {
	a, err := newAnswer(res)
	if err != nil {
		return err
	}
	if a.status != http.StatusOK || a.node == "" {
		a.body, _ = io.ReadAll(io.LimitReader(res.Body, maxRefusal)) // the status says enough without it
		return refusal(a)
	}
	if s.only == nil {
		s.core.nodes.answered(e, a.node, a.header.Get("Kiss-Cluster"))
	}
	if s.at == Now {
		s.at = a.offset // now is then, from now on
	}
	cluster, granted := a.header.Get("Kiss-Cluster"), rights(res.Request.Header.Get("Authorization"))
	changed := s.cluster != "" && (cluster != s.cluster || granted != s.rights)
	s.cluster, s.rights = cluster, granted
	if changed && s.want.Snapshot && s.at != 0 {
		s.at = 0 // the snapshot was that of other data
		return errReopen
	}
	return nil
}

// take yields the event in a frame.
func (s *stream) take(f *frame) error {
	var e Event
	var err error
	switch f.event {
	case "hello":
		return nil
	case "expired":
		if s.core.cfg.Token != nil {
			return errReopen
		}
		return &Error{Code: ErrUnauthorized, Message: "the token has expired", Status: http.StatusUnauthorized, Operation: -1}
	case "caught_up", Progress:
		e, err = decodeProgress(f)
		e.reached = s.want.Snapshot && s.at == 0 // the end of a snapshot
	case Snapshot:
		e, err = decodeProgress(f)
		e.Type = Snapshot
	case Gap:
		e, err = decodeGap(f)
	default:
		if !f.hasID && (!s.want.Snapshot || s.at != 0) {
			return nil // news of a newer server
		}
		if f.hasID && s.at < Oldest && f.id <= s.at {
			return nil // it was yielded before
		}
		e, err = decodeEvent(f)
	}
	if err != nil {
		return err
	}
	switch {
	case e.Type == Snapshot:
		s.at = 0
	case f.hasID || e.Type == Progress:
		s.at = e.Offset
	}
	s.txEnd = max(s.txEnd, e.Tx[1])
	s.session.saw(s.cluster, e.Offset)
	if e.Type == Progress && !s.want.Progress && !e.reached {
		return nil
	}
	if !s.yield(e, nil) {
		return errLoopEnded
	}
	return nil
}
