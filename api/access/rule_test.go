package access

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

func TestInvalidRules(t *testing.T) {
	const key = "a key of thirty-two bytes, or more"
	for rules, want := range map[string]string{
		`{}`: "rules must be a list",
		`[{"resource":"doc/c","allow":["read"],"filter":{"a":1}}]`:                 "no other members",
		`[{"resource":"doc/c","allow":["read"],"Where":{"a":1}}]`:                  "no other members",
		`[{"resource":"doc/c","allow":["read"],"where":{"a":1,"a":2}}]`:            "rules must be",
		`[{"resource":"doc/c","allow":["read"],"where":null}]`:                     "rules[0]: where must be",
		`[{"resource":"doc/c","allow":["read"],"where":"a"}]`:                      "rules[0]: where must be",
		`[{"resource":"doc/c","allow":["read"],"where":{"a":{"$is":1}}}]`:          "rules[0]: where: unknown operator $is",
		`[{"resource":"doc/c","allow":["read"],"where":{"a":{"$lt":{"$now":0}}}}]`: "$now",
		`[{"resource":"doc/c","allow":["write"]}]`:                                 "rules[0]: allow must",
		`[{"resource":"doc/c"}]`:                                                   "rules[0]: allow must",
		`[null]`:                                                                   "rules[0]: resource must",
		`[{"resource":"*","allow":["read"]}]`:                                      "rules[0]: resource must",
		`[{"resource":"state/a","allow":["read"]}]`:                                "rules[0]: resource must",
	} {
		claims := jwt.MapClaims{"exp": time.Now().Add(time.Hour).Unix(), "rules": json.RawMessage(rules)}
		text, _ := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(key))
		if _, err := NewVerifier(key).Verify(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", rules, err)
		}
	}
}

func TestParseRule(t *testing.T) {
	r, err := ParseRule(` doc/read  read,create {"a b": "read"}`)
	if encoded, _ := json.Marshal(r); err != nil || string(encoded) != `{"resource":"doc/read","allow":["read","create"],"where":{"a b":"read"}}` {
		t.Errorf("%s %v", encoded, err)
	}
	for _, text := range []string{"", "doc/c", `doc/c {"a":1}`, `doc/c read, create`, `doc/c read {a:1}`, `doc/c read {} {}`} {
		if _, err := ParseRule(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}
