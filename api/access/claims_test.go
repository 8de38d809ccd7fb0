package access

import (
	"encoding/json"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// verifyWith signs and verifies a token. By default the token may read doc/a for an hour; the claims in the
// "changed" argument override these defaults.
func verifyWith(t *testing.T, audience string, changed jwt.MapClaims) (*Token, error) {
	t.Helper()
	claims := jwt.MapClaims{"exp": time.Now().Unix() + 3600, "read": []string{"doc/a"}}
	maps.Copy(claims, changed)
	text, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(key))
	if err != nil {
		t.Fatal(err)
	}
	v := NewVerifier(key)
	v.Audience = audience
	return v.Verify(text)
}

func TestClaims(t *testing.T) {
	now := time.Now().Unix()
	for _, tt := range []struct {
		audience string
		claims   jwt.MapClaims
		refusal  string // the expected error text, or empty if the token is valid
	}{
		{"", jwt.MapClaims{"exp": now * 1000}, "exp must be in seconds"},
		{"", jwt.MapClaims{"exp": 1e12}, "exp must be in seconds"},
		{"", jwt.MapClaims{"exp": json.Number("1e999")}, "exp must be in seconds"},
		{"", jwt.MapClaims{"exp": 1e12 - 1}, ""},
		{"", jwt.MapClaims{"exp": float64(now) + 3600.5}, ""},
		{"", jwt.MapClaims{"exp": -1e30}, "has expired"},
		{"", jwt.MapClaims{"exp": now - 1}, "has expired"},
		{"", jwt.MapClaims{"exp": "tomorrow"}, "exp must be a number"},
		{"", jwt.MapClaims{"exp": nil, "EXP": now + 3600}, "exp is missing"},
		{"", jwt.MapClaims{"nbf": now + 59}, ""},
		{"", jwt.MapClaims{"nbf": now + 600}, "nbf"},
		{"", jwt.MapClaims{"nbf": now * 1000}, "nbf must be in seconds"},
		{"", jwt.MapClaims{"iat": now + 600}, ""},
		{"", jwt.MapClaims{"sub": 7, "jti": 8}, ""},
		{"", jwt.MapClaims{"sub": nil, "jti": nil, "nbf": nil, "write": nil}, ""},
		{"", jwt.MapClaims{"sub": true}, "sub must"},
		{"", jwt.MapClaims{"jti": []int{1}}, "jti must"},
		{"", jwt.MapClaims{"read": "doc/a"}, "read must"},
		{"", jwt.MapClaims{"write": []int{1}}, "write must"},
		{"", jwt.MapClaims{"READ": []string{"*"}, "Write": []string{"*"}, "wRITE": 1, "Sub": true}, ""},
		{"", jwt.MapClaims{"aud": "other"}, ""},
		{"db", nil, ""},
		{"db", jwt.MapClaims{"aud": "db"}, ""},
		{"db", jwt.MapClaims{"aud": []string{"other", "db"}}, ""},
		{"db", jwt.MapClaims{"aud": "db2"}, "aud does not"},
		{"db", jwt.MapClaims{"aud": []string{}}, "aud does not"},
		{"db", jwt.MapClaims{"aud": 1}, "aud must"},
	} {
		token, err := verifyWith(t, tt.audience, tt.claims)
		switch {
		case tt.refusal != "":
			if !fault.Is(err, fault.Unauthorized) || !strings.Contains(err.Error(), tt.refusal) {
				t.Errorf("%v: %v, want %q", tt.claims, err, tt.refusal)
			}
		case err != nil:
			t.Errorf("%v: %v", tt.claims, err)
		case !token.MayRead(Documents("a")) || token.MayRead(SQL):
			t.Errorf("%v grants %+v", tt.claims, token)
		}
	}
}

// TestNumericSubjects checks that two numeric subjects stay distinct even if they round to the same
// float64.
func TestNumericSubjects(t *testing.T) {
	a, errA := verifyWith(t, "", jwt.MapClaims{"sub": uint64(1 << 60)})
	b, errB := verifyWith(t, "", jwt.MapClaims{"sub": uint64(1<<60 + 1)})
	if errA != nil || errB != nil || string(a.Principal) == string(b.Principal) {
		t.Errorf("%+v, %v and %+v, %v", a, errA, b, errB)
	}
}
