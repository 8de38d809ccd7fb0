package client

import (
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

// grants returns a string that is equal for credentials that grant the same access: the
// claims of a token, except those that a renewal changes.
func grants(credential string) string {
	parts := strings.Split(credential, ".")
	if len(parts) != 3 {
		return credential
	}
	var claims map[string]json.RawMessage
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil || json.Unmarshal(payload, &claims) != nil {
		return credential
	}
	for _, name := range []string{"exp", "iat", "nbf", "jti"} {
		delete(claims, name)
	}
	text, _ := json.Marshal(claims) // they were just decoded
	return string(text)
}
