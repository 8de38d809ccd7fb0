package access

import (
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// textProblems maps texts to a part of their error, which is empty if the text is valid.
var textProblems = map[string]string{
	"-- all\nselect ';';":                            "",
	"SELECT :a; DELETE FROM t; VALUES (:_sub)":       "",
	"WITH x AS (SELECT 1) DELETE FROM t; SELECT 1":   "",
	"WITH x AS (SELECT 1) SELECT * FROM x; SELECT 1": "no write",
	"; -- nothing":                           "but has 0",
	strings.Repeat("DELETE FROM t;", 1024):   "but has 1024",
	"SELECT '":                               "quoted text",
	"SELECT '\xff'":                          "UTF-8",
	"DROP TABLE t":                           `"DROP"`,
	"BEGIN; DELETE FROM t; COMMIT":           `"BEGIN"`,
	"PRAGMA foreign_keys=OFF; DELETE FROM t": `"PRAGMA"`,
	"CALL other":                             `"CALL"`,
	"DELETE FROM t; SELECT :_sub, ?1":        "named parameters",
	"SELECT $1":                              "whose name must begin",
}

func TestParseText(t *testing.T) {
	for sql, want := range textProblems {
		_, err := ParseText("s", sql)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%.60q: %v, want %q", sql, err, want)
		}
	}
}

func TestTextCache(t *testing.T) {
	var cache textCache
	const fitting = 9
	padding := strings.Repeat(" ", maxCachedTextBytes/(fitting+1))
	for i := range 3 * fitting {
		sql := "SELECT " + strconv.Itoa(i)
		first, err := cache.parse("s", sql+padding)
		if err != nil || string(first.Statements()[0].SQL) != sql {
			t.Fatalf("%s: %+v, %v", sql, first, err)
		}
		if again, _ := cache.parse("s", sql+padding); again != first || len(cache.texts) > fitting {
			t.Fatalf("%s: reused %t, among %d cached texts", sql, again == first, len(cache.texts))
		}
	}
}

func TestSignedParamsOfSets(t *testing.T) {
	own := func(params string) *Set {
		claim := json.RawMessage(`{"set":"app","params":` + params + `}`)
		token, err := verifyWith(t, "", jwt.MapClaims{"sub": 7, "email": "ann@example.com", "sql": claim})
		if err != nil {
			t.Fatal(err)
		}
		return token.Set()
	}
	provided := newProviderSet("app", "ann", []byte(`{"email": "ann\u0040example.com", "verified": true,
		"id": 9007199254740993, "groups": ["a"], "photo": {"blob":"AQI"}}`))
	text := func(s string) record.SQLValue { return record.SQLValue{Type: record.SQLText, Bytes: []byte(s)} }
	integer := func(n int64) record.SQLValue { return record.SQLValue{Type: record.SQLInteger, Int: n} }
	for _, tt := range []struct {
		set   *Set
		param string
		want  record.SQLValue
	}{
		{own(`{}`), ":_sub", text("7")},
		{own(`{"_sub":8}`), ":_sub", integer(8)},
		{own(`{"_me":9}`), "@_me", integer(9)},
		{own(`{"_claim_email":1}`), ":_claim_email", record.SQLValue{}},
		{provided, ":_sub", text("ann")},
		{provided, ":_claim_email", text("ann@example.com")},
		{provided, ":_claim_EMAIL", record.SQLValue{}},
		{provided, ":_claim_verified", integer(1)},
		{provided, ":_claim_id", integer(9007199254740993)},
		{provided, ":_claim_groups", text(`["a"]`)},
		{provided, ":_claim_photo", text(`{"blob":"AQI"}`)},
	} {
		bound, err := tt.set.Bind("s", "SELECT "+tt.param, nil)
		if err != nil || !reflect.DeepEqual(slices.Collect(bound)[0].Params, record.NewSQLParams(tt.want)) {
			t.Errorf("%s: %+v, %v; want only %+v", tt.param, bound, err, tt.want)
		}
	}
	if _, err := provided.Bind("s", "SELECT :_me", nil); err == nil || !strings.Contains(err.Error(), "needs :_me") {
		t.Errorf("a parameter that the token lacks: %v", err)
	}
}

// FuzzText checks that each part of a text is one statement, and that a value from a request reaches only the
// parameters that have its name.
func FuzzText(f *testing.F) {
	for sql := range textProblems {
		f.Add(sql)
	}
	f.Fuzz(func(t *testing.T, sql string) {
		statements, err := newProviderSet("app", "ann", nil).Bind("s", sql, []byte(`{"a":1}`))
		if err != nil {
			return
		}
		for s := range statements {
			values := slices.Collect(s.Params.All)
			if n := syntax.Count(string(s.SQL)); n != 1 {
				t.Fatalf("%q has %d statements", s.SQL, n)
			}
			for i, param := range syntax.ParamNames(string(s.SQL)) {
				if fromBearer := values[i].Int == 1; fromBearer != (param[1:] == "a") {
					t.Fatalf("%s of %q is %+v", param, s.SQL, values[i])
				}
			}
		}
	})
}

// Statements returns the statements of t, with NULL for each parameter. The caller must not modify the bytes of the SQL.
func (t *Text) Statements() []record.SQLStatement {
	null := func(string) (record.SQLValue, bool) { return record.SQLValue{}, true }
	return slices.Collect(t.statements(null))
}
