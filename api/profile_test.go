package api

import (
	"compress/gzip"
	"io"
	"net/http/httptest"
	"runtime/pprof"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/internal/fault"
)

func TestProfiles(t *testing.T) {
	f := newFixture(t, func(c *Config) { c.APIKey = signingKey })
	with := headers{"X-API-Key": signingKey}
	if a := f.do("GET", "/debug/pprof/", "", with); a.status != 200 || !strings.Contains("\n"+a.body, "\nheap\n") || strings.Contains(a.body, "cmdline") {
		t.Errorf("%d %s", a.status, a.body)
	}
	if a := f.do("GET", "/debug/pprof/goroutine?debug=1", "", with); a.status != 200 || !strings.Contains(a.body, "api.TestProfiles") {
		t.Errorf("%d %s", a.status, a.body)
	}
	for path, want := range map[string]string{"/debug/pprof/heap": "inuse_space", "/debug/pprof/profile?seconds=1": "cpu"} {
		a := f.do("GET", path, "", with)
		if a.status != 200 {
			t.Fatalf("%s: %d %s", path, a.status, a.body)
		}
		r, err := gzip.NewReader(strings.NewReader(a.body))
		if err != nil {
			t.Fatal(err)
		}
		if profile, err := io.ReadAll(r); err != nil || !strings.Contains(string(profile), want) {
			t.Errorf("%s: %d bytes, %v", path, len(profile), err)
		}
	}
	if err := pprof.StartCPUProfile(io.Discard); err != nil {
		t.Fatal(err)
	}
	defer pprof.StopCPUProfile()
	f.do("GET", "/debug/pprof/profile", "", with).want(t, 503, "overloaded")
	f.do("HEAD", "/debug/pprof/profile", "", with)
	f.do("GET", "/debug/pprof/cmdline", "", with).want(t, 404, "not_found")
	f.do("GET", "/debug/pprof/profile?seconds=0", "", with).want(t, 400, "invalid_argument")
	f.do("GET", "/debug/pprof/heap", "", nil).want(t, 401, "unauthorized")
}

// TestProfilesWithoutKey checks that a node without an API key serves profiles only to local clients.
func TestProfilesWithoutKey(t *testing.T) {
	f := newFixture(t, nil)
	if a := f.get("/debug/pprof/heap"); a.status != 200 {
		t.Errorf("%d %s", a.status, a.body)
	}
	f.do("GET", "/debug/pprof/heap", "", headers{"X-Forwarded-For": "192.0.2.1"}).want(t, 403, "forbidden")
	r := httptest.NewRequest("GET", "/debug/pprof/heap", nil)
	for address, allowed := range map[string]bool{"127.0.0.1:1": true, "[::1]:1": true, "[::ffff:127.0.0.1]:1": true, "192.0.2.1:1": false, "[2001:db8::1]:1": false} {
		r.RemoteAddr = address
		if err := checkProfiling(&request{Request: r}); fault.Is(err, fault.Forbidden) == allowed {
			t.Errorf("%s: %v", address, err)
		}
	}
}
