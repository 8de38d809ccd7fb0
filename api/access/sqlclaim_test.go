package access

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// malformedSQLClaims pairs each claim with a part of its error.
var malformedSQLClaims = [][2]string{
	{`{"set":7}`, "sql must be"},
	{`{"set":""}`, "1 to 255 bytes"},
	{`{"set":"a","set":"b"}`, "sql must be"},
	{`{"set":"a","param":{}}`, "no other members"},
	{`{"set":"a","statements":{}}`, "cannot be combined"},
	{`{"set":"a","params":{"me":7}}`, `"me" in params must begin with _`},
	{`{"statements":["SELECT 1"]}`, "sql must be"},
	{`{"statements":{"a":1}}`, "sql must be"},
	{`{"statements":{"a":"SELECT 1","a":"SELECT 2"}}`, "distinct names"},
	{`{"statements":{"a":"SELECT 1"},"Params":{}}`, "no other members"},
	{`{"statements":{"":"SELECT 1"}}`, `name ""`},
	{`{"statements":{"_a":"SELECT 1"}}`, `name "_a"`},
	{`{"statements":{"a\n":"SELECT 1"}}`, `name "a\n"`},
	{`{"statements":{"é":"SELECT 1"}}`, `name "é"`},
	{`{"statements":{"a":null}}`, "but has 0"},
	{`{"statements":{"a":"; -- nothing"}}`, "but has 0"},
	{`{"statements":{"a":"SELECT 1; SELECT 2"}}`, "but has 2"},
	{`{"statements":{"a":"SELECT '"}}`, "quoted text"},
	{`{"statements":{"a":"SELECT 1"},"params":[7]}`, "params must be a JSON object"},
	{`{"statements":{"a":"SELECT :me"},"params":{"me":7}}`, `"me" in params must begin with _`},
	{`{"statements":{"a":"SELECT :_me"},"params":{":_me":7}}`, `":_me" in params must begin with _`},
	{`{"statements":{"a":"SELECT :_me"},"params":{"_me":[7]}}`, `"_me" in params: unsupported`},
	{`{"statements":{"a":"SELECT :_me"},"params":{"_me":7,"_me":8}}`, "distinct names"},
}

func TestMalformedSQLClaims(t *testing.T) {
	for _, tt := range malformedSQLClaims {
		_, err := verifyWith(t, "", jwt.MapClaims{"sub": "7", "sql": json.RawMessage(tt[0])})
		if !fault.Is(err, fault.Unauthorized) || !strings.Contains(err.Error(), tt[1]) {
			t.Errorf("%s: %v, want %q", tt[0], err, tt[1])
		}
	}
}

func TestSQLClaimWithoutStatementsIsIgnored(t *testing.T) {
	for _, claim := range []string{
		`null`, `true`, `"admin"`, `["statements"]`, `{}`, `{"params":1,"a":1,"a":2}`, `{"statements":null}`,
		`{"statements":{}}`, `{"Statements":{"a":"SELECT 1"}}`,
	} {
		token, err := verifyWith(t, "", jwt.MapClaims{"sql": json.RawMessage(claim)})
		if err != nil || token.HasStatements() || !token.MayRead(Documents("a")) {
			t.Errorf("%s: %+v, %v", claim, token, err)
		}
	}
}

func TestStatementsNeedSubject(t *testing.T) {
	for _, claim := range []string{`{"statements":{"a":"SELECT ';'; -- end"},"params":null}`, `{"set":"app"}`} {
		for subject, valid := range map[any]bool{nil: false, "": false, "ann": true, 0: true} {
			token, err := verifyWith(t, "", jwt.MapClaims{"sub": subject, "sql": json.RawMessage(claim)})
			if token.HasStatements() != valid || !valid && !strings.Contains(err.Error(), "sub is missing") {
				t.Errorf("%s with sub %#v: %v", claim, subject, err)
			}
		}
	}
}

// FuzzSQLClaim checks that a value from a request reaches only the parameters that have its name, and never a parameter
// that begins with an underscore.
func FuzzSQLClaim(f *testing.F) {
	for _, tt := range malformedSQLClaims {
		f.Add(tt[0], "me")
	}
	for _, sql := range []string{"SELECT :_me, ?1", "SELECT @a, $_me, :a, #_me", "SELECT $_me::a(b), ':a' /* ? */"} {
		for _, name := range []string{"a", "1", "_me", "$_me"} {
			f.Add(`{"params":{"_me":7},"statements":{"s":"`+sql+`"}}`, name)
		}
	}
	f.Fuzz(func(t *testing.T, text, name string) {
		var claim SQLClaim
		if json.Unmarshal([]byte(text), &claim) != nil {
			return
		}
		_, statements, err := claim.parse("")
		if err != nil {
			return
		}
		marker := text + " is too short to contain this value"
		sent, err := json.Marshal(map[string]string{name: marker})
		if err != nil {
			return
		}
		for _, s := range statements {
			bound, err := s.Bind(sent)
			if err != nil {
				continue
			}
			values := slices.Collect(bound.Params.All)
			for i, param := range syntax.ParamNames(string(bound.SQL)) {
				fromBearer := string(values[i].Bytes) == marker
				if fromBearer == (param[1] == '_') || fromBearer && param[1:] != name {
					t.Fatalf("%s of %q is %+v", param, bound.SQL, values[i])
				}
			}
		}
	})
}
