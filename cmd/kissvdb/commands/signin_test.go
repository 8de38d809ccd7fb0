package commands

import (
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/access"
)

const wantIgnoredSignIn = "OIDC_ISSUER, OIDC_AUDIENCE, OIDC_JWKS_URL and OIDC_RATE are ignored, because OIDC_SQL_SET is not set"

func signInEnviron(changes ...string) []string {
	return append([]string{
		"OIDC_SQL_SET=app", "OIDC_ISSUER=https://localhost/", "OIDC_AUDIENCE=shop", "API_KEY=secret", "SQLITE_ENABLED=1",
	}, changes...)
}

func TestSignInRefusals(t *testing.T) {
	for change, want := range map[string]string{
		"OIDC_ISSUER=":                       "needs OIDC_ISSUER",
		"OIDC_AUDIENCE=":                     "needs OIDC_AUDIENCE",
		"API_KEY=":                           "needs an API key",
		"SQLITE_ENABLED=":                    "needs SQLITE_ENABLED",
		"OIDC_ISSUER=login.example":          "is not a URL",
		"OIDC_ISSUER=http://login.example":   "must use https",
		"OIDC_JWKS_URL=http://login.example": "OIDC_JWKS_URL",
		"OIDC_RATE={}":                       "OIDC_RATE",
		"OIDC_RATE=null":                     "OIDC_RATE",
		"OIDC_RATE=50":                       "OIDC_RATE",
		`OIDC_RATE={"request":50}`:           "OIDC_RATE",

		"OIDC_ISSUER=https://localhost/.well-known/openid-configuration": `probably "https://localhost"`,
	} {
		if got := refusal(t, signInEnviron(change), "config"); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", change, got, want)
		}
	}
	if got := refusal(t, nil, "dev", "--ephemeral", "--oidc-sql-set", "app"); !strings.Contains(got, "needs OIDC_ISSUER") {
		t.Errorf("dev: %s", got)
	}
}

func TestSignInSettings(t *testing.T) {
	s := settingsOf(t, signInEnviron())
	if got := s.SignInConfig(); got.Rate != (access.Rate{Requests: 50, Bytes: 1e6, Streams: 20}) || len(s.Warnings()) > 0 {
		t.Errorf("the defaults are %+v, with the warnings %q", got, s.Warnings())
	}
	s = settingsOf(t, signInEnviron(`OIDC_RATE={"requests":5}`, "OIDC_ISSUER=urn:login", "OIDC_JWKS_URL=http://localhost/keys"))
	if got := s.SignInConfig(); got.Rate != (access.Rate{Requests: 5}) || got.KeysURL == "" {
		t.Errorf("got %+v", got)
	}
	if ofNode := settingsOf(t, signInEnviron(s.SignIn.Variables()...)); ofNode.SignIn != s.SignIn {
		t.Errorf("dev would pass on %+v", ofNode.SignIn)
	}
	s = settingsOf(t, []string{"OIDC_ISSUER=of another program", "OIDC_RATE=fast"})
	if s.SignInConfig() != nil || !slices.Contains(s.Warnings(), wantIgnoredSignIn) {
		t.Errorf("without a set: %+v, with the warnings %q", s.SignInConfig(), s.Warnings())
	}
}
