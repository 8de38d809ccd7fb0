package syntax

import (
	"testing"

	"github.com/ncruces/go-sqlite3"
)

func TestNormalizeSpace(t *testing.T) {
	for sql, want := range map[string]string{
		"SELECT \v\v1; \v":          "SELECT   1;  ",
		"-- a \v\n\vSELECT 1":       "-- a \v\n SELECT 1",
		"SELECT ' \v' AS [ \v] \v":  "SELECT ' \v' AS [ \v]  ",
		"\vSELECT\v\v1 /* \v */\v;": "\vSELECT\v\v1 /* \v */\v;",
	} {
		if got := NormalizeSpace(sql); got != want {
			t.Errorf("%q: got %q, want %q", sql, got, want)
		}
	}
}

// TestSpaceAgainstSQLite puts every byte between the kinds of text that SQLite skips, and all that before a statement.
// SQLite must accept the normalized text exactly if it accepts the original, and the first word must then be found.
func TestSpaceAgainstSQLite(t *testing.T) {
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
				normal := NormalizeSpace(sql)
				switch valid := compiles(sql); {
				case valid != compiles(normal):
					t.Errorf("SQLite accepts only one of %q and %q", sql, normal)
				case valid && FirstWord(normal) != "EXPLAIN":
					t.Errorf("%q: the first word is %q", sql, FirstWord(normal))
				case valid && !HasToken(sql, "EXPLAIN"), valid && HasToken(sql, "\v"):
					t.Errorf("%q: the tokens differ from SQLite's", sql)
				}
			}
		}
	}
}
