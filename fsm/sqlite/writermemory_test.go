package sqlite

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestMeasuredMemory checks that only a measured record is limited to the memory that the node has free.
func TestMeasuredMemory(t *testing.T) {
	t.Parallel()
	w, exec := testWriter(t)
	exec("CREATE TABLE t(a)")
	commit(t, w)
	// Each value is a little longer than the last, and so does not fit into the gap that the last has left.
	values := make([]string, 12)
	for i := range values {
		values[i] = fmt.Sprintf("zeroblob(%d)||1", 2_000_000+100*i)
	}
	x := record.NewSQLExec(record.SQLStatement{SQL: []byte("INSERT INTO t SELECT length(max(" + strings.Join(values, ",") + "))")})
	w.freeMemory = 16 << 20
	current := rulesOf(record.Format)
	for _, c := range []struct {
		name string
		op   operation
		fits bool
	}{
		{"measured", operation{rules: current}, false},
		{"approved", operation{rules: current, approved: true}, true},
		{"old", operation{rules: rulesOf(record.FormatScheduled - 1)}, true},
	} {
		c.op.x = x
		_, f, err := w.exec(c.op)
		if err != nil || (f == nil) != c.fits || f != nil && (f.SQLiteCode != "SQLITE_NOMEM" || !exceedsCost(f)) {
			t.Errorf("%s: %v, %v", c.name, f, err)
		}
		commit(t, w)
	}
}

// TestCachedProgramsAreLimited checks that short statements with large programs do not fill the statement cache.
func TestCachedProgramsAreLimited(t *testing.T) {
	t.Parallel()
	w, exec := testWriter(t)
	exec("CREATE TABLE t(a)")
	commit(t, w)
	x := record.NewSQLScript()
	params := record.NewSQLParams(make([]record.SQLValue, 32766)...)
	for i := range 60 {
		x.Add(record.SQLStatement{SQL: fmt.Appendf(nil, "INSERT INTO t VALUES(?32766+%d)", i), Params: params})
	}
	if _, f, err := w.exec(operation{x: x, rules: rulesOf(record.Format)}); f != nil || err != nil {
		t.Fatal(f, err)
	}
	if used := w.c.host.Memory(); used > 2*maxCachedBytes {
		t.Errorf("the connection holds %d MiB", used>>20)
	}
}
