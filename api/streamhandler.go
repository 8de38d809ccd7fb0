package api

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// streamHandler serves /v1/stream and its old name, /v1/events.
type streamHandler struct {
	source streamSource
	// membership returns a context that is canceled when the node is removed from the cluster.
	membership func() context.Context
	// withheld returns an error while the node must not serve data, because its data may differ from the
	// cluster's.
	withheld func() error
	// halted is canceled when the node halts.
	halted     context.Context
	missingKey func() error
	limits     *limits
	policy     streamPolicy
	keepalive  time.Duration
	clients    prometheus.Gauge
	gaps       prometheus.Counter
	limiter    *access.Limiter
	refused    prometheus.Counter // the number of requests rejected by rate limits
	kept       keptMemory
}

func (h *streamHandler) serve(w *response, r *request) error {
	closed, err := h.countStream(w, r)
	if err != nil {
		return err
	}
	defer closed()
	s := &stream{
		source: h.source, log: h.source.Events(), gaps: h.gaps, missingKey: h.missingKey, bearer: r.bearer,
		out: h.newEventWriter(w, r),
	}
	defer s.out.pacer.Rest()
	if s.live, err = r.query.flag("snapshot"); err != nil {
		return err
	}
	if s.filter, err = parseStreamFilter(r, s.live, h.limits); err != nil {
		return err
	}
	// Any connection can take as much memory as its header.
	excess := s.filter.Content().Overhead() - maxHeaderBytes
	release, err := h.kept.keep(int64(excess), 2*w.budget.Size(), "parsed filters")
	if err != nil {
		return err
	}
	defer release()
	if err := s.parseWindow(r, h.limits); err != nil {
		return err
	}
	from, err := parseStart(r.Request, r.query, s.live)
	if err != nil {
		return err
	}
	if s.progress, err = r.query.flag("progress"); err != nil {
		return err
	}
	if err := h.awaitStart(r, s, from); err != nil {
		if isEventSource(r.Request) {
			// Drop the connection, because an EventSource reconnects after that, but gives up after an
			// error status.
			panic(http.ErrAbortHandler)
		}
		return err
	}
	if from.now {
		r.level = node.Read{} // The node has satisfied the level already.
	}
	if _, ok := r.query.get("wait_ms"); !ok || from.now {
		r.level.Wait = h.limits.timeout
	}
	if err := h.checkWork(w, r, s); err != nil {
		return err
	}
	return h.respond(r, s.out, func(ctx context.Context) error { return h.run(ctx, r, s, from) })
}

// awaitStart returns an error if this node cannot serve the stream, although another node might.
func (h *streamHandler) awaitStart(r *request, s *stream, from streamStart) error {
	if err := h.checkServing(); err != nil || !from.now {
		return err
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer afterDone(h.policy.draining, cancel)()
	return s.awaitNow(ctx, from, r.level)
}

// checkWork rejects a live view whose filter is too expensive to evaluate on one of the documents. It runs
// before the header is sent, while the error can still be reported with an HTTP status. A view that meets
// such a document later is disconnected, and rejected when it reconnects.
func (h *streamHandler) checkWork(w *response, r *request, s *stream) error {
	if !s.live || s.filter.Content() == nil {
		return nil
	}
	if w.meter != nil && s.filter.Content().Work(h.limits.json.Max) > filter.MaxWork {
		if err := w.meter.BeginScan(r.deadline()); err != nil {
			return err
		}
	}
	atOnce, cancel := context.WithTimeout(r.Context(), 0)
	defer cancel()
	snapshot, err := s.snapshot(atOnce)
	if err != nil {
		// The data cannot be read right now, because the node is installing a Raft snapshot. Skip the check
		// instead of delaying the response header; the stream waits for the data later.
		return nil
	}
	return snapshot.CheckWork(r.deadline())
}

// run sends the response header, and then sends events until ctx ends or the node is stale.
//
// The header is sent at once with status 200, even if the node cannot deliver events yet. A browser's
// EventSource gives up after any other status, whereas after a lost connection it reconnects, perhaps to
// another node.
func (h *streamHandler) run(ctx context.Context, r *request, s *stream, from streamStart) error {
	w := s.out.w
	h.clients.Inc()
	defer h.clients.Dec()
	// Subscribe before the header is sent, because the client may write to the store as soon as it sees the
	// header. The subscription makes the event log retain the data needed to deliver the events of those
	// writes.
	s.events = s.log.Subscribe(s.log.Head(), s.filter, s.out.pacer)
	defer s.events.Close()
	head := s.log.Head()
	if from.now {
		from.after = head // The stream delivers every event after the offset in its header.
	}
	w.setOffset(head)
	w.WriteHeader(http.StatusOK)
	if r.Method == http.MethodHead {
		return nil
	}
	return s.run(ctx, from, r.level)
}

// parseStreamFilter returns the filter of a stream.
func parseStreamFilter(r *request, live bool, l *limits) (event.Filter, error) {
	q := r.query
	prefix, _, err := q.alias("key_prefix", "prefix")
	if err != nil {
		return event.Filter{}, err
	}
	if err := l.key.CheckLength("key_prefix", len(prefix)); err != nil {
		return event.Filter{}, err
	}
	collection, _ := q.get("collection")
	if err := l.collection.CheckLength("collection", len(collection)); err != nil {
		return event.Filter{}, err
	}
	p := event.Params{
		Types: q.values["types"], KeyPrefix: q.values["key_prefix"],
		Collection: q.values["collection"], Tables: q.values["tables"],
		Live: live, Scope: r.level.Scope,
	}
	if p.KeyPrefix == nil {
		p.KeyPrefix = q.values["prefix"]
	}
	if p.Content, err = parseContentFilter(q, l); err != nil {
		return event.Filter{}, err
	}
	parsed, err := event.ParseFilter(p)
	if err != nil {
		return event.Filter{}, err
	}
	if parsed.Content().HasNow() {
		return event.Filter{}, errNow
	}
	if err := r.bearer.checkSelection(collection, p.Tables != nil); err != nil {
		return event.Filter{}, err
	}
	types, _ := q.get("types")
	for name := range strings.SplitSeq(types, ",") {
		name = strings.TrimSpace(name)
		if _, known := record.ParseEventType(name); name != "" && !known {
			r.names.ignore(name) // An unknown event type is not an error, because a newer version may define it.
		}
	}
	return parsed, nil
}

// parseContentFilter returns the stream's filter on documents and vector metadata as compact JSON, or nil
// if the query has no such filter.
func parseContentFilter(q query, l *limits) ([]byte, error) {
	var where compactFilter
	for _, name := range []string{"filter", "filters"} {
		text, given := q.get(name)
		if !given {
			continue
		}
		v, err := wire.Parse([]byte(text))
		if f, ok := errors.AsType[*fault.Error](err); ok {
			return nil, fault.New(fault.InvalidArgument, "%s", strings.Replace(f.Message, "body", name, 1))
		}
		if err := where.UnmarshalJSON(v); err != nil {
			return nil, err
		}
	}
	return where, l.json.CheckSize("filter", where)
}
