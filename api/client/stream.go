package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

const streamPath = "/v1/stream"

// Events selects the events of a stream. The zero value selects all.
type Events struct {
	// After is the offset after which the stream starts, or Now or Oldest.
	After uint64
	// Cluster is the id of the cluster that the offset in After belongs to, as reported in Event.Cluster.
	// It defaults to the last cluster that the client saw.
	Cluster string
	// Types lists the event types to select. Nil selects all types.
	Types     []string
	KeyPrefix string
	// Collection selects a collection of documents or vectors.
	Collection string
	// Filter, if not nil, selects only matching documents, or vectors with matching metadata. It requires
	// Collection.
	Filter Filter
	// Tables selects only the SQL statements that changed one of these tables.
	Tables []string
	// Progress makes the stream yield Progress events too.
	Progress bool

	// Snapshot makes the stream start with the current state. The stream first yields a Snapshot event, then
	// each selected item as a StateUpdated or VectorUpserted event, and then a Progress event. It yields a new
	// snapshot instead of a Gap event, and also when the token's permissions change.
	//
	// If After is set, the stream skips the initial snapshot and resumes after that offset. The token must then
	// have the same permissions as when the earlier events were received.
	Snapshot bool

	// Sort and Limit restrict the stream to the first documents of Collection: Sort orders them as [SortBy]
	// does, and Limit is their maximum number. Both require Snapshot. Changes then arrive in groups, each
	// followed by a Progress event, and each reconnect starts with a new snapshot. [Client.View] turns
	// these events into a sorted list.
	Sort  []string
	Limit int
}

// ordered reports whether e selects a sorted or limited list of documents.
func (e *Events) ordered() bool { return len(e.Sort) > 0 || e.Limit != 0 }

// Stream iterates over the changes of the store in order, until ctx is done or the loop
// exits:
//
//	for event, err := range c.Stream(ctx, client.Events{After: last, Cluster: cluster}) {
//		if err != nil {
//			return err
//		}
//		last, cluster = event.Offset, event.Cluster // store them together with the event's effects
//	}
//
// If a node fails or is stale, the stream resumes on another after the last event, without losing or
// repeating any. Events that are no longer retained are reported as a [Gap]. A read made
// after an event reflects that event. The stream ends only with an error: the error of ctx, an error
// that every node would return, or [ErrRateLimited] if it cannot be opened within Config.RetryFor.
func (c *Client) Stream(ctx context.Context, want Events) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		s := &stream{Client: c, want: want, position: want.After, cluster: want.Cluster, yield: yield}
		if want.Cluster == "" && want.After != 0 {
			s.cluster = c.session.clusterID()
		}
		if err := c.subscribe(ctx, s); err != nil {
			yield(Event{}, err)
		}
	}
}

// A stream is the feed of one Stream iteration.
type stream struct {
	*Client
	want Events
	// position is the offset of the last event yielded, or one of the constants Now and Oldest. If
	// want.Snapshot is set, zero means that a snapshot is needed.
	position uint64
	yield    func(Event, error) bool

	// cluster is the id of the cluster that position belongs to, or empty if unknown.
	cluster string
	// gapDue is set when the stream finds that its offset came from an unrelated cluster. It stays set until a
	// Gap event has reported this to the consumer.
	gapDue bool
	// grants describes the permissions of the credential that the last connection used. It is nil before the first.
	grants *string
	// responder is the id of the cluster that this connection has named in its header.
	responder string
	// awaited is the offset that this connection has asked its node to wait for.
	awaited uint64
	// txEnd is the last offset of the newest transaction seen on this connection.
	txEnd uint64
}

// errStopped unwinds an iterator after its consumer has left the loop.
var errStopped = errors.New("client: the loop has ended")

func (s *stream) nextRequest() (*request, error) {
	if s.want.Snapshot && s.want.ordered() {
		s.position = 0 // A sorted stream cannot be resumed, so request a new snapshot.
	}
	s.awaited, s.txEnd = s.requiredOffset(), 0
	query := url.Values{"progress": {"1"}}
	switch {
	case s.want.Snapshot:
		query.Set("snapshot", "1")
		query.Set("min_offset", strconv.FormatUint(s.requiredOffset(), 10))
		if s.position != 0 {
			query.Set("lastEventId", strconv.FormatUint(s.position, 10))
		}
	// On a lagging node, "now" could precede changes that this client has already seen. min_offset makes such a
	// node catch up before it starts the stream.
	case s.position == Now:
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
	return &request{method: http.MethodGet, path: streamPath, query: query}, nil
}

// idleTimeout returns how long the connection may stay silent before it is reopened.
//
// The timeout is short while a live view has received only part of a transaction, as a workaround for nodes
// of version 0.2. If the transaction's last event is filtered out, these nodes take 15 s to report that the
// transaction is complete, but they report it at once on a new connection.
func (s *stream) idleTimeout() time.Duration {
	if s.want.Snapshot && s.position != 0 && s.position < s.txEnd && !s.want.ordered() {
		return requestCheckInterval
	}
	return streamIdleTimeout
}

func (s *stream) reached() uint64 { return s.position }

func (s *stream) opened(head *response, credential string) error {
	s.responder = head.header.Get("Kiss-Cluster")
	if s.position == Now {
		if s.responder == "" {
			return errNoCluster
		}
		s.position, s.cluster = head.offset, s.responder // A reconnect resumes from this offset.
	}
	granted := grants(credential)
	changed := s.grants != nil && granted != *s.grants
	s.grants = &granted
	if changed && s.want.Snapshot && s.position != 0 {
		s.position = 0 // The permissions have changed, so request a new snapshot.
		return errReopen
	}
	return nil
}

// handleHello handles the "hello" frame that starts each connection, and checks that the stream's position
// belongs to the node's cluster. The client has to check this itself, because older nodes ignore the
// request header Kiss-Cluster.
func (s *stream) handleHello(f *frame) error {
	var hello struct {
		Cluster string `json:"cluster"`
		Oldest  uint64 `json:"oldest"`
	}
	if err := json.Unmarshal(f.data, &hello); err != nil {
		return fmt.Errorf("%w: hello: %w", errFrame, err)
	}
	cluster := cmp.Or(s.responder, hello.Cluster)
	if cluster == "" {
		return errNoCluster
	}
	s.session.observe(cluster, 0)
	resumes := s.resumesIn(cluster)
	s.cluster = cluster
	switch {
	case !resumes:
		s.position, s.gapDue = 0, !s.want.Snapshot
		return errReopen
	case s.requiredOffset() < s.awaited:
		// The request asked the node to wait for an offset of a different cluster. Reconnect without that
		// offset.
		return errReopen
	case s.gapDue:
		return s.deliver(otherClusterGap(hello.Oldest - 1))
	}
	return nil
}

// resumesIn reports whether the stream can keep its position when it connects to the cluster with the given id.
// A stream without snapshots can do so even if that cluster was restored from a backup of s.cluster, because a
// restored cluster reports any missing events with a Gap event.
func (s *stream) resumesIn(cluster string) bool {
	switch {
	case s.cluster == "" || s.cluster == cluster:
		return true
	case s.want.Snapshot:
		return s.position == 0
	}
	return s.gapDue || s.position == Oldest || restoredFrom(cluster, s.cluster)
}

// restoredFrom reports whether cluster was restored from a backup of parent. The id of a restored cluster
// contains the first digits of its parent's id.
func restoredFrom(cluster, parent string) bool {
	return len(cluster) == 32 && strings.HasPrefix(parent, cluster[10:18])
}

// otherClusterGap builds the gap frame that a node would send for a position from an unrelated cluster. The
// argument is the last offset of the gap.
func otherClusterGap(to uint64) *frame {
	data := fmt.Appendf(nil, `{"from_offset":1,"to_offset":%d,"dropped":%[1]d,"reason":"other_cluster"}`, to)
	return &frame{event: Gap, id: to, hasID: true, data: data}
}

// deliver advances the position past f and yields its event, if the consumer wants it.
func (s *stream) deliver(f *frame) error {
	var e Event
	var err error
	switch f.event {
	case "hello":
		return s.handleHello(f)
	case "caught_up", Progress:
		e, err = decodeProgress(f)
		e.endsSnapshot = s.want.Snapshot && s.position == 0
	case Snapshot:
		e, err = decodeProgress(f)
		e.Type = Snapshot
	case Gap:
		if f.id == s.position && !s.gapDue {
			return nil // Skip the node's gap frame, because handleHello has already reported the same gap.
		}
		s.gapDue = false
		e, err = decodeGap(f)
	default:
		grouped := s.want.ordered() && (f.event == StateUpdated || f.event == StateDeleted)
		if !f.hasID && !grouped && (!s.want.Snapshot || s.position != 0) {
			return nil // Ignore an unknown control frame from a newer server.
		}
		if f.hasID && s.position < Oldest && f.id <= s.position {
			return nil // The event has already been yielded.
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
	e.Cluster = s.cluster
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
