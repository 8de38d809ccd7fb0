// Package devsignin is the OpenID provider of "kissvdb dev --app". It signs in anybody under any name, and therefore
// deals only with pages on this machine. It has the authorization code flow with PKCE, and refresh tokens.
//
//	provider.go   the routes, and who may use them
//	authorize.go  signing in and out in the browser
//	page.go       the pages that the user sees
//	user.go       the name and the claims that a user types
//	codes.go      the authorization codes that await their exchange
//	token.go      the routes that issue and read tokens
//	key.go        the signing key
package devsignin

import (
	"encoding/json"
	"net/http"
	"net/url"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
)

// maxBodyBytes limits the body of a request.
const maxBodyBytes = 64 << 10

// A Provider serves one client. Its tokens depend only on its key, so they outlive a restart.
type Provider struct {
	issuer   string
	clientID string
	key      *key
	codes    codes
	routes   *http.ServeMux
}

// New returns a provider that is reached at the URL issuer. privateKey is a result of NewKey.
func New(issuer, clientID string, privateKey []byte) (*Provider, error) {
	k, err := parseKey(privateKey)
	if err != nil {
		return nil, err
	}
	p := &Provider{issuer: issuer, clientID: clientID, key: k, routes: http.NewServeMux()}
	p.routes.HandleFunc("GET /{$}", p.describe)
	p.routes.HandleFunc("/authorize", p.authorize)
	p.routes.HandleFunc("/logout", p.logout)
	p.routes.Handle("/.well-known/openid-configuration", forScripts(p.discover))
	p.routes.Handle("/keys", forScripts(p.publishKeys))
	p.routes.Handle("/token", forScripts(p.exchange))
	p.routes.Handle("/userinfo", forScripts(p.userInfo))
	return p, nil
}

// ServeHTTP implements http.Handler. It refuses other host names, because any site can point its name at loopback.
func (p *Provider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if _, ok := parseLoopback("http://" + r.Host); !ok {
		showMessage(w, http.StatusBadRequest, "This provider answers only under a loopback address, such as "+p.issuer+".")
		return
	}
	r.Body = http.MaxBytesReader(w, r.Body, maxBodyBytes)
	if err := r.ParseForm(); err != nil {
		showMessage(w, http.StatusBadRequest, "The request cannot be read: "+err.Error()+".")
		return
	}
	p.routes.ServeHTTP(w, r)
}

// parseLoopback parses the address of a page, and reports whether the page is on this machine.
func parseLoopback(address string) (*url.URL, bool) {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.User != nil {
		return nil, false
	}
	return u, settings.IsLoopback(u.Hostname())
}

// forScripts lets the scripts of pages on this machine call a route.
func forScripts(route http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		origin := r.Header.Get("Origin")
		if _, ok := parseLoopback(origin); ok {
			w.Header().Set("Access-Control-Allow-Origin", origin)
			w.Header().Set("Access-Control-Allow-Credentials", "true")
			w.Header().Set("Access-Control-Allow-Headers", r.Header.Get("Access-Control-Request-Headers"))
		}
		if r.Method == http.MethodOptions {
			w.WriteHeader(http.StatusNoContent)
			return
		}
		route(w, r)
	}
}

func (p *Provider) describe(w http.ResponseWriter, _ *http.Request) {
	showMessage(w, http.StatusOK, "A page signs its users in here with the issuer "+p.issuer+" and the client id "+p.clientID+".")
}

func (p *Provider) discover(w http.ResponseWriter, _ *http.Request) {
	writeJSON(w, http.StatusOK, map[string]any{
		"issuer":                                p.issuer,
		"authorization_endpoint":                p.issuer + "/authorize",
		"end_session_endpoint":                  p.issuer + "/logout",
		"jwks_uri":                              p.issuer + "/keys",
		"token_endpoint":                        p.issuer + "/token",
		"userinfo_endpoint":                     p.issuer + "/userinfo",
		"response_types_supported":              []string{"code"},
		"grant_types_supported":                 []string{"authorization_code", "refresh_token"},
		"subject_types_supported":               []string{"public"},
		"code_challenge_methods_supported":      []string{"S256"},
		"id_token_signing_alg_values_supported": []string{"RS256"},
		"token_endpoint_auth_methods_supported": []string{"none"},
	})
}

func (p *Provider) publishKeys(w http.ResponseWriter, _ *http.Request) {
	writeJSON(w, http.StatusOK, map[string]any{"keys": []any{p.key.public()}})
}

func writeJSON(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // It fails only if the client has left.
}
