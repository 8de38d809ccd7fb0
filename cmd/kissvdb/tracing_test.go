package main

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

func TestCollectorSettings(t *testing.T) {
	const general, traces = "OTEL_EXPORTER_OTLP_ENDPOINT=", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT="
	for given, want := range map[string]CollectorURL{
		general + "http://a:4318":                           "http://a:4318/v1/traces",
		general + "https://a/":                              "https://a/v1/traces",
		general + "https://a/otel":                          "https://a/otel/v1/traces",
		general + "https://a/otel/v1/traces?token=1":        "https://a/otel/v1/traces?token=1",
		traces + "http://a:4318":                            "http://a:4318",
		traces + "https://a/spans/?token=1":                 "https://a/spans/?token=1",
		traces + "https://a/spans " + general + "https://b": "https://a/spans",
	} {
		if got := settingsOf(t, strings.Fields(given)).OTLPEndpoint; got != want {
			t.Errorf("%s: %s", given, got)
		}
	}
	if got := settingsOf(t, []string{traces + "http://a"}, "--otlp-endpoint", "http://b").OTLPEndpoint; got != "http://b/v1/traces" {
		t.Errorf("the flag: %s", got)
	}
	if got, err := parseHeaders("a=1, authorization=Basic%20x=", nil); err != nil || got["a"] != "1" || got["authorization"] != "Basic x=" || got.String() != "a,authorization" {
		t.Errorf("%v, %v", got, err)
	}
	for _, wrong := range []string{"secret", "=secret", "a b=secret", "a=%secret", "a=1,,b=secret", "a=%0asecret"} {
		if _, err := parseHeaders(wrong, nil); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", wrong, err)
		}
	}
}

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
			var log output
			tracer, flush := (&serveCommand{Settings: Settings{OTLPEndpoint: "http://127.0.0.1:1"}}).openTracer(slog.New(slog.NewTextHandler(&log, nil)))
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
	c, err := newCollector(CollectorURL(server.URL), nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if err := c.UploadTraces(ctx, nil); err != nil || c.client.Timeout != 25*time.Second {
		t.Errorf("timeout %v: %v", c.client.Timeout, err)
	}
}
