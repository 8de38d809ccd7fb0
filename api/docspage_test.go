package api

import (
	"regexp"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// TestDocsNeedNoOtherHost checks that the node itself serves the API documentation page and every file that
// the page loads.
func TestDocsNeedNoOtherHost(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	page := f.get("/docs")
	if page.status != 200 || !strings.HasPrefix(page.header.Get("Content-Type"), "text/html") || !strings.Contains(page.body, `"../openapi.yaml"`) {
		t.Fatalf("%d %s", page.status, page.header.Get("Content-Type"))
	}
	for _, path := range []string{"/docs", "/docs/"} {
		if policy := f.get(path).header.Get("Content-Security-Policy"); !strings.HasPrefix(policy, "default-src 'self' ") {
			t.Errorf("the policy of %s is %q", path, policy)
		}
	}
	loads := regexp.MustCompile(`(?:src|href)="([^"]+)"`).FindAllStringSubmatch(page.body, -1)
	if len(loads) < 3 {
		t.Fatalf("the page loads %v", loads)
	}
	for _, m := range loads {
		if !strings.HasPrefix(m[1], "docs/") { // URLs must be relative, because a proxy may add a path prefix.
			t.Errorf("the page loads %s", m[1])
			continue
		}
		a := f.get("/" + m[1])
		if a.status != 200 || len(a.body) == 0 {
			t.Errorf("%s: %d, %d bytes", m[1], a.status, len(a.body))
		}
		cacheable(t, f, "/"+m[1], a)
	}
	f.get("/docs/nope.js").want(t, 404, "not_found")
	if a := f.get("/docs/"); a.status != 200 || !strings.Contains(a.body, `"../openapi.yaml"`) || !strings.Contains(a.body, `"./swagger-ui.css"`) {
		t.Errorf("/docs/: %d %s", a.status, a.body)
	}
	for _, path := range []string{"/openapi.yaml", "/docs/openapi.yaml"} {
		a := f.get(path)
		if a.status != 200 || a.header.Get("Content-Type") != "text/yaml; charset=utf-8" || a.body != string(openapi) {
			t.Errorf("%s: %d %s", path, a.status, a.header.Get("Content-Type"))
		}
		cacheable(t, f, path, a)
	}
}

// TestClientModule checks that a page of any origin may import the JavaScript client without a key.
func TestClientModule(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(c *Config) { c.APIKey = "secret" })
	a := f.do("GET", "/client.js", "", headers{"Origin": "http://elsewhere"})
	if a.status != 200 || a.header.Get("Content-Type") != "text/javascript; charset=utf-8" || !strings.Contains(a.body, "export class KissVDB") {
		t.Errorf("%d %s", a.status, a.header.Get("Content-Type"))
	}
	if policy := a.header.Get("Content-Security-Policy"); !strings.HasPrefix(policy, "default-src 'self'") {
		t.Errorf("the policy is %q", policy)
	}
	if a.header.Get("Access-Control-Allow-Origin") != "*" {
		t.Error("pages of other origins cannot import it")
	}
	cacheable(t, f, "/client.js", a)
	for code := range statuses {
		if name := fault.Code(code).String(); !strings.Contains(a.body, "'"+name+"'") {
			t.Errorf("its type Code lacks %s", name)
		}
	}
}

// cacheable checks that a client may cache the response a and revalidate it with its ETag, and that a cache cannot confuse
// the codings of the file.
func cacheable(t *testing.T, f *fixture, path string, a answer) {
	t.Helper()
	again := f.do("GET", path, "", headers{"If-None-Match": a.header.Get("Etag")})
	if a.header.Get("Cache-Control") != "no-cache" || again.status != 304 || again.body != "" {
		t.Errorf("%s: %q, tag %q, and then %d", path, a.header.Get("Cache-Control"), a.header.Get("Etag"), again.status)
	}
	plain := f.do("GET", path, "", headers{"Accept-Encoding": "identity"})
	packed := f.do("GET", path, "", headers{"Accept-Encoding": "gzip"})
	tag := plain.header.Get("Etag")
	if plain.body != packed.body && tag == packed.header.Get("Etag") && !strings.HasPrefix(tag, "W/") {
		t.Errorf("%s has the strong tag %s with and without gzip", path, tag)
	}
	for _, a := range []answer{plain, packed, again} {
		if vary := strings.Join(a.header["Vary"], ","); strings.Count(vary, "Accept-Encoding") != 1 {
			t.Errorf("%s: a response with status %d has Vary %q", path, a.status, vary)
		}
	}
}

// TestNothingIsCached checks that API responses forbid caching, because a caching proxy would serve stale
// data.
func TestNothingIsCached(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	for _, path := range []string{"/v1/state", "/v1/state/none", "/v1/cluster", "/v1/health", "/v1/nope", "/livez", "/readyz"} {
		if got := f.get(path).header.Get("Cache-Control"); got != "no-store" {
			t.Errorf("%s: Cache-Control is %q", path, got)
		}
	}
}
