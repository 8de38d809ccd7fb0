package grammar

import (
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/api/access"
)

// APIKey is the API key of the nodes under test. Requests whose bearer is named "key" send it.
const APIKey = "key-of-the-nodes-that-get-generated-requests"

// Owners maps the name of each bearer with a write rule to a JSON path. The rule matches the items that
// have the bearer's name at that path.
var Owners = map[string]string{"ann": "owner", "bob": "from.id"}

// Unruled is the collection that all bearers may write without a rule.
const Unruled = "w"

// Token returns the credential of the named bearer. The bearer "key" gets APIKey. The bearers in Owners may
// write keys, SQL, the collection Unruled, and their own items. Any other bearer may only read the items of
// "ann".
func Token(bearer string, rate access.Rate) (string, error) {
	if bearer == "key" {
		return APIKey, nil
	}
	claims := access.Claims{Rate: rate}
	claims.Subject, claims.ExpiresAt = bearer, jwt.NewNumericDate(time.Now().AddDate(1, 0, 0))
	allow, where := []string{"read"}, `{"owner":"ann"}`
	if path, ok := Owners[bearer]; ok {
		claims.Write = []string{"state/*", "sql", "doc/" + Unruled, "vector/" + Unruled}
		allow = append(allow, "create", "update", "delete")
		where = `{"` + path + `":"` + bearer + `"}`
	}
	for _, resource := range []string{"doc/*", "vector/*"} {
		claims.Rules = append(claims.Rules, access.Rule{Resource: resource, Allow: allow, Where: []byte(where)})
	}
	return access.Sign(APIKey, claims)
}
