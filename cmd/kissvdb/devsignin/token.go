package devsignin

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

const (
	tokenLifetime   = time.Hour
	refreshLifetime = 30 * 24 * time.Hour
)

// refreshClaims are the claims of a refresh token.
type refreshClaims struct {
	jwt.RegisteredClaims
	User user `json:"user"`
}

// exchange issues tokens for a code or a refresh token.
func (p *Provider) exchange(w http.ResponseWriter, r *http.Request) {
	params := r.PostForm
	if basic, _, _ := r.BasicAuth(); cmp.Or(params.Get("client_id"), basic) != p.clientID {
		refuse(w, http.StatusBadRequest, "invalid_client", "client_id must be "+p.clientID)
		return
	}
	var g grant
	var err error
	switch params.Get("grant_type") {
	case "authorization_code":
		g, err = p.redeemCode(params)
	case "refresh_token":
		g, err = p.redeemRefreshToken(params.Get("refresh_token"))
	default:
		refuse(w, http.StatusBadRequest, "unsupported_grant_type", "grant_type must be authorization_code or refresh_token")
		return
	}
	if err != nil {
		refuse(w, http.StatusBadRequest, "invalid_grant", err.Error())
		return
	}
	tokens, err := p.issue(g)
	if err != nil {
		refuse(w, http.StatusInternalServerError, "server_error", err.Error())
		return
	}
	writeJSON(w, http.StatusOK, tokens)
}

// refuse writes an error of RFC 6749.
func refuse(w http.ResponseWriter, status int, code, description string) {
	writeJSON(w, status, map[string]string{"error": code, "error_description": description})
}

func (p *Provider) redeemCode(params url.Values) (grant, error) {
	g, ok := p.codes.take(params.Get("code"))
	switch {
	case !ok:
		return grant{}, errors.New("the code is unknown, used or expired")
	case params.Get("redirect_uri") != g.redirectURI:
		return grant{}, errors.New("redirect_uri differs from that of the sign-in")
	case challengeOf(params.Get("code_verifier")) != g.challenge:
		return grant{}, errors.New("code_verifier does not match code_challenge")
	}
	return g, nil
}

// challengeOf returns the challenge of RFC 7636 for a verifier, or "" if there is no verifier.
func challengeOf(verifier string) string {
	if verifier == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(verifier))
	return encode(sum[:])
}

func (p *Provider) redeemRefreshToken(token string) (grant, error) {
	var claims refreshClaims
	if err := p.key.unseal(token, &claims); err != nil {
		return grant{}, errors.New("the refresh token has expired, or belongs to a cluster with other data")
	}
	return grant{user: claims.User}, nil
}

// issue returns the response of the token endpoint. The ID token is also the access token.
func (p *Provider) issue(g grant) (map[string]any, error) {
	now := time.Now()
	claims := jwt.MapClaims{
		"iss": p.issuer, "aud": p.clientID, "iat": now.Unix(), "exp": now.Add(tokenLifetime).Unix(),
		"jti": rand.Text(), // A client recognizes a renewal by a different token.
	}
	for name, value := range g.user {
		claims[name] = value
	}
	if g.nonce != "" {
		claims["nonce"] = g.nonce
	}
	token, err := p.key.sign(claims)
	if err != nil {
		return nil, err
	}
	expiry := jwt.RegisteredClaims{ExpiresAt: jwt.NewNumericDate(now.Add(refreshLifetime))}
	refreshToken, err := p.key.seal(refreshClaims{expiry, g.user})
	return map[string]any{
		"token_type": "Bearer", "id_token": token, "access_token": token, "refresh_token": refreshToken,
		"expires_in": tokenLifetime.Seconds(),
	}, err
}

// userInfo answers with the claims of the bearer's token.
func (p *Provider) userInfo(w http.ResponseWriter, r *http.Request) {
	claims := jwt.MapClaims{}
	if err := p.key.verify(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "), claims); err != nil {
		w.Header().Set("WWW-Authenticate", `Bearer error="invalid_token"`)
		refuse(w, http.StatusUnauthorized, "invalid_token", err.Error())
		return
	}
	writeJSON(w, http.StatusOK, claims)
}
