package sqlite

import (
	"fmt"
	"strings"
	"testing"
)

// TestSchemaTableAmongManyTables checks that the schema table is hidden and revealed at every size of SQLite's
// hash of tables.
func TestSchemaTableAmongManyTables(t *testing.T) {
	t.Parallel()
	w := openTwin(t, "", false)
	tables := 0
	for i, size := range []int{1, 3, 6, 12, 25, 50, 100, 200, 600} {
		var script strings.Builder
		for ; tables < size; tables++ {
			fmt.Fprintf(&script, "CREATE TABLE t%d(x);", tables)
		}
		w.entry(uint64(i+1), script.String())
		r := w.begunReader()
		if got := w.describe(r, "SELECT count(*) || '' AS n FROM sqlite_master"); got != fmt.Sprint("n ", size) {
			t.Errorf("the catalog of %d tables counts %q, so the real schema table was not hidden", size, got)
		}
		row, err := r.c.queryRow("SELECT count(*) FROM sqlite_master WHERE name = '" + replayTable + "'")
		if w.must(err); row[0] != int64(1) {
			t.Errorf("with %d tables, the real schema table was not revealed", size)
		}
		r.Close()
	}
}
