package api

import (
	"cmp"
	"crypto/sha256"
	"crypto/subtle"
	"net/http"
	"path"
	"strings"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// authenticator identifies the sender of a request.
type authenticator struct {
	keys       [][sha256.Size]byte // hashes of the API keys
	tokens     *access.Verifier    // nil = no credentials are required
	missingKey func() error        // fails if no key is configured although the cluster requires one
}

// requiresKey reports whether requests must have a key or a token.
func (c *Config) requiresKey() bool { return c.APIKey != "" || c.PreviousKey != "" || c.TokenKey != "" }

func newAuthenticator(cfg *Config, missingKey func() error) authenticator {
	a := authenticator{missingKey: missingKey}
	for _, key := range []string{cfg.APIKey, cfg.PreviousKey} {
		if key != "" {
			a.keys = append(a.keys, sha256.Sum256([]byte(key)))
		}
	}
	if cfg.requiresKey() {
		a.tokens = access.NewVerifier(cmp.Or(cfg.TokenKey, cfg.APIKey), cfg.PreviousKey)
		a.tokens.Audience = cfg.TokenAudience
	}
	return a
}

// identify returns the bearer of a request. It fails without a valid key or token, unless
// the path is public. A key is sent as Authorization: Bearer KEY or as X-API-Key, a token
// only as the former. A stream also takes a token from the query, because browsers cannot
// set headers there.
func (a *authenticator) identify(r *http.Request) (bearer, error) {
	missing := a.missingKey()
	if a.tokens == nil && missing == nil {
		return bearer{}, nil
	}
	if isPublic(path.Clean(r.URL.EscapedPath())) && isPublic(path.Clean(r.URL.Path)) {
		return bearer{}, nil
	}
	if missing != nil {
		return bearer{}, missing
	}
	// The Authorization header may be for a proxy.
	apiKey := r.Header.Get("X-Api-Key")
	if b, ok := a.match(apiKey); ok {
		return b, nil
	}
	authorization := r.Header.Get("Authorization")
	scheme, credential, ok := strings.Cut(authorization, " ")
	isBearer := ok && strings.EqualFold(scheme, "Bearer")
	if token := queryToken(r); token != "" && !isBearer {
		if !access.IsToken(token) {
			return bearer{}, fault.New(fault.Unauthorized,
				"access_token must be a token, see kissvdb token: the API key is not accepted in a URL")
		}
		return a.verify(token)
	}
	switch {
	case authorization == "" && apiKey == "":
		return bearer{}, fault.New(fault.Unauthorized, "missing authorization header")
	case !isBearer && apiKey == "":
		return bearer{}, fault.New(fault.Unauthorized, "invalid authorization header: Bearer KEY is expected")
	case !isBearer:
		return bearer{}, errWrongKey
	}
	credential = strings.TrimSpace(credential)
	if b, ok := a.match(credential); ok {
		return b, nil
	}
	return a.verify(credential)
}

var errWrongKey = fault.New(fault.Unauthorized, "invalid api key")

// match reports whether text is an API key. It compares hashes, so that timing reveals
// nothing about a key or its length. The principal is only a part of the hash, because it
// is stored.
func (a *authenticator) match(text string) (bearer, bool) {
	if text == "" {
		return bearer{}, false
	}
	sum := sha256.Sum256([]byte(strings.TrimSpace(text)))
	for i := range a.keys {
		if subtle.ConstantTimeCompare(sum[:], a.keys[i][:]) == 1 {
			return bearer{principal: a.keys[i][:8]}, true
		}
	}
	return bearer{}, false
}

func (a *authenticator) verify(text string) (bearer, error) {
	if !access.IsToken(text) {
		return bearer{}, errWrongKey
	}
	token, err := a.tokens.Verify(text)
	if err != nil {
		return bearer{}, err
	}
	return bearer{token: token, principal: token.Principal}, nil
}

// queryToken returns the access_token of a request for a stream. Other routes do not
// accept one, because URLs are often logged.
func queryToken(r *http.Request) string {
	if r.Method != http.MethodGet || r.URL.Path != "/v1/stream" && r.URL.Path != "/v1/events" {
		return ""
	}
	return r.URL.Query().Get("access_token")
}

// isPublic reports whether a path needs no key. It compares whole segments. For the
// router, an encoded slash or dot is not a separator, but a proxy may decode it. So a
// path is public only if both forms are.
func isPublic(cleaned string) bool {
	switch cleaned {
	case "/", "/v1/health", "/livez", "/readyz", "/openapi.yaml", "/docs", "/client.js", "/v2", "/v3":
		return true
	}
	return strings.HasPrefix(cleaned, docsPath) || strings.HasPrefix(cleaned, "/console/")
}

// isCleanPath reports whether an escaped path has no dot segments and no empty segments
// except the last. The router accepts no others, so a path is always routed in the form
// in which it was authorized.
func isCleanPath(escaped string) bool {
	if !strings.Contains(escaped, "//") && !strings.Contains(escaped, "/.") {
		return strings.HasPrefix(escaped, "/")
	}
	trimmed := escaped
	if len(trimmed) > 1 {
		trimmed = strings.TrimSuffix(trimmed, "/")
	}
	return path.Clean(escaped) == trimmed
}
