package access

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/internal/fault"
)

const (
	// minMilliseconds is the value from which a date is assumed to be in milliseconds. In seconds
	// it is the year 33658.
	minMilliseconds = 1e12
	// leeway is how far the clock of the signer may be ahead for nbf.
	leeway = time.Minute
)

// Claims are the content of a token. Other names in it have no meaning.
type Claims struct {
	Read  []string `json:"read,omitempty"`
	Write []string `json:"write,omitempty"` // includes reading
	Rules []Rule   `json:"rules,omitempty"`
	Rate  Rate     `json:"rate,omitzero"`
	jwt.RegisteredClaims
}

// payload holds the claims of a token by their exact names. Decoding into a struct would
// ignore case.
type payload struct {
	jwt.RegisteredClaims // empty; implements jwt.Claims
	raw                  map[string]json.RawMessage
}

// UnmarshalJSON implements json.Unmarshaler.
func (p *payload) UnmarshalJSON(b []byte) error { return json.Unmarshal(b, &p.raw) }

// identifier is a claim that is a string or a number.
type identifier string

// UnmarshalJSON implements json.Unmarshaler.
func (id *identifier) UnmarshalJSON(b []byte) error {
	if b[0] == '"' {
		return json.Unmarshal(b, (*string)(id))
	}
	return json.Unmarshal(b, (*json.Number)(id))
}

// validate returns the claims if they are valid for an audience; empty = for any. Whether
// the token has expired is left to the caller. An error names the claim.
func (p *payload) validate(audience string) (*Claims, error) {
	var (
		c             Claims
		exp, nbf, iat json.Number
	)
	for _, claim := range []struct {
		name, want string
		into       any
	}{
		{"exp", "a number of seconds", &exp},
		{"nbf", "a number of seconds", &nbf},
		{"iat", "a number of seconds", &iat},
		{"sub", "a string or a number", (*identifier)(&c.Subject)},
		{"jti", "a string or a number", (*identifier)(&c.ID)},
		{"iss", "a string", &c.Issuer},
		{"aud", "a string or a list of strings", &c.Audience},
		{"read", "a list of strings", &c.Read},
		{"write", "a list of strings", &c.Write},
		{"rules", "a list of objects with resource, allow and where, and no other members", &c.Rules},
		{"rate", "an object with positive numbers for any of requests, bytes and streams (a whole number)",
			&c.Rate},
	} {
		if raw, ok := p.raw[claim.name]; ok && json.Unmarshal(raw, claim.into) != nil {
			return nil, errInvalid("%s must be %s", claim.name, claim.want)
		}
	}
	var err error
	if c.ExpiresAt, err = parseDate("exp", exp); err != nil {
		return nil, err
	}
	if c.NotBefore, err = parseDate("nbf", nbf); err != nil {
		return nil, err
	}
	aud, hasAudience := p.raw["aud"]
	switch {
	case c.ExpiresAt == nil:
		return nil, errInvalid("exp is missing")
	case c.NotBefore != nil && time.Until(c.NotBefore.Time) > leeway:
		return nil, fault.New(fault.Unauthorized, "the token is not valid yet: nbf is more than a minute ahead")
	case audience != "" && hasAudience && string(aud) != "null" && !slices.Contains(c.Audience, audience):
		return nil, errInvalid("aud does not contain the TOKEN_AUDIENCE of this cluster")
	}
	return &c, nil
}

// parseDate returns the time of a claim; nil if it is absent.
func parseDate(name string, n json.Number) (*jwt.NumericDate, error) {
	if n == "" {
		return nil, nil
	}
	seconds, err := n.Float64()
	if err != nil || seconds >= minMilliseconds {
		return nil, errInvalid("%s must be in seconds since 1970, not in milliseconds", name)
	}
	return jwt.NewNumericDate(time.Unix(int64(max(seconds, 0)), 0)), nil
}

func errInvalid(format string, args ...any) error {
	return fault.New(fault.Unauthorized, "invalid token: "+format, args...)
}
