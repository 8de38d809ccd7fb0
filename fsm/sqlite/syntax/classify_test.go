package syntax

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestTransactionControl checks how statements such as BEGIN, COMMIT and SAVEPOINT are classified. The
// drivers and the console are tested with the same cases.
func TestTransactionControl(t *testing.T) {
	type controlCase struct{ SQL, Verb, Mode, Name string }
	var cases []controlCase
	text, err := os.ReadFile("../../../api/client/testdata/transaction_control.json")
	if err == nil {
		err = json.Unmarshal(text, &cases)
	}
	if err != nil || len(cases) == 0 {
		t.Fatal(len(cases), err)
	}
	verbs := map[Verb]string{
		VerbBegin: "begin", VerbCommit: "commit", VerbRollback: "rollback",
		VerbSavepoint: "savepoint", VerbRelease: "release", VerbRollbackTo: "rollback_to",
	}
	modes := map[record.SQLMode]string{record.SQLDeferred: "deferred", record.SQLImmediate: "immediate"}
	for _, want := range cases {
		c, err := Classify(want.SQL)
		got := controlCase{SQL: want.SQL, Verb: verbs[c.Verb], Name: c.Name}
		switch {
		case err != nil:
			got.Verb, got.Name = "invalid", ""
		case got.Verb == "":
			got.Verb = "other"
		case c.Verb == VerbBegin:
			got.Mode = modes[c.Mode]
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// TestVerbAfterWith checks that only the verb REPLACE makes a statement a write, and not an alias with that name.
func TestVerbAfterWith(t *testing.T) {
	for sql, want := range map[string]Verb{
		"WITH a AS (SELECT 1) SELECT count(*) replace FROM a": VerbRead,
		"WITH a AS (SELECT 1) REPLACE INTO t SELECT * FROM a": VerbWrite,
	} {
		if c, err := Classify(sql); c.Verb != want || err != nil {
			t.Errorf("%s: got %v, %v, want %v", sql, c.Verb, err, want)
		}
	}
}
