package sqlite

import (
	"testing"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestVacuumSearchesLittle drops a table whose pages are interleaved with the pages of another table.
// The vacuum must find each page near the start of the free list.
func TestVacuumSearchesLittle(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	s, _ := testLane(t, nil)
	check(s.RollbackLane())
	check(s.FollowFormat(record.Format))
	w := s.w
	check(w.c.db.Exec(`CREATE TABLE a(b); CREATE TABLE kept(b);
		CREATE TRIGGER g AFTER INSERT ON a WHEN new.rowid%8 = 0 BEGIN INSERT INTO kept VALUES(new.b); END;
		INSERT INTO a(rowid, b) SELECT value*617%1000, zeroblob(50000) FROM generate_series(1, 1000); DROP TABLE a`))
	check(w.commitChore())
	free, err := w.c.pragmaNumber("freelist_count")
	check(err)

	_, _, err = w.c.db.Status(sqlite3.DBSTATUS_CACHE_HIT, true)
	check(err)
	for more := true; more; {
		more, err = w.trimmer.vacuum(w, stepPages)
		check(err)
	}
	reads, _, err := w.c.db.Status(sqlite3.DBSTATUS_CACHE_HIT, false)
	check(err)
	if reads > 5*free {
		t.Errorf("the vacuum has read %d pages to remove %d", reads, free)
	}
	row, err := w.c.queryRow("SELECT integrity_check = 'ok', freelist_count FROM pragma_integrity_check, pragma_freelist_count")
	if err != nil || row[0] != int64(1) || row[1] != int64(0) {
		t.Errorf("intact, and free pages: %v, %v", row, err)
	}
}
