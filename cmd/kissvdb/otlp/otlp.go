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

// flushTimeout limits the sending of the last spans when the node ends.
const flushTimeout = 400 * time.Millisecond

// Config names the collector, and the node whose spans it gets.
type Config struct {
	URL             string // empty = there is no collector
	Headers         map[string]string
	NodeID, Version string
}

// otlpVariable returns the name of the variable with an option of the exporter: the one for
// traces if it is set, or else the general one.
func otlpVariable(option string) string {
	if name := "OTEL_EXPORTER_OTLP_TRACES_" + option; os.Getenv(name) != "" {
		return name
	}
	return "OTEL_EXPORTER_OTLP_" + option
}

// otelChoice returns the value of a variable that is one of choices, in any case. The first is
// the default. As the specification demands, other values are logged and ignored.
func otelChoice(log *slog.Logger, name string, choices ...string) string {
	value := strings.ToLower(strings.TrimSpace(os.Getenv(name)))
	if slices.Contains(choices, value) {
		return value
	}
	if value != "" {
		log.Warn("a variable for traces is ignored",
			"variable", name, "value", value, "supported", strings.Join(choices, ", "))
	}
	return choices[0]
}

// Open returns a tracer whose spans go to the collector, and a function that sends the
// last ones. The tracer is nil if there is no collector, or tracing is disabled. The SDK reads
// OTEL_TRACES_SAMPLER and other variables itself.
func Open(cfg Config, log *slog.Logger) (trace.Tracer, func()) {
	if cfg.URL == "" || otelChoice(log, "OTEL_SDK_DISABLED", "false", "true") == "true" ||
		otelChoice(log, "OTEL_TRACES_EXPORTER", "otlp", "none") == "none" {
		return nil, func() {}
	}
	to, err := newCollector(cfg, log)
	if err != nil {
		log.Error("no traces are sent", "error", err)
		return nil, func() {}
	}
	otel.SetLogger(logr.FromSlogHandler(log.Handler()))
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) { log.Warn("problem with traces", "error", err) }))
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
