package grammar

import (
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/api/access"
)

// APIKey is the API key of the nodes under test. Each generated request names a "bearer", the user who
// sends it, and the bearer named "key" authenticates with APIKey.
const APIKey = "key-of-the-nodes-that-get-generated-requests"

// Owners lists the users whose tokens have an access rule for writes, and maps each user's name to a JSON
// path. The rule lets the user write only the items that have the user's name at that path.
var Owners = map[string]string{"ann": "owner", "bob": "from.id"}

// Unruled is the collection in which the users' writes are not restricted by an access rule.
const Unruled = "w"

// Visitor is the user who sends no credential. The set "app" is public on the nodes that get such requests.
const Visitor = "visitor"

// Guest is the user who has no grant, and reads documents through the gate of the set "app".
const Guest = "guest"

// Stranger is the user who has no grant, and whose set "own" leaves most names to the public set.
const Stranger = "stranger"

// Token returns the credential of the user named bearer:
//
//   - The user "key" gets APIKey, and Visitor gets "".
//   - A user in Owners gets a token that may write keys, SQL, the collection Unruled, and the user's own items.
//     It may also call the statement set "app".
//   - Guest gets a token that may only call the statement set "app", and Stranger one for the set "own".
//   - A user whose name is a filter in JSON gets a token that may only read the items that match it.
//   - Any other user gets a token that may only read the items of the user "ann".
func Token(bearer string, rate access.Rate) (string, error) {
	switch bearer {
	case "key":
		return APIKey, nil
	case Visitor:
		return "", nil
	}
	claims := access.Claims{Rate: rate}
	claims.Subject, claims.ExpiresAt = bearer, jwt.NewNumericDate(time.Now().AddDate(1, 0, 0))
	if set, ok := map[string]string{Guest: "app", Stranger: "own"}[bearer]; ok {
		claims.SQL.Set = set
		return access.Sign(APIKey, claims)
	}
	allow, where := []string{"read"}, `{"owner":"ann"}`
	if strings.HasPrefix(bearer, "{") {
		where = bearer
	}
	if path, ok := Owners[bearer]; ok {
		claims.Write = []string{"state/*", "sql", "doc/" + Unruled, "vector/" + Unruled}
		claims.SQL.Set = "app"
		allow = append(allow, "create", "update", "delete")
		where = `{"` + path + `":"` + bearer + `"}`
	}
	for _, resource := range []string{"doc/*", "vector/*"} {
		claims.Rules = append(claims.Rules, access.Rule{Resource: resource, Allow: allow, Where: []byte(where)})
	}
	return access.Sign(APIKey, claims)
}
