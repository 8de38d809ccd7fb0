package api

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"net/http"
	"path"
	"strings"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// authenticator identifies the sender of a request.
type authenticator struct {
	keys [][sha256.Size]byte // hashes of the API keys
	// tokens verifies tokens. It is nil if no credentials are required.
	tokens *access.Verifier
	// provider is nil if sign-in is off.
	provider *providerKeys
	// missingKey returns an error if the cluster requires an API key, but this node has none configured.
	missingKey func() error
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
		if cfg.SignIn != nil {
			a.acceptProvider(cfg)
		}
	}
	return a
}

// identify authenticates r and returns its sender. It fails without a valid key or token, unless the path
// is public. Both keys and tokens can be sent as "Authorization: Bearer ...", and a key also as X-API-Key.
// An event stream also accepts a token in the query string, because a browser's EventSource cannot set
// headers.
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
	return a.authenticate(r)
}

// authenticate returns the holder of the key or token in r, whatever its path is. The node must have an API key.
func (a *authenticator) authenticate(r *http.Request) (bearer, error) {
	// Check X-API-Key first, because the Authorization header may be meant for a proxy.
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
		return a.verify(r.Context(), token)
	}
	switch {
	case authorization == "" && apiKey == "":
		return bearer{}, errNoCredential
	case !isBearer && apiKey == "":
		return bearer{}, fault.New(fault.Unauthorized, "invalid authorization header: Bearer KEY is expected")
	case !isBearer:
		return bearer{}, errWrongKey
	}
	credential = strings.TrimSpace(credential)
	if b, ok := a.match(credential); ok {
		return b, nil
	}
	return a.verify(r.Context(), credential)
}

var (
	errNoCredential = fault.New(fault.Unauthorized, "missing authorization header")
	errWrongKey     = fault.New(fault.Unauthorized, "invalid api key")
	errOpaque       = fault.New(fault.Unauthorized, "invalid api key, or an opaque token: a provider's token must be a signed JWT, "+
		"such as the ID token or an access token that was requested for OIDC_AUDIENCE")
)

// match reports whether text is one of the API keys. It compares hashes, so that timing reveals nothing
// about a key or its length. The returned bearer is identified by only the first 8 bytes of the hash,
// because this identifier (the principal) ends up in stored data.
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

func (a *authenticator) verify(ctx context.Context, text string) (bearer, error) {
	if !access.IsToken(text) {
		if a.provider != nil {
			return bearer{}, errOpaque
		}
		return bearer{}, errWrongKey
	}
	token, err := a.tokens.Verify(text)
	if errors.Is(err, access.ErrUnknownKey) {
		token, err = a.provider.verifyAfterFetch(ctx, a.tokens, text)
	}
	if err != nil {
		return bearer{}, err
	}
	return bearer{token: token, principal: token.Principal}, nil
}

// queryToken returns the access_token query parameter if r requests an event stream. Other routes do not
// accept the parameter, because URLs are often logged.
func queryToken(r *http.Request) string {
	if r.Method != http.MethodGet || r.URL.Path != "/v1/stream" && r.URL.Path != "/v1/events" {
		return ""
	}
	return r.URL.Query().Get("access_token")
}

// isPublic reports whether the cleaned path is served without authentication. It compares whole segments.
// The router does not treat a percent-encoded slash or dot as special, but a proxy may decode it, so a
// request is public only if both its escaped and its decoded path are public.
func isPublic(cleaned string) bool {
	switch cleaned {
	case "/", "/v1/health", "/livez", "/readyz", "/openapi.yaml", "/docs", "/client.js", "/v2", "/v3":
		return true
	}
	return strings.HasPrefix(cleaned, docsPath) || strings.HasPrefix(cleaned, "/console/")
}

// isCleanPath reports whether an escaped path has no dot segments and no empty segments except the last.
// The router rejects all other paths, so a path is always routed in the form in which it was authorized.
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
