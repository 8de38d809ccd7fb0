package otlp

import (
	"compress/gzip"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestTracingCanBeDisabled(t *testing.T) {
	for _, c := range []struct {
		name, value    string
		traces, logged bool
	}{
		{"OTEL_SDK_DISABLED", "true", false, false},
		{"OTEL_SDK_DISABLED", "TRUE", false, false},
		{"OTEL_SDK_DISABLED", "false", true, false},
		{"OTEL_SDK_DISABLED", "1", true, true},
		{"OTEL_TRACES_EXPORTER", "none", false, false},
		{"OTEL_TRACES_EXPORTER", "otlp", true, false},
		{"OTEL_EXPORTER_OTLP_PROTOCOL", "grpc", true, true},
		{"OTEL_EXPORTER_OTLP_TIMEOUT", "5s", true, true},
		{"OTEL_EXPORTER_OTLP_TRACES_CERTIFICATE", os.DevNull, false, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv(c.name, c.value)
			var log strings.Builder
			tracer, flush := Open(Config{URL: "http://127.0.0.1:1"}, slog.New(slog.NewTextHandler(&log, nil)))
			flush()
			if (tracer != nil) != c.traces || strings.Contains(log.String(), c.name) != c.logged {
				t.Errorf("%s: tracer %v, log %q", c.value, tracer != nil, log.String())
			}
		})
	}
}

func TestExporterOptions(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if _, err := gzip.NewReader(r.Body); err != nil || r.Header.Get("Content-Encoding") != "gzip" {
			t.Errorf("%v: %v", r.Header, err)
		}
	}))
	server.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	server.StartTLS()
	defer server.Close()
	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	text := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	file := filepath.Join(t.TempDir(), "pair.pem")
	if err := errors.Join(err, os.WriteFile(file, text, 0o600)); err != nil {
		t.Fatal(err)
	}
	for option, value := range map[string]string{
		"CERTIFICATE": file, "CLIENT_CERTIFICATE": file, "TRACES_CLIENT_KEY": file,
		"COMPRESSION": "none", "TRACES_COMPRESSION": "gzip", "TIMEOUT": "25000",
	} {
		t.Setenv("OTEL_EXPORTER_OTLP_"+option, value)
	}
	c, err := newCollector(Config{URL: server.URL}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if err := c.UploadTraces(ctx, nil); err != nil || c.client.Timeout != 25*time.Second {
		t.Errorf("timeout %v: %v", c.client.Timeout, err)
	}
}
