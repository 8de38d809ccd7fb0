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

// authorizer finds out who sent a request.
type authorizer struct {
	keys        [][sha256.Size]byte // hashes of the API keys
	tokens      *access.Verifier    // nil = nothing is required
	checkKeySet func() error        // returns an error if no key is configured although the cluster requires one
}

// bearer is who sent a request.
type bearer struct {
	token     *access.Token // nil = there are no limits
	principal []byte        // identifies the bearer in stored data; nil = no key is required
}

func newAuthorizer(cfg *Config, missing func() error) authorizer {
	a := authorizer{checkKeySet: missing}
	for _, key := range []string{cfg.APIKey, cfg.PreviousKey} {
		if key != "" {
			a.keys = append(a.keys, sha256.Sum256([]byte(key)))
		}
	}
	if len(a.keys) > 0 || cfg.TokenKey != "" {
		a.tokens = access.NewVerifier(cmp.Or(cfg.TokenKey, cfg.APIKey), cfg.PreviousKey)
		a.tokens.Audience = cfg.TokenAudience
	}
	return a
}

// identify returns the bearer of a request. It fails without a right key or token, unless
// the path is open. A key is sent as Authorization: Bearer KEY or as X-API-Key, a token
// only as the former. A stream also takes a token from the query, because browsers cannot
// set headers there.
func (a *authorizer) identify(r *http.Request) (bearer, error) {
	missing := a.checkKeySet()
	if a.tokens == nil && missing == nil || openPath(path.Clean(r.URL.EscapedPath())) && openPath(path.Clean(r.URL.Path)) {
		return bearer{}, nil
	}
	if missing != nil {
		return bearer{}, missing
	}
	// The Authorization header may be for a proxy.
	own := r.Header.Get("X-Api-Key")
	if by, ok := a.match(own); ok {
		return by, nil
	}
	given := r.Header.Get("Authorization")
	scheme, credential, ok := strings.Cut(given, " ")
	isBearer := ok && strings.EqualFold(scheme, "Bearer")
	if token := queryToken(r); token != "" && !isBearer {
		if !access.IsToken(token) {
			return bearer{}, fault.New(fault.Unauthorized, "access_token must be a token, see kissvdb token: the API key is not accepted in a URL")
		}
		return a.verify(token)
	}
	switch {
	case given == "" && own == "":
		return bearer{}, fault.New(fault.Unauthorized, "missing authorization header")
	case !isBearer && own == "":
		return bearer{}, fault.New(fault.Unauthorized, "invalid authorization header: Bearer KEY is expected")
	case !isBearer:
		return bearer{}, errWrongKey
	}
	credential = strings.TrimSpace(credential)
	if by, ok := a.match(credential); ok {
		return by, nil
	}
	return a.verify(credential)
}

var errWrongKey = fault.New(fault.Unauthorized, "invalid api key")

// match reports whether a text is an API key. Hashes are compared, so that the time does
// not reveal anything about a key or its length. The hash also identifies the users of
// the key: only a part of it, because it is stored.
func (a *authorizer) match(text string) (by bearer, ok bool) {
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

func (a *authorizer) verify(text string) (bearer, error) {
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

// openPath reports whether a path needs no key. It compares whole segments. For the
// router, an encoded slash or dot is not a separator, but a proxy may decode it. So a
// path is open only if both forms are.
func openPath(cleaned string) bool {
	switch cleaned {
	case "/", "/v1/health", "/livez", "/readyz", "/openapi.yaml", "/docs", "/client.js":
		return true
	}
	return strings.HasPrefix(cleaned, docsPath) || strings.HasPrefix(cleaned, "/console/")
}

// cleanPath reports whether an escaped path has no dot segments and no empty segments
// except the last. The router accepts no others, so a path is always routed in the form
// in which it was authorized.
func cleanPath(escaped string) bool {
	if !strings.Contains(escaped, "//") && !strings.Contains(escaped, "/.") {
		return strings.HasPrefix(escaped, "/")
	}
	trimmed := escaped
	if len(trimmed) > 1 {
		trimmed = strings.TrimSuffix(trimmed, "/")
	}
	return path.Clean(escaped) == trimmed
}
