package commands

import (
	"slices"
	"strings"
	"testing"
)

func gateEnviron(changes ...string) []string {
	return append([]string{"GATED_COLLECTIONS=help, notes", "API_KEY=secret", "SQLITE_ENABLED=1"}, changes...)
}

func TestGateRefusals(t *testing.T) {
	for change, want := range map[string]string{
		"API_KEY=":                        "needs an API key",
		"SQLITE_ENABLED=":                 "needs SQLITE_ENABLED",
		"GATED_COLLECTIONS=doc/help":      "is not the exact name",
		"GATED_COLLECTIONS=a,help*":       "is not the exact name",
		"GATED_COLLECTIONS=_kissvdb.jobs": "is reserved",
		"PUBLIC_QUESTIONS=-1":             "PUBLIC_QUESTIONS",
		"PUBLIC_QUESTIONS=NaN":            "PUBLIC_QUESTIONS",
		"PUBLIC_QUESTIONS=1/s":            "PUBLIC_QUESTIONS",
	} {
		if got := refusal(t, gateEnviron(change), "config"); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", change, got, want)
		}
	}
	if got := refusal(t, nil, "dev", "--ephemeral", "--gated-collections", "help"); !strings.Contains(got, "needs an API key") {
		t.Errorf("dev: %s", got)
	}
}

func TestGateSettings(t *testing.T) {
	s := settingsOf(t, gateEnviron())
	if !slices.Equal(s.Collections(), []string{"help", "notes"}) || s.Questions() != 1 {
		t.Errorf("got %q and %v", s.Collections(), s.Questions())
	}
	s = settingsOf(t, gateEnviron("PUBLIC_QUESTIONS=0"))
	if ofNode := settingsOf(t, gateEnviron(s.Gates.Variables()...)); ofNode.Gates != s.Gates || ofNode.Questions() != 0 {
		t.Errorf("a node of dev gets %+v", ofNode.Gates)
	}
}
