package commands

import (
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
)

func TestCollectorSettings(t *testing.T) {
	const general, traces = "OTEL_EXPORTER_OTLP_ENDPOINT=", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT="
	for given, want := range map[string]settings.CollectorURL{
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
}
