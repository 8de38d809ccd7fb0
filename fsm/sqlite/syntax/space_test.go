package syntax

import (
	"testing"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestTrimVerticalTabs puts every byte between the kinds of text that SQLite skips, and all that before a statement.
// SQLite must accept the trimmed text exactly if it accepts the original, and the first word must then be found.
func TestTrimVerticalTabs(t *testing.T) {
	db, err := sqlite3.Open(":memory:")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	compiles := func(sql string) bool {
		stmt, _, err := db.Prepare(sql)
		return err == nil && stmt != nil && stmt.Close() == nil
	}
	skipped := []string{"", " ", "\n", " \v", ";", "\ufeff", "--\n", "/**/"}
	for _, before := range skipped {
		for b := range 256 {
			for _, after := range skipped {
				sql := before + string([]byte{byte(b)}) + after + "EXPLAIN SELECT 1"
				x := record.NewSQLExec(record.SQLStatement{SQL: []byte(sql)})
				TrimVerticalTabs(x)
				trimmed := string(x.Statement(0).SQL)
				switch valid := compiles(sql); {
				case valid != compiles(trimmed):
					t.Errorf("SQLite accepts only one of %q and %q", sql, trimmed)
				case valid && FirstWord(trimmed) != "EXPLAIN":
					t.Errorf("%q: the first word is %q", sql, FirstWord(trimmed))
				}
			}
		}
	}
}
