package sqlite_test

import (
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestViewForgetsColumnTypes also checks that records of the format before keep their effect.
func TestViewForgetsColumnTypes(t *testing.T) {
	t.Parallel()
	for format, want := range map[uint64]string{record.FormatUnusedViews - 1: "2134", record.FormatUnusedViews: "02134"} {
		r := newReplica(t, "")
		r.format = record.FormatUnusedViews - 1
		r.must(sql("CREATE TABLE places(zip INTEGER)"), sql("CREATE VIEW addresses AS SELECT * FROM places"),
			sql("CREATE TRIGGER u INSTEAD OF UPDATE ON addresses BEGIN UPDATE places SET zip = new.zip; END"))
		r.must(sql("UPDATE addresses SET zip = 1"))
		r.format = format
		r.must(rec(stmt("DROP TABLE places"), stmt("CREATE TABLE places(zip TEXT)"), stmt("INSERT INTO places VALUES('')"),
			stmt("UPDATE addresses SET zip = '02134'")))
		if got := r.rows("SELECT zip FROM places"); got != want {
			t.Errorf("format %d has stored %s, want %s", format, got, want)
		}
	}
}
