package clients_test

import (
	"bytes"
	"context"
	"errors"
	"hash/crc32"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/api/access"
)

// A mishap is a failure that is injected into one attempt of a request.
type mishap int

const (
	noMishap     mishap = iota
	overRate            // The node's rate limit refuses the request.
	requestLost         // The connection breaks before the node has the request.
	responseLost        // The connection breaks after the node has responded.
	proxyError          // A proxy replaces the node's response with a 503. For a write, the token also expires.
	tooLarge            // A proxy refuses a combined request as too large.
)

// hangUpTime is how long the saboteur waits to see whether a client has closed its connection.
const hangUpTime = 5 * time.Second

// generatedName matches the keys and the values that generateCalls uses. A key begins with "gen-", and a
// value has the form "{key}={number}".
var generatedName = regexp.MustCompile(`gen-[\w-]+(=\d+)?`)

// A saboteur injects failures into the requests of generated calls. It passes one request at a time to the
// node, so that it knows the order of the writes.
type saboteur struct {
	seed      uint64
	tokenFile string // the file with the current token

	mu sync.Mutex
	// plans holds, for each request, the failures to inject into its next attempts.
	plans map[string][]mishap
	// expired holds the pairs of token and idempotency key for which the token is treated as expired.
	expired map[[2]string]bool
	// tokenLife grows with each new token, so that all tokens differ.
	tokenLife time.Duration
	written   map[string][]string // the values written to each key, oldest first
	groups    int
	err       error
}

func newSaboteur(t *testing.T, seed uint64) *saboteur {
	s := &saboteur{
		seed: seed, tokenFile: filepath.Join(t.TempDir(), "token"),
		plans: map[string][]mishap{}, expired: map[[2]string]bool{}, written: map[string][]string{},
	}
	s.renewToken()
	return s
}

func (s *saboteur) sign(life time.Duration) string {
	claims := access.Claims{Read: []string{"state/gen*"}, Write: []string{"state/gen*"}}
	claims.ExpiresAt = jwt.NewNumericDate(time.Now().Add(life))
	token, err := access.Sign(casesKey, claims)
	s.err = errors.Join(s.err, err)
	return token
}

func (s *saboteur) renewToken() {
	s.tokenLife += time.Hour
	token, next := s.sign(s.tokenLife), s.tokenFile+".next"
	s.err = errors.Join(s.err, os.WriteFile(next, []byte(token), 0o600), os.Rename(next, s.tokenFile))
}

// nextMishap returns the failure to inject into the next attempt of a request. It is determined by the seed
// and by the calls in the request.
func (s *saboteur) nextMishap(calls string, shared bool) mishap {
	plan, ok := s.plans[calls]
	if !ok {
		rng := rand.New(rand.NewPCG(s.seed, uint64(crc32.ChecksumIEEE([]byte(calls)))))
		plan = planMishaps(rng, shared)
	}
	if len(plan) == 0 {
		return noMishap
	}
	s.plans[calls] = plan[1:]
	return plan[0]
}

// planMishaps returns the failures to inject into the first attempts of a request. The parameter shared is
// true if the request combines several calls. Such requests are rare, so they are made to fail more often.
func planMishaps(rng *rand.Rand, shared bool) (plan []mishap) {
	if !shared && rng.IntN(3) > 0 {
		return nil
	}
	if shared && rng.IntN(20) == 0 {
		return []mishap{tooLarge}
	}
	kinds := []mishap{overRate, overRate, requestLost, responseLost, proxyError}
	for range rng.IntN(5) {
		plan = append(plan, kinds[rng.IntN(len(kinds))])
	}
	return plan
}

// isOvertaken reports whether a later value than the given value has already been written to the same key.
func (s *saboteur) isOvertaken(value string) bool {
	key, _, isValue := strings.Cut(value, "=")
	return isValue && len(s.written[key]) > 0 && slices.Max(s.written[key]) > value
}

func (s *saboteur) intercept(w http.ResponseWriter, r *http.Request, gateway http.Handler) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	names := generatedName.FindAllString(r.URL.Path+" "+string(body), -1)
	if names == nil {
		gateway.ServeHTTP(w, r)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.ContainsFunc(names, s.isOvertaken) && s.isAbandoned(r) {
		// The client has given up on this request, and has since written a newer value to the same key.
		// Drop the request. Forwarding it would reorder the writes and fail the test, although no client
		// can prevent such a late arrival.
		return
	}
	if isShared(r) {
		s.groups++
	}
	switch s.nextMishap(strings.Join(names, " "), isShared(r)) {
	case noMishap:
		res := s.forward(r, gateway, names)
		maps.Copy(w.Header(), res.Header())
		w.WriteHeader(res.Code)
		_, _ = res.Body.WriteTo(w)
	case overRate:
		refuseOverRate(w, gateway)
	case requestLost:
		panic(http.ErrAbortHandler)
	case responseLost:
		s.forward(r, gateway, names)
		panic(http.ErrAbortHandler)
	case proxyError:
		s.forward(r, gateway, names)
		s.expired[tokenUse(r)] = r.Header.Get("Idempotency-Key") != ""
		s.renewToken()
		w.WriteHeader(http.StatusServiceUnavailable)
	case tooLarge:
		w.WriteHeader(http.StatusRequestEntityTooLarge)
	}
}

// isAbandoned reports whether the client has stopped waiting for r. It releases s.mu meanwhile.
func (s *saboteur) isAbandoned(r *http.Request) bool {
	s.mu.Unlock()
	defer s.mu.Lock()
	select {
	case <-r.Context().Done():
		return true
	case <-time.After(hangUpTime):
		return false
	}
}

func tokenUse(r *http.Request) [2]string {
	return [2]string{r.Header.Get("Idempotency-Key"), r.Header.Get("Authorization")}
}

// forward passes a request to the node, even if the client leaves, and records the values that it writes.
func (s *saboteur) forward(r *http.Request, gateway http.Handler, names []string) *httptest.ResponseRecorder {
	r = r.Clone(context.WithoutCancel(r.Context()))
	if s.expired[tokenUse(r)] {
		r.Header.Set("Authorization", "Bearer "+s.sign(-time.Hour))
	}
	res := httptest.NewRecorder()
	gateway.ServeHTTP(res, r)
	if res.Code != http.StatusOK || res.Header().Get("Idempotency-Replayed") != "" {
		return res
	}
	for _, name := range names {
		if key, _, isValue := strings.Cut(name, "="); isValue {
			s.written[key] = append(s.written[key], name)
		}
	}
	return res
}

// refuseOverRate responds like a node whose rate limit is exceeded. Unlike a real node, it does not ask the
// client to wait for a second before retrying.
func refuseOverRate(w http.ResponseWriter, gateway http.Handler) {
	health := httptest.NewRecorder()
	gateway.ServeHTTP(health, httptest.NewRequest(http.MethodGet, "/v1/health", nil))
	for _, name := range []string{"Kiss-Node", "Kiss-Cluster"} {
		w.Header().Set(name, health.Header().Get(name))
	}
	w.WriteHeader(http.StatusTooManyRequests)
	_, _ = io.WriteString(w, `{"error":"rate_limited","message":"over the rate","retryable":true}`)
}
