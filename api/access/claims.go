package access

import (
	"encoding/json"
	"encoding/json/jsontext"
	"slices"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/internal/fault"
)

const (
	// minMilliseconds is the smallest timestamp that is assumed to be in milliseconds by mistake. Read as
	// seconds, it would be in the year 33658.
	minMilliseconds = 1e12
	// leeway is the clock skew that is tolerated when the nbf (not before) claim is checked.
	leeway = time.Minute
)

// Claims are the JWT claims of a token. Any other claims in a token are ignored.
type Claims struct {
	Read  []string `json:"read,omitempty"`
	Write []string `json:"write,omitempty"` // Write access implies read access.
	Rules []Rule   `json:"rules,omitempty"`
	SQL   SQLClaim `json:"sql,omitzero"`
	Rate  Rate     `json:"rate,omitzero"`
	jwt.RegisteredClaims
}

// payload holds the claims of a token in a map, so that their names are matched exactly. A struct is not
// used, because encoding/json matches struct fields case-insensitively.
type payload struct {
	// RegisteredClaims stays empty. It is embedded only to implement jwt.Claims.
	jwt.RegisteredClaims
	raw  map[string]json.RawMessage
	text jsontext.Value // the whole object
}

// UnmarshalJSON implements json.Unmarshaler.
func (p *payload) UnmarshalJSON(b []byte) error {
	p.text = slices.Clone(b)
	return json.Unmarshal(b, &p.raw)
}

// identifier is a claim that is a string or a number.
type identifier string

// UnmarshalJSON implements json.Unmarshaler.
func (id *identifier) UnmarshalJSON(b []byte) error {
	if b[0] == '"' {
		return json.Unmarshal(b, (*string)(id))
	}
	return json.Unmarshal(b, (*json.Number)(id))
}

// field describes a claim: its name, its form as errors describe it, and a pointer to the variable that receives it.
type field struct {
	name, want string
	into       any
}

func (p *payload) decode(fields []field) error {
	for _, f := range fields {
		if raw, ok := p.raw[f.name]; ok && json.Unmarshal(raw, f.into) != nil {
			return errInvalid("%s must be %s", f.name, f.want)
		}
	}
	return nil
}

var errExpired = fault.New(fault.Unauthorized, "the token has expired")

// registered decodes the claims of RFC 7519, and checks that the token is valid at this time.
func (p *payload) registered() (*jwt.RegisteredClaims, error) {
	var (
		c             jwt.RegisteredClaims
		exp, nbf, iat json.Number
	)
	err := p.decode([]field{
		{"exp", "a number of seconds", &exp},
		{"nbf", "a number of seconds", &nbf},
		{"iat", "a number of seconds", &iat},
		{"sub", "a string or a number", (*identifier)(&c.Subject)},
		{"jti", "a string or a number", (*identifier)(&c.ID)},
		{"iss", "a string", &c.Issuer},
		{"aud", "a string or a list of strings", &c.Audience},
	})
	if err != nil {
		return nil, err
	}
	if c.ExpiresAt, err = parseDate("exp", exp); err != nil {
		return nil, err
	}
	if c.NotBefore, err = parseDate("nbf", nbf); err != nil {
		return nil, err
	}
	switch {
	case c.ExpiresAt == nil:
		return nil, errInvalid("exp is missing")
	case c.NotBefore != nil && time.Until(c.NotBefore.Time) > leeway:
		return nil, fault.New(fault.Unauthorized, "the token is not valid yet: nbf is more than a minute ahead")
	case !time.Now().Before(c.ExpiresAt.Time):
		return nil, errExpired
	}
	return &c, nil
}

// validate decodes and checks the claims of one of the cluster's own tokens. If audience is not empty and the token
// has an aud claim, that claim must contain audience. An error names the invalid claim.
func (p *payload) validate(audience string) (*Claims, error) {
	registered, err := p.registered()
	if err != nil {
		return nil, err
	}
	c := Claims{RegisteredClaims: *registered}
	err = p.decode([]field{
		{"read", "a list of strings", &c.Read},
		{"write", "a list of strings", &c.Write},
		{"rules", "a list of objects with resource, allow and where, and no other members", &c.Rules},
		{"sql", "an object with either set, which is a name of 1 to 255 bytes, or statements, which maps distinct names " +
			"to strings, with optional params, and no other members", &c.SQL},
		{"rate", "an object with positive numbers for any of requests, bytes and streams (a whole number)",
			&c.Rate},
	})
	if err != nil {
		return nil, err
	}
	aud, hasAudience := p.raw["aud"]
	switch {
	case (c.SQL.Set != "" || len(c.SQL.Statements) > 0) && c.Subject == "":
		// Bearers whose tokens differ only in the claim sql would otherwise share their idempotency keys.
		return nil, errInvalid("sub is missing or empty, but a token with SQL statements needs it")
	case audience != "" && hasAudience && string(aud) != "null" && !slices.Contains(c.Audience, audience):
		return nil, errInvalid("aud does not contain the TOKEN_AUDIENCE of this cluster")
	}
	return &c, nil
}

// parseDate converts n, the value of the named claim in Unix seconds, to a time. It returns nil if n is
// empty.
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
