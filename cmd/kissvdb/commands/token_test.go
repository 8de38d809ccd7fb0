package commands

import (
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/access"
)

const statementKey = "a-key-of-thirty-two-bytes-or-more"

func TestTokenWithStatements(t *testing.T) {
	t.Parallel()
	const mine = "SELECT a, b FROM orders WHERE owner=:_me"
	stdout, stderr, _ := runOnce("token", "--token-key", statementKey, "--subject", "7",
		"--statement", "mine="+mine, "--statement", "one=SELECT 1", "--sql-params", ` {"_me": 9007199254740993} `)
	token, err := access.NewVerifier(statementKey).Verify(strings.TrimSpace(stdout))
	if err != nil || stderr != "" || token.Statement("one") == nil || token.MayRead(access.SQL) {
		t.Fatalf("%+v, %v, %q", token, err, stderr)
	}
	bound, err := token.Statement("mine").Bind(nil)
	if err != nil || string(bound.SQL) != mine || slices.Collect(bound.Params.All)[0].Int != 9007199254740993 {
		t.Errorf("%+v, %v", bound, err)
	}

	_, stderr, code := runOnce("token", "--token-key", statementKey, "--subject", "7",
		"--statement", "long=SELECT '"+strings.Repeat("x", 6200)+"'")
	if code != exitOK || !strings.Contains(stderr, "above 8 KB") {
		t.Errorf("a long token: exit %d, %q", code, stderr)
	}
}

func TestTokenWithSet(t *testing.T) {
	t.Parallel()
	stdout, stderr, _ := runOnce("token", "--token-key", statementKey, "--subject", "ann",
		"--sql-set", "app", "--sql-params", `{"_team":7}`)
	token, err := access.NewVerifier(statementKey).Verify(strings.TrimSpace(stdout))
	if err != nil || stderr != "" || token.Set().Name != "app" || token.MayRead(access.SQL) {
		t.Fatalf("%+v, %v, %q", token, err, stderr)
	}
	bound, err := token.Set().Bind("s", "SELECT :_sub, :_team", nil)
	if err != nil {
		t.Fatal(err)
	}
	if values := slices.Collect(slices.Collect(bound)[0].Params.All); string(values[0].Bytes) != "ann" || values[1].Int != 7 {
		t.Errorf("%+v", values)
	}
}

func TestTokenRefusesUnusableStatements(t *testing.T) {
	t.Parallel()
	for want, flags := range map[string][]string{
		"--subject: is not set":           {"--statement=a=SELECT 1"},
		"--sql-params: needs --statement": {"--read=sql", "--sql-params={}"},
		"--sql-params: params must be":    {"--subject=7", "--statement=a=SELECT 1", "--sql-params={_me:7}"},
		`--sql-params: the name "me"`:     {"--subject=7", "--statement=a=SELECT :me", `--sql-params={"me":7}`},
		"must name its bearer":            {"--sql-set=app"},
		"--sql-set: cannot be combined":   {"--subject=7", "--sql-set=app", "--statement=a=SELECT 1"},
		"--sql-set: the name of a set":    {"--subject=7", "--sql-set=" + strings.Repeat("a", 256)},
		`cannot set "_claim_a"`:           {"--subject=7", "--sql-set=app", `--sql-params={"_claim_a":7}`},
		"must be NAME=SQL":                {"--subject=7", "--statement=SELECT 1"},
		`statement name "SELECT 1"`:       {"--subject=7", "--statement=SELECT 1=1"},
		"is given twice":                  {"--subject=7", "--statement=a=SELECT 1", "--statement=a=SELECT 2"},
		"must be one statement":           {"--subject=7", "--statement=a=SELECT 1; SELECT 2"},
		"a needs :_me":                    {"--subject=7", "--statement=a=SELECT :_me"},
		"a has the parameter ?":           {"--subject=7", "--statement=a=SELECT ?"},
	} {
		stdout, stderr, code := runOnce(append([]string{"token", "--token-key", statementKey}, flags...)...)
		if code != exitUsage || stdout != "" || !strings.Contains(stderr, want) {
			t.Errorf("%q: exit %d, %q, want %q", flags, code, stderr, want)
		}
	}
}
