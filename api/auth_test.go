package api

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/go-chi/chi/v5"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// TestEveryRouteNeedsTheKey walks the routing table: every route that is not
// public must answer 401 without the key, and with a wrong one.
func TestEveryRouteNeedsTheKey(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(c *Config) { c.APIKey = "secret" })
	open := map[string]bool{"/": true, "/v1/health": true, "/livez": true, "/readyz": true, "/docs": true, "/docs/*": true, "/console/*": true,
		"/openapi.yaml": true, "/docs/openapi.yaml": true, "/client.js": true, "/v2": true, "/v3": true}
	routes := 0
	err := chi.Walk(f.server.router.mux, func(method, pattern string, _ http.Handler, _ ...func(http.Handler) http.Handler) error {
		routes++
		path := strings.NewReplacer("{key}", "openapi.yaml", "{id}", "docs", "{collection}", "docs", "*", "favicon-32x32.png").Replace(pattern)
		for _, given := range []string{"", "Bearer wrong", "Bearer ", "Bearer secret2", "Basic secret", "secret", "Bearer secretsecret"} {
			a := f.do(method, path, "", headers{"Authorization": given})
			if open[pattern] {
				if a.status == http.StatusUnauthorized {
					t.Errorf("%s %s is closed", method, path)
				}
				continue
			}
			if a.status != http.StatusUnauthorized || a.header.Get("WWW-Authenticate") != "Bearer" {
				t.Errorf("%s %s answered %d %v with %q", method, path, a.status, a.header, given)
			}
		}
		return nil
	})
	if err != nil || routes < 30 {
		t.Fatalf("%d routes, %v", routes, err)
	}
}

func TestKeyGrantsAccess(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(c *Config) { c.APIKey = "s3cr et" })
	for _, given := range []string{"Bearer s3cr et", "bearer s3cr et", "BEARER  s3cr et "} {
		if a := f.do("PUT", "/v1/state/k", `{"value":1}`, headers{"Authorization": given}); a.status != 200 {
			t.Errorf("%q: %d %s", given, a.status, a.body)
		}
	}
	for _, with := range []headers{{"X-API-Key": "s3cr et"}, {"X-API-Key": "s3cr et", "Authorization": "Basic cHJveHk="}, {"X-API-Key": "wrong", "Authorization": "Bearer s3cr et"}} {
		if a := f.do("GET", "/v1/state", "", with); a.status != 200 {
			t.Errorf("%v: %d %s", with, a.status, a.body)
		}
	}
	for _, with := range []headers{{"X-API-Key": "wrong"}, {"X-API-Key": ""}, {"X-API-Key": "wrong", "Authorization": "Bearer wrong"}, {"X-API-Key": "wrong", "Authorization": "s3cr et"}} {
		f.do("GET", "/v1/state", "", with).want(t, 401, "unauthorized")
	}
}

// TestPublicPathsAreWholeSegments checks that a path which only resembles a public path, such as /docsx,
// still requires the API key.
func TestPublicPathsAreWholeSegments(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(c *Config) { c.APIKey = "secret" })
	for _, path := range []string{
		"/v1/state/x.openapi.yaml", "/v1/state/openapi.yaml", "/v1/state/docs", "/v1/healthz", "/v1/health2", "/docsx", "/livezz", "/v1/state",
		"/docs/../v1/state/k", "/v1/health/../state/k", "/openapi.yaml/../v1/state/k", "//v1/state/k", "/v1/state/..%2F..%2Fdocs",
		"/v1/state/%2Fdocs", "/v1/state/..%2f..%2f..%2fv1%2fhealth", "/DOCS", "/v1/metrics", "/v1/stream", "/v1/events", "/unknown", "/v1/state/..;/docs",
		"/v1/doc/docs/openapi.yaml", "/v1/cluster", "/livez/%2e%2e/v1/metrics",
	} {
		f.get(path).want(t, 401, "unauthorized")
	}
	for _, path := range []string{"/v1/state/../../docs", "/v1/state/k/../../../livez", "/docs/./x/..", "/docs//"} {
		f.get(path).want(t, 404, "not_found") // These paths are public once cleaned, but they match no route.
	}
	for _, path := range []string{"/docs", "/docs/", "/docs/swagger-ui.css", "/openapi.yaml", "/v1/health", "/livez", "/readyz"} {
		if a := f.get(path); a.status != 200 {
			t.Errorf("%s answered %d", path, a.status)
		}
	}
	// These paths look public, but leave /docs/ once they are decoded.
	for _, path := range []string{"/docs/%2e%2e/v1/state/k", "/docs/%2E%2E/%2E%2E/v1/state"} {
		if _, err := f.server.router.auth.identify(httptest.NewRequest("GET", path, nil)); !fault.Is(err, fault.Unauthorized) {
			t.Errorf("%s: %v", path, err)
		}
	}
}
