package otlp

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
	"os"
	"strconv"
	"time"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/kissvdb/kissvdb/internal/task"
)

const (
	// uploadTimeout is the default timeout of one request to the collector.
	uploadTimeout = 10 * time.Second
	// uploadBackoff is the delay before the first retry. The delay doubles with each further retry.
	uploadBackoff = time.Second
)

// collector sends spans to an OpenTelemetry collector using OTLP over HTTP. It implements otlptrace.Client
// in place of the standard package otlptracehttp, which would link gRPC into the program.
type collector struct {
	cfg    Config
	gzip   bool
	client *http.Client
}

// newCollector returns a collector configured from cfg and the standard OTEL_EXPORTER_OTLP_* environment
// variables.
func newCollector(cfg Config, log *slog.Logger) (*collector, error) {
	otelChoice(log, otlpVariable("PROTOCOL"), "http/protobuf")
	transport := http.DefaultTransport.(*http.Transport).Clone()
	client := &http.Client{Transport: transport, Timeout: uploadTimeout}
	timeout := otlpVariable("TIMEOUT")
	if ms, err := strconv.ParseUint(os.Getenv(timeout), 10, 31); err == nil {
		client.Timeout = time.Duration(ms) * time.Millisecond // zero means no timeout
	} else if text := os.Getenv(timeout); text != "" {
		log.Warn("ignoring an invalid tracing variable",
			"variable", timeout, "value", text, "supported", "milliseconds")
	}
	var err error
	transport.TLSClientConfig, err = collectorTLS()
	compressed := otelChoice(log, otlpVariable("COMPRESSION"), "none", "gzip") == "gzip"
	return &collector{cfg: cfg, gzip: compressed, client: client}, err
}

// collectorTLS returns the TLS configuration for connecting to the collector, with the CA certificates and
// the client certificate that the environment names.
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

// UploadTraces implements otlptrace.Client. It retries until ctx ends while the collector is unreachable or
// responds with a retryable status.
func (c *collector) UploadTraces(ctx context.Context, spans []*tracepb.ResourceSpans) error {
	// TracesData has the same wire format as ExportTraceServiceRequest, the message that the collector
	// expects.
	body, err := proto.Marshal(&tracepb.TracesData{ResourceSpans: spans})
	if err != nil {
		return err
	}
	if c.gzip {
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		_, _ = w.Write(body) // writing to a bytes.Buffer cannot fail
		_ = w.Close()
		body = packed.Bytes()
	}
	for pause := uploadBackoff; ; pause *= 2 {
		retry, err := c.post(ctx, body)
		if !retry {
			return err
		}
		if !task.Sleep(ctx, pause) {
			return err
		}
	}
}

// post sends body to the collector once. retry reports whether a failed request may succeed later.
func (c *collector) post(ctx context.Context, body []byte) (retry bool, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.cfg.URL, bytes.NewReader(body))
	if err != nil {
		return false, err
	}
	for name, value := range c.cfg.Headers {
		request.Header.Set(name, value)
	}
	if c.gzip {
		request.Header.Set("Content-Encoding", "gzip")
	}
	request.Header.Set("Content-Type", "application/x-protobuf")
	request.Header.Set("User-Agent", "kissvdb/"+c.cfg.Version)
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
