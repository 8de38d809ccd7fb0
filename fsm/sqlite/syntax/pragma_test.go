package syntax

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

func TestIgnoredPragmas(t *testing.T) {
	text, err := os.ReadFile("../../../api/client/testdata/pragmas.json")
	if err != nil {
		t.Fatal(err)
	}
	var cases struct{ Ignored, Queries []string }
	if err := json.Unmarshal(text, &cases); err != nil {
		t.Fatal(err)
	}
	for want, pragmas := range map[Verb][]string{VerbTune: cases.Ignored, VerbRead: cases.Queries} {
		for _, pragma := range pragmas {
			if got, err := Classify("PRAGMA " + pragma); got.Verb != want || err != nil {
				t.Errorf("%s has verb %d, want %d; %v", pragma, got.Verb, want, err)
			}
			x := record.NewSQLExec(record.SQLStatement{SQL: []byte("PRAGMA " + pragma)})
			err := Plan(x, true)
			if skipped := x.Statement(0).Action == record.SQLSkip; skipped != (want == VerbTune) || err != nil {
				t.Errorf("%s is skipped in a transaction: %v, %v", pragma, skipped, err)
			}
		}
	}
}

func TestPragmaWithTwoEqualsSigns(t *testing.T) {
	if got, err := Classify("PRAGMA foreign_keys==ON"); got.Verb != VerbSetForeignKeys || !got.On || err != nil {
		t.Errorf("got %+v, %v; want foreign keys on", got, err)
	}
	if KeepsOrphans("PRAGMA foreign_keys==UNCHECKED") {
		t.Error("the effect of a released record has changed")
	}
}
