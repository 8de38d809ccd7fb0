package devsignin

import (
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	// maxNameBytes is the limit that OpenID Connect sets for the claim sub.
	maxNameBytes = 255
	// maxClaimsBytes keeps a token within the usual limits of a header.
	maxClaimsBytes = 4096
)

// A user holds the claims that describe a person. Their values stay JSON, so that no number is rounded.
type user map[string]json.RawMessage

// parseUser returns the user with the given name, and with the claims in a JSON object, which may be empty. The name
// is the claim sub, and the default of the claim name.
func parseUser(name, claims string) (user, error) {
	name = strings.TrimSpace(name)
	claims = cmp.Or(strings.TrimSpace(claims), "{}")
	switch {
	case name == "":
		return nil, errors.New("the name is empty")
	case len(name) > maxNameBytes || !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl):
		return nil, fmt.Errorf("the name must be one line of at most %d bytes", maxNameBytes)
	case len(claims) > maxClaimsBytes:
		return nil, fmt.Errorf("the claims have more than %d bytes", maxClaimsBytes)
	}
	var u user
	// Like the nodes, IsValid refuses duplicate names and invalid UTF-8.
	if !jsontext.Value(claims).IsValid() || json.Unmarshal([]byte(claims), &u) != nil || u == nil {
		return nil, errors.New(`the claims must be a JSON object, such as {"email": "ana@example.com"}`)
	}
	for _, reserved := range []string{"sub", "iss", "aud", "azp", "exp", "nbf", "iat", "jti", "nonce"} {
		if u[reserved] != nil {
			return nil, fmt.Errorf("only the provider can set the claim %s", reserved)
		}
	}
	u["sub"], _ = json.Marshal(name) // Every string can be encoded.
	if u["name"] == nil {
		u["name"] = u["sub"]
	}
	return u, nil
}
