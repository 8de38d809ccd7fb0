package client

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"strings"
)

// claims holds the claims of a token. It is nil for an API key.
type claims map[string]any

// claimsOf decodes the claims of a credential without verifying them. Numbers keep their text.
func claimsOf(credential string) (c claims) {
	parts := strings.Split(credential, ".")
	if len(parts) != 3 {
		return nil
	}
	payload, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(parts[1], "="))
	if err != nil {
		return nil
	}
	decoder := json.NewDecoder(bytes.NewReader(payload))
	decoder.UseNumber()
	if decoder.Decode(&c) != nil {
		return nil
	}
	return c
}

// sql returns the claim "sql", or nil if that claim is not an object.
func (c claims) sql() map[string]any {
	sql, _ := c["sql"].(map[string]any)
	return sql
}

// user returns a string that is equal for the credentials of one user. All API keys count as one user.
func (c claims) user() string {
	if c == nil {
		return ""
	}
	var rules any
	if c["sub"] == nil { // Without a subject, the rules say whose items a request changes.
		rules = c["rules"]
	}
	return canonical(c["iss"], c["sub"], c.sql()["set"], c.sql()["params"], rules)
}

// permissions returns a string that is equal for credentials that may read and write the same items.
func (c claims) permissions() string { return canonical(c["read"], c["write"], c["rules"]) }

// grants returns a string that is equal for credentials that grant the same access: the claims of a token,
// except those that only date or identify the token.
func grants(credential string) string {
	c := claimsOf(credential)
	if c == nil {
		return credential
	}
	for _, name := range []string{
		"exp", "iat", "nbf", "jti",
		"auth_time", "nonce", "at_hash", "c_hash", "s_hash", "rt_hash", // OpenID Connect
		"uti", "aio", "rh", // Microsoft Entra
		"origin_jti", "event_id", // Amazon Cognito
	} {
		delete(c, name)
	}
	return canonical(c)
}

// canonical returns decoded JSON values as text, with the members of objects sorted.
func canonical(values ...any) string {
	text, _ := json.Marshal(values) // Encoding values that were just decoded cannot fail.
	return string(text)
}

// A situation describes a call whose credential was refused.
type situation struct {
	// writingCall is set for a write that contains an SQL CALL.
	writingCall bool
	// unknown is set if an attempt may have taken effect.
	unknown bool
}

// allows reports whether the call may continue with the fresh credential.
func (s situation) allows(refused, fresh string) bool {
	if refused == "" || fresh == "" || fresh == refused {
		return false
	}
	before, after := claimsOf(refused), claimsOf(fresh)
	switch {
	case before.user() != after.user():
		return false
	// The cluster keeps idempotency keys separately for each set of permissions, so the write could take effect twice.
	case s.unknown && before.permissions() != after.permissions():
		return false
	// Unless the claim "sql" lists the values that the statement takes from the token, any claim may be such a value.
	case s.writingCall && (before.sql() == nil || after.sql() == nil):
		return grants(refused) == grants(fresh)
	}
	return true
}
