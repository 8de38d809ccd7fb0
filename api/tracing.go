package api

import (
	"net/http"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

// withSpan returns a handler that calls respond within a tracing span. The span's parent is taken from the
// request's traceparent header.
func withSpan(tracer trace.Tracer, rt *route, respond func(*response, *request)) handler {
	name := rt.method + " " + rt.pattern
	attributes := trace.WithAttributes(
		attribute.String("http.request.method", rt.method),
		attribute.String("http.route", rt.pattern),
	)
	return func(w *response, r *request) error {
		ctx := propagation.TraceContext{}.Extract(r.Context(), propagation.HeaderCarrier(r.Header))
		ctx, span := tracer.Start(ctx, name, trace.WithSpanKind(trace.SpanKindServer), attributes)
		if span.IsRecording() {
			r.Request = r.WithContext(ctx)
			defer func() {
				span.SetAttributes(
					attribute.Int("http.response.status_code", w.status),
					attribute.String("kissvdb.request_id", w.requestID),
				)
				if w.status == 0 || w.status >= http.StatusInternalServerError { // The status is 0 after a panic.
					span.SetStatus(codes.Error, "")
				}
				span.End()
			}()
		}
		respond(w, r)
		return nil
	}
}
