package engine

import (
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
)

// TestRecordReads checks each way in which SQLite can read a page. The file has no checksums, because they would keep
// SQLite from reading long values directly.
func TestRecordReads(t *testing.T) {
	t.Parallel()
	for _, mmapSize := range []int{0, 1 << 20} {
		db, err := sqlite3.Open(filepath.Join(t.TempDir(), "db"))
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		var h Host
		err = errors.Join(h.Install(db, Limits{}), db.Exec(fmt.Sprintf(`PRAGMA page_size=%d; PRAGMA mmap_size=%d;
			CREATE TABLE t AS SELECT zeroblob(%d) AS x; CREATE TABLE other(x)`, dbfile.PageSize, mmapSize, 3*dbfile.PageSize)))
		if err != nil {
			t.Fatal(err)
		}
		h.WrapFunctions()
		for _, cache := range []string{"PRAGMA shrink_memory", "SELECT x FROM t"} {
			if err := db.Exec(cache); err != nil {
				t.Fatal(err)
			}
			reads := h.RecordReads(func() { err = db.Exec("SELECT x FROM t") })
			if got := reads.Pages.String(); err != nil || got != "{1,2,3,4,5}" || reads.Pragma {
				t.Errorf("with mmap_size %d, after %s, the query has read %+v: %v", mmapSize, cache, reads, err)
			}
		}
	}
}
