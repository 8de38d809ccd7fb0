// Package otlp sends the traces of a node to an OpenTelemetry collector.
package otlp

import (
	"context"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/go-logr/logr"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
)

// flushTimeout is how long a stopping node may take to send its buffered spans.
const flushTimeout = 400 * time.Millisecond

// Config identifies the collector, and the node that sends spans to it.
type Config struct {
	URL             string // the collector's URL, or empty to disable tracing
	Headers         map[string]string
	NodeID, Version string
}

// otlpVariable returns the name of the environment variable for an exporter option:
// OTEL_EXPORTER_OTLP_TRACES_<option> if that is set, and otherwise OTEL_EXPORTER_OTLP_<option>.
func otlpVariable(option string) string {
	if name := "OTEL_EXPORTER_OTLP_TRACES_" + option; os.Getenv(name) != "" {
		return name
	}
	return "OTEL_EXPORTER_OTLP_" + option
}

// otelChoice returns the element of choices that the named environment variable selects, ignoring case. The
// default is choices[0]. Unsupported values are logged and ignored, as the OpenTelemetry specification
// requires.
func otelChoice(log *slog.Logger, name string, choices ...string) string {
	value := strings.ToLower(strings.TrimSpace(os.Getenv(name)))
	if slices.Contains(choices, value) {
		return value
	}
	if value != "" {
		log.Warn("ignoring an invalid tracing variable",
			"variable", name, "value", value, "supported", strings.Join(choices, ", "))
	}
	return choices[0]
}

// Open returns a tracer whose spans go to the collector, and a function that flushes the buffered spans at
// shutdown. The tracer is nil if no collector is configured or tracing is disabled. The SDK reads
// OTEL_TRACES_SAMPLER and other variables itself.
func Open(cfg Config, log *slog.Logger) (trace.Tracer, func()) {
	if cfg.URL == "" || otelChoice(log, "OTEL_SDK_DISABLED", "false", "true") == "true" ||
		otelChoice(log, "OTEL_TRACES_EXPORTER", "otlp", "none") == "none" {
		return nil, func() {}
	}
	to, err := newCollector(cfg, log)
	if err != nil {
		log.Error("tracing is disabled because the exporter cannot be configured", "error", err)
		return nil, func() {}
	}
	otel.SetLogger(logr.FromSlogHandler(log.Handler()))
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) { log.Warn("tracing error", "error", err) }))
	about, err := resource.Merge(resource.NewSchemaless(
		attribute.String("service.name", "kissvdb"),
		attribute.String("service.version", cfg.Version),
		attribute.String("service.instance.id", cfg.NodeID),
	), resource.Environment())
	if err != nil {
		otel.Handle(err)
	}
	provider := sdk.NewTracerProvider(sdk.WithBatcher(otlptrace.NewUnstarted(to)), sdk.WithResource(about))
	tracer := provider.Tracer("github.com/kissvdb/kissvdb", trace.WithInstrumentationVersion(cfg.Version))
	return tracer, func() {
		ctx, cancel := context.WithTimeout(context.Background(), flushTimeout)
		defer cancel()
		if err := provider.Shutdown(ctx); err != nil {
			otel.Handle(err)
		}
	}
}
