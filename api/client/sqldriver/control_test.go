package sqldriver

import (
	"encoding/json"
	"os"
	"testing"
)

func TestTransactionControl(t *testing.T) {
	text, err := os.ReadFile("../testdata/transaction_control.json")
	must(t, err)
	type result struct{ SQL, Verb, Mode, Name string }
	var cases []result
	must(t, json.Unmarshal(text, &cases))
	for _, want := range cases {
		all := split(want.SQL)
		if len(all) != 1 {
			t.Errorf("%q has %d statements", want.SQL, len(all))
			continue
		}
		got := result{SQL: want.SQL, Verb: "other"}
		if all[0].kind() == control {
			got.Verb = "invalid"
			if cmd, err := all[0].command(); err == nil {
				got = result{want.SQL, string(cmd.action), string(cmd.mode), cmd.name}
			}
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestIgnoredPragmas(t *testing.T) {
	text, err := os.ReadFile("../testdata/pragmas.json")
	must(t, err)
	var cases struct{ Ignored, Queries []string }
	must(t, json.Unmarshal(text, &cases))
	for want, pragmas := range map[kind][]string{setting: cases.Ignored, read: cases.Queries} {
		for _, pragma := range pragmas {
			if got := split("PRAGMA " + pragma)[0].kind(); got != want {
				t.Errorf("%s has kind %d, want %d", pragma, got, want)
			}
		}
	}
}
