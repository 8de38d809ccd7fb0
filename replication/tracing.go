package replication

import (
	"context"
	"slices"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"github.com/kissvdb/kissvdb/replication/session"
)

// A write is traced if Config.Tracer is set and its context has a sampled span. The parts of
// its way become spans below that one:
//
//	queue    it waits on a node, for the batches before it
//	forward  a follower sends it to the leader, and waits for the answer
//	log      a majority writes it to disk
//	apply    the node applies it
//
// Those of the leader are below the follower's forward. For this, the follower sends the ids of
// its spans beside the batch. They are never part of the log.

// trail is what a proposal with traced writes remembers.
type trail struct {
	above  []trace.SpanContext // the spans that new ones belong to, one for each traced write
	queued time.Time           // zero once the time in the queue has its spans
}

// newTrail returns the trail of a write whose client waits with ctx; nil = it is not traced.
func (r *Replica) newTrail(ctx context.Context) *trail {
	if r.cfg.Tracer == nil {
		return nil
	}
	span := trace.SpanContextFromContext(ctx)
	if !span.IsSampled() {
		return nil
	}
	return &trail{above: []trace.SpanContext{span}, queued: time.Now()}
}

// joinTrails returns the trail of a proposal that repeats others.
func joinTrails(all []*proposal) (joined *trail) {
	for _, p := range all {
		switch {
		case p.trail == nil:
		case joined == nil:
			joined = &trail{above: slices.Clone(p.trail.above), queued: time.Now()}
		default:
			joined.above = append(joined.above, p.trail.above...)
		}
	}
	return joined
}

// spans are the spans of one part of the way, of all traced writes that go together. They are
// nil if there are none.
type spans []trace.Span

// startSpans begins the next part of the way of these proposals.
func (r *Replica) startSpans(name string, all []*proposal) spans {
	if r.cfg.Tracer == nil {
		return nil
	}
	return r.startSpansAt(time.Now(), name, trace.SpanKindInternal, all)
}

func (r *Replica) startSpansAt(now time.Time, name string, kind trace.SpanKind, all []*proposal) (started spans) {
	for _, p := range all {
		if p.trail == nil {
			continue
		}
		for _, above := range p.trail.above {
			ctx := trace.ContextWithSpanContext(context.Background(), above)
			if !p.trail.queued.IsZero() {
				_, waited := r.cfg.Tracer.Start(ctx, "queue", trace.WithTimestamp(p.trail.queued))
				waited.End(trace.WithTimestamp(now))
			}
			_, span := r.cfg.Tracer.Start(ctx, name, trace.WithSpanKind(kind), trace.WithTimestamp(now))
			started = append(started, span)
		}
		p.trail.queued = time.Time{}
	}
	return started
}

func (s spans) end(err error, options ...trace.SpanEndOption) {
	for _, span := range s {
		if err != nil {
			span.SetStatus(codes.Error, err.Error())
		}
		span.End(options...)
	}
}

// endLog ends the spans of an entry that was written to the log and applied.
func (r *Replica) endLog(log spans, all []*proposal, o outcome) {
	if log == nil {
		return
	}
	for _, span := range log {
		span.SetAttributes(attribute.Int64("kissvdb.index", int64(o.at.Index)), attribute.Int("kissvdb.writes_in_entry", len(o.results)))
	}
	began := r.machine.began.Load()
	if began == nil || began.index != o.at.Index { // the entry has failed, or another one follows already
		log.end(o.err)
		return
	}
	log.end(nil, trace.WithTimestamp(began.at))
	r.startSpansAt(began.at, "apply", trace.SpanKindInternal, all).end(nil)
}

// applyStart is when the machine began to apply an entry.
type applyStart struct {
	index uint64
	at    time.Time
}

// serveForwardTraced takes a batch with the ids of spans from a follower.
func (r *Replica) serveForwardTraced(ctx context.Context, _ string, req []byte) ([]byte, error) {
	above, batch, err := decodeTraced(req)
	if err != nil {
		return nil, err
	}
	var traced *trail
	if r.cfg.Tracer != nil {
		traced = &trail{above: above, queued: time.Now()}
	}
	return r.takeForward(ctx, batch, handling{trail: traced})
}

// A traced batch is a list: for each span its trace id, its own id, flags and the state of the
// trace, and then the batch.
const spanIDLen = 16 + 8 + 1

func encodeTraced(forward spans, batch []byte) []byte {
	items := make([][]byte, 0, len(forward)+1)
	for _, span := range forward[:min(len(forward), session.MaxRecords-1)] {
		c := span.SpanContext()
		id, own := c.TraceID(), c.SpanID()
		item := append(append(id[:], own[:]...), byte(c.TraceFlags()))
		items = append(items, append(item, c.TraceState().String()...))
	}
	return session.AppendList(nil, append(items, batch))
}

func decodeTraced(req []byte) (above []trace.SpanContext, batch []byte, err error) {
	items, err := session.DecodeList(req)
	if err != nil || len(items) == 0 {
		return nil, nil, session.ErrMalformed
	}
	last := len(items) - 1
	for _, item := range items[:last] {
		if len(item) < spanIDLen {
			return nil, nil, session.ErrMalformed
		}
		state, _ := trace.ParseTraceState(string(item[spanIDLen:])) // an invalid one is left out
		above = append(above, trace.NewSpanContext(trace.SpanContextConfig{
			TraceID: trace.TraceID(item[:16]), SpanID: trace.SpanID(item[16:24]), TraceFlags: trace.TraceFlags(item[24]),
			TraceState: state, Remote: true,
		}))
	}
	return above, items[last], nil
}
