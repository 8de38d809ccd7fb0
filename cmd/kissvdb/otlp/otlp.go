package main

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"
	"github.com/go-logr/logr"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"
)

const (
	uploadTimeout = 10 * time.Second       // for one request to the collector, by default
	uploadBackoff = time.Second            // before the first retry; doubles
	flushTimeout  = 400 * time.Millisecond // for the last spans when the node ends

	tracesPath = "/v1/traces"
)

// decodeCollectorURL takes OTEL_EXPORTER_OTLP_TRACES_ENDPOINT as it is. The general variable and
// the flag are base URLs, which get tracesPath unless they end in it.
func decodeCollectorURL(ctx *kong.DecodeContext, target reflect.Value) error {
	from, _ := ctx.Scan.Peek().Value.(fromEnvironment)
	return decoder[CollectorURL](func(text string, _ *kong.Tag) (CollectorURL, error) {
		u, err := url.Parse(text)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
			return "", fmt.Errorf("%s is not http://HOST:PORT or https://HOST:PORT", quoteValue(text))
		}
		if from.variable != "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT" && !strings.HasSuffix(u.Path, tracesPath) {
			u = u.JoinPath(tracesPath)
		}
		return CollectorURL(u.String()), nil
	}).Decode(ctx, target)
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

// openTracer returns a tracer whose spans go to the collector, and a function that sends the
// last ones. The tracer is nil if there is no collector, or tracing is disabled. The SDK reads
// OTEL_TRACES_SAMPLER and other variables itself.
func (c *serveCommand) openTracer(log *slog.Logger) (trace.Tracer, func()) {
	if c.OTLPEndpoint == "" || otelChoice(log, "OTEL_SDK_DISABLED", "false", "true") == "true" ||
		otelChoice(log, "OTEL_TRACES_EXPORTER", "otlp", "none") == "none" {
		return nil, func() {}
	}
	to, err := newCollector(c.OTLPEndpoint, c.OTLPHeaders, log)
	if err != nil {
		log.Error("no traces are sent", "error", err)
		return nil, func() {}
	}
	otel.SetLogger(logr.FromSlogHandler(log.Handler()))
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) { log.Warn("problem with traces", "error", err) }))
	about, err := resource.Merge(resource.NewSchemaless(
		attribute.String("service.name", "kissvdb"),
		attribute.String("service.version", version),
		attribute.String("service.instance.id", string(c.NodeID)),
	), resource.Environment())
	if err != nil {
		otel.Handle(err)
	}
	provider := sdk.NewTracerProvider(sdk.WithBatcher(otlptrace.NewUnstarted(to)), sdk.WithResource(about))
	return provider.Tracer("github.com/kissvdb/kissvdb", trace.WithInstrumentationVersion(version)), func() {
		ctx, cancel := context.WithTimeout(context.Background(), flushTimeout)
		defer cancel()
		if err := provider.Shutdown(ctx); err != nil {
			otel.Handle(err)
		}
	}
}

// collector sends spans to an OpenTelemetry collector, by OTLP over HTTP. It implements
// otlptrace.Client, as otlptracehttp does, which would add gRPC to the program.
type collector struct {
	url     string
	headers Headers
	gzip    bool
	client  *http.Client
}

// newCollector applies the standard variables of the OTLP exporter.
func newCollector(url CollectorURL, headers Headers, log *slog.Logger) (*collector, error) {
	otelChoice(log, otlpVariable("PROTOCOL"), "http/protobuf")
	transport := http.DefaultTransport.(*http.Transport).Clone()
	client := &http.Client{Transport: transport, Timeout: uploadTimeout}
	timeout := otlpVariable("TIMEOUT")
	if ms, err := strconv.ParseUint(os.Getenv(timeout), 10, 31); err == nil {
		client.Timeout = time.Duration(ms) * time.Millisecond // 0 = none
	} else if text := os.Getenv(timeout); text != "" {
		log.Warn("a variable for traces is ignored", "variable", timeout, "value", text, "supported", "milliseconds")
	}
	var err error
	transport.TLSClientConfig, err = collectorTLS()
	compressed := otelChoice(log, otlpVariable("COMPRESSION"), "none", "gzip") == "gzip"
	return &collector{url: string(url), headers: headers, gzip: compressed, client: client}, err
}

// collectorTLS returns the authorities that sign the collector's certificate, and the node's own.
func collectorTLS() (*tls.Config, error) {
	config := &tls.Config{}
	if name := otlpVariable("CERTIFICATE"); os.Getenv(name) != "" {
		text, err := os.ReadFile(os.Getenv(name))
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("%s: %w", name, cmp.Or(err, errors.New("no certificate in PEM format")))
		}
	}
	cert, key := otlpVariable("CLIENT_CERTIFICATE"), otlpVariable("CLIENT_KEY")
	if os.Getenv(cert)+os.Getenv(key) != "" {
		pair, err := tls.LoadX509KeyPair(os.Getenv(cert), os.Getenv(key))
		if err != nil {
			return nil, fmt.Errorf("%s, %s: %w", cert, key, err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}

// Start implements otlptrace.Client.
func (*collector) Start(context.Context) error { return nil }

// Stop implements otlptrace.Client.
func (*collector) Stop(context.Context) error { return nil }

// UploadTraces implements otlptrace.Client. It retries until ctx ends if the collector
// cannot be reached or asks for it.
func (c *collector) UploadTraces(ctx context.Context, spans []*tracepb.ResourceSpans) error {
	// TracesData has the fields of an ExportTraceServiceRequest.
	body, err := proto.Marshal(&tracepb.TracesData{ResourceSpans: spans})
	if err != nil {
		return err
	}
	if c.gzip {
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		_, _ = w.Write(body) // a buffer does not fail
		_ = w.Close()
		body = packed.Bytes()
	}
	for pause := uploadBackoff; ; pause *= 2 {
		retry, err := c.post(ctx, body)
		if !retry {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(pause):
		}
	}
}

// post sends a request. retry means that it may succeed later.
func (c *collector) post(ctx context.Context, body []byte) (retry bool, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url, bytes.NewReader(body))
	if err != nil {
		return false, err
	}
	for name, value := range c.headers {
		request.Header.Set(name, string(value))
	}
	if c.gzip {
		request.Header.Set("Content-Encoding", "gzip")
	}
	request.Header.Set("Content-Type", "application/x-protobuf")
	request.Header.Set("User-Agent", "kissvdb/"+version)
	response, err := c.client.Do(request)
	if err != nil {
		return true, err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK, http.StatusAccepted, http.StatusNoContent:
		return false, nil
	case http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		retry = true
	}
	reason, err := io.ReadAll(io.LimitReader(response.Body, 200))
	return retry, errors.Join(fmt.Errorf("the collector answers %s: %q", response.Status, reason), err)
}
