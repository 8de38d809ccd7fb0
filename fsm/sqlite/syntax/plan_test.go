package syntax

import (
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestPlanTurnsKeysOnBehindStatement checks that foreign keys do not stay off if the pragma shares its text.
func TestPlanTurnsKeysOnBehindStatement(t *testing.T) {
	t.Parallel()
	const off, on = "PRAGMA foreign_keys=OFF", "PRAGMA foreign_keys=ON"
	for _, texts := range [][]string{
		{off + "; " + on},
		{off, "PRAGMA synchronous=OFF; " + on},
		{off, "BEGIN", "COMMIT; " + on},
		{off, on + "; PRAGMA defer_foreign_keys=OFF;"},
	} {
		var statements []record.SQLStatement
		for _, text := range append(texts, "DELETE FROM t") {
			statements = append(statements, record.SQLStatement{SQL: []byte(text)})
		}
		x := record.NewSQLExec(statements...)
		if err := Plan(x, false); err != nil {
			t.Errorf("%q: %v", texts, err)
		}
		for i, s := range x.All {
			if i == len(texts)-1 && s.Action != record.SQLForeignKeysOn {
				t.Errorf("%q: foreign keys stay off", texts)
			}
		}
	}
}
