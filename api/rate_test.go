package api

import (
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/access"
)

// TestRates checks that a token which exceeds its request rate or its byte rate gets a 429 with
// Retry-After. The rates are so low that the allowance does not recover during the test.
func TestRates(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(c *Config) { c.APIKey, c.Keepalive = signingKey, 5*time.Millisecond })
	key := headers{"X-API-Key": signingKey}
	large := `{"value":"` + strings.Repeat("x", 60000) + `"}`
	for subject, c := range map[string]struct {
		rate         access.Rate
		method, body string
	}{
		"requests": {access.Rate{Requests: 0.001}, "PUT", `{"value":1}`},
		"upload":   {access.Rate{Bytes: 100}, "PUT", large},
		"download": {access.Rate{Bytes: 100}, "GET", ""},
	} {
		f.do("PUT", "/v1/state/"+subject, large, key)
		bearer := tokenOf(t, subject, c.rate)
		if a := f.do(c.method, "/v1/state/"+subject, c.body, bearer); a.status != 200 {
			t.Errorf("%s: %d %s", subject, a.status, a.body)
		}
		a := f.do("PUT", "/v1/state/refused", strings.Repeat(" ", 900000)+large, bearer)
		a.want(t, 429, "rate_limited")
		a.contains(t, `"retryable":true`)
		if wait := a.header.Get("Retry-After"); len(wait) < 3 {
			t.Errorf("%s: Retry-After is %q", subject, wait)
		}
	}
	f.do("GET", "/v1/state/refused", "", key).want(t, 404, "not_found")
	f.do("GET", "/v1/metrics", "", key).contains(t, "kissvdb_rate_limited_total 3\n")

	// A stream that exceeds the byte rate is throttled but stays connected, and does not affect other
	// requests with the same token.
	bearer := tokenOf(t, "stream", access.Rate{Bytes: 100})
	l := f.listenNow("/v1/stream?since=now", bearer)
	f.do("PUT", "/v1/state/first", large, key)
	for !strings.Contains(l.frame(), "first") {
	}
	f.do("PUT", "/v1/state/second", large, key)
	for range 10 {
		if frame := l.frame(); frame != ": keepalive\n\n" {
			t.Fatalf("beyond its rate, the stream sends %.100s", frame)
		}
	}
	f.do("GET", "/v1/state/refused", "", bearer).want(t, 404, "not_found")
}

// A token's bulk writes may wait for their admission while they hold its slots. Renewals of claims must pass them.
func TestRenewalsPassBulkWritesOfTheirToken(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(c *Config) { c.APIKey, c.RequestTimeout = signingKey, 4*time.Second })
	bearer := tokenOf(t, "worker", access.Rate{Requests: 1000})
	f.do("PUT", "/v1/doc/jobs/1", `{"due":1}`, bearer).contains(t, `"revision":1`)
	request := httptest.NewRequestWithContext(t.Context(), "GET", "/v1/doc", nil)
	request.Header.Set("Authorization", bearer["Authorization"])
	sender, err := f.server.router.auth.identify(request)
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		leave, err := f.server.router.limiter.Enter(t.Context(), sender.token, access.BulkWrites)
		if err != nil {
			t.Fatal(err)
		}
		defer leave()
	}
	f.do("POST", "/v1/doc/jobs/update", `{"filter":{"$id":"1","due":1},"set":{"due":2}}`, bearer).contains(t, `"due":2`)
	f.do("POST", "/v1/doc/jobs/update", `{"filter":{"due":2},"set":{"due":3}}`, bearer).want(t, 429, "rate_limited")
}
