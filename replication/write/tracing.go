package write

import (
	"context"
	"slices"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"github.com/kissvdb/kissvdb/replication/machine"
)

// A write is traced if Config.Tracer is set and its context has a sampled span. Its stages become
// children of that span:
//
//	queue    the write waits on a node for earlier batches
//	forward  a follower sends it to the leader, and waits for the answer
//	log      a majority writes it to disk
//	apply    the node applies it
//
// The leader's spans are children of the follower's "forward" span, whose id is sent with the batch.
// Ids are never part of the log.

// tracer creates the spans for the stages of a write. Without a trace.Tracer it does nothing, and does not
// allocate.
type tracer struct {
	otel    trace.Tracer
	machine *machine.Machine
}

// traceParents holds the parent spans for the spans of a proposal. There is one parent for each traced write in the
// proposal.
type traceParents struct {
	spans  []trace.SpanContext
	queued time.Time // when the proposal was queued; zero once its "queue" spans are recorded
}

// parents returns the span in ctx as the parent for the spans of a write, or nil if the write is not
// traced.
func (t tracer) parents(ctx context.Context) *traceParents {
	if t.otel == nil {
		return nil
	}
	span := trace.SpanContextFromContext(ctx)
	if !span.IsSampled() {
		return nil
	}
	return &traceParents{spans: []trace.SpanContext{span}, queued: time.Now()}
}

// joinParents merges the parent spans of the given proposals, which are being resubmitted as a single
// proposal.
func joinParents(all []*proposal) (joined *traceParents) {
	for _, p := range all {
		switch {
		case p.parents == nil:
		case joined == nil:
			joined = &traceParents{spans: slices.Clone(p.parents.spans), queued: time.Now()}
		default:
			joined.spans = append(joined.spans, p.parents.spans...)
		}
	}
	return joined
}

// spans holds one span for each traced write in a batch, all for the same stage. It is nil if no write is
// traced.
type spans []trace.Span

// start starts a span with the given name for each traced write among the proposals.
func (t tracer) start(name string, kind trace.SpanKind, all []*proposal) spans {
	if t.otel == nil {
		return nil
	}
	return t.startAt(time.Now(), name, kind, all)
}

func (t tracer) startAt(now time.Time, name string, kind trace.SpanKind, all []*proposal) (started spans) {
	for _, p := range all {
		if p.parents == nil {
			continue
		}
		for _, parent := range p.parents.spans {
			ctx := trace.ContextWithSpanContext(context.Background(), parent)
			if !p.parents.queued.IsZero() {
				_, waited := t.otel.Start(ctx, "queue", trace.WithTimestamp(p.parents.queued))
				waited.End(trace.WithTimestamp(now))
			}
			_, span := t.otel.Start(ctx, name, trace.WithSpanKind(kind), trace.WithTimestamp(now))
			started = append(started, span)
		}
		p.parents.queued = time.Time{}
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

// endLog ends the "log" spans of the given proposals. It is called after their entry has been both written and
// applied. It therefore backdates the end of the spans to the time when applying began, and records the remaining
// time as "apply" spans.
func (t tracer) endLog(log spans, all []*proposal, o outcome) {
	if log == nil {
		return
	}
	for _, span := range log {
		span.SetAttributes(
			attribute.Int64("kissvdb.index", int64(o.at.Index)),
			attribute.Int("kissvdb.writes_in_entry", len(o.results)),
		)
	}
	began, ok := t.machine.ApplyStart(o.at.Index)
	if !ok { // The entry has failed, or the next entry is already being applied.
		log.end(o.err)
		return
	}
	log.end(nil, trace.WithTimestamp(began))
	t.startAt(began, "apply", trace.SpanKindInternal, all).end(nil)
}
