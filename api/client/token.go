package client

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"strings"
)

// credential returns the API key or token for the next request.
func (c *core) credential() string {
	if c.cfg.Token != nil {
		return c.cfg.Token()
	}
	return c.cfg.APIKey
}

// claimsOf returns the claims of a token, or nil for an API key.
func claimsOf(credential string) (claims map[string]json.RawMessage) {
	parts := strings.Split(credential, ".")
	if len(parts) != 3 {
		return nil
	}
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil || json.Unmarshal(payload, &claims) != nil {
		return nil
	}
	return claims
}

// grants returns a string that is equal for credentials that grant the same access: the
// claims of a token, except those that a renewal changes.
func grants(credential string) string {
	claims := claimsOf(credential)
	if claims == nil {
		return credential
	}
	for _, name := range []string{"exp", "iat", "nbf", "jti"} {
		delete(claims, name)
	}
	text, _ := json.Marshal(claims) // Encoding claims that were just decoded cannot fail.
	return string(text)
}

// sameBearer reports whether credentials a and b have the same subject and permissions. The cluster keeps
// idempotency keys separately for each such identity, so a write that is retried under another identity
// could take effect twice.
func sameBearer(a, b string) bool {
	first, second := claimsOf(a), claimsOf(b)
	for _, name := range []string{"sub", "read", "write", "rules"} {
		if !bytes.Equal(first[name], second[name]) {
			return false
		}
	}
	return true
}
