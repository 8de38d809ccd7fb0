package commands

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/access"
)

const (
	wantAllTrusted    = "TRUSTED_PROXIES includes every address, so a visitor can evade PUBLIC_RATE with a forged X-Forwarded-For"
	wantIgnoredPublic = "PUBLIC_RATE and TRUSTED_PROXIES are ignored, because PUBLIC_SQL_SET is not set"
)

func publicEnviron(changes ...string) []string {
	return append([]string{"PUBLIC_SQL_SET=site", "API_KEY=secret", "SQLITE_ENABLED=1"}, changes...)
}

func TestPublicRefusals(t *testing.T) {
	for change, want := range map[string]string{
		"API_KEY=":                           "needs an API key",
		"SQLITE_ENABLED=":                    "needs SQLITE_ENABLED",
		"PUBLIC_RATE={}":                     "PUBLIC_RATE",
		"PUBLIC_RATE=20":                     "PUBLIC_RATE",
		`PUBLIC_RATE={"request":20}`:         "PUBLIC_RATE",
		"TRUSTED_PROXIES=proxy.example":      `"proxy.example" is not an address`,
		"TRUSTED_PROXIES=10.0.0.1,10.0.0/8":  `"10.0.0/8" is not an address`,
		"TRUSTED_PROXIES=::ffff:10.0.0.0/99": "is not an address",
	} {
		if got := refusal(t, publicEnviron(change), "config"); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", change, got, want)
		}
	}
	if got := refusal(t, signInEnviron("PUBLIC_SQL_SET=app"), "config"); !strings.Contains(got, "must differ from OIDC_SQL_SET") {
		t.Errorf("with the set of signed-in users: %s", got)
	}
	if got := refusal(t, nil, "dev", "--ephemeral", "--public-sql-set", "site"); !strings.Contains(got, "needs an API key") {
		t.Errorf("dev: %s", got)
	}
}

func TestPublicSettings(t *testing.T) {
	s := settingsOf(t, publicEnviron())
	if got := s.PublicConfig(); got.Rate != (access.Rate{Requests: 20, Bytes: 1e6, Streams: 20}) || len(s.Warnings()) > 0 {
		t.Errorf("the defaults are %+v, with the warnings %q", got, s.Warnings())
	}
	s = settingsOf(t, publicEnviron(`PUBLIC_RATE={"requests":5}`, "TRUSTED_PROXIES=10.0.0.0/8, ::1,::ffff:192.0.2.1"))
	if got := fmt.Sprint(*s.PublicConfig()); got != "{site {5 0 0} [10.0.0.0/8 ::1/128 192.0.2.1/32]}" {
		t.Errorf("got %s", got)
	}
	if ofNode := settingsOf(t, publicEnviron(s.Public.Variables()...)); ofNode.Public != s.Public {
		t.Errorf("dev would pass on %+v", ofNode.Public)
	}
	if s = settingsOf(t, publicEnviron("TRUSTED_PROXIES=0.0.0.0/0")); !slices.Contains(s.Warnings(), wantAllTrusted) {
		t.Errorf("with all addresses trusted, the warnings are %q", s.Warnings())
	}
	s = settingsOf(t, []string{"TRUSTED_PROXIES=*"})
	if s.PublicConfig() != nil || !slices.Contains(s.Warnings(), wantIgnoredPublic) {
		t.Errorf("without a set: %+v, with the warnings %q", s.PublicConfig(), s.Warnings())
	}
}
