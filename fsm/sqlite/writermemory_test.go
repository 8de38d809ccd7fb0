package sqlite

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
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
		{"old", operation{rules: rulesOf(record.FormatSQLMemory - 1)}, true},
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

// TestSortersFitMeasuredMemory checks that the sorters of a statement do not keep more rows than a small node has room for.
func TestSortersFitMeasuredMemory(t *testing.T) {
	t.Parallel()
	w, exec := testWriter(t)
	exec("CREATE TABLE t(a)")
	commit(t, w)
	w.freeMemory = 64 << 20
	const rows = "SELECT value AS n, printf('%.*c', 100000, 'x') AS b FROM generate_series(1, 400)"
	const sql = "SELECT length(b) FROM (SELECT max(n) AS n, b FROM (" + rows + ") GROUP BY -n, b ORDER BY n%7, b LIMIT -1)"
	// The connection still has the rules of an old format, as it has during an upgrade.
	s, query := session{w: w}, &Query{SQLStatement: record.SQLStatement{SQL: []byte(sql)}}
	if res, err := s.query(t.Context(), &Queries{}, query, func(err error) { t.Error(err) }); err != nil || len(res.Rows) != 400 {
		t.Errorf("the query returns %d rows, %v", len(res.Rows), err)
	}
	op := operation{x: record.NewSQLExec(record.SQLStatement{SQL: []byte("INSERT INTO t " + sql)}), rules: rulesOf(record.Format)}
	if _, f, err := w.exec(op); f != nil || err != nil {
		t.Fatal(f, err)
	}
}

// TestLongColumnNames checks that a short request cannot return the same long name a thousand times.
func TestLongColumnNames(t *testing.T) {
	t.Parallel()
	w, exec := testWriter(t)
	exec(`CREATE TABLE t("` + strings.Repeat("c", 60_000) + `")`)
	commit(t, w)
	for name, x := range map[string]*record.SQLExec{
		"many statements": record.NewSQLScript(slices.Repeat([]record.SQLStatement{{SQL: []byte("SELECT * FROM t")}}, 150)...),
		"one statement":   record.NewSQLScript(record.SQLStatement{SQL: []byte("SELECT *" + strings.Repeat(",*", 150) + " FROM t")}),
	} {
		for format, fits := range map[uint64]bool{record.FormatSQLMemory - 1: true, record.FormatSQLMemory: false} {
			_, f, err := w.exec(operation{x: x, rules: rulesOf(format)})
			if err != nil || (f == nil) != fits || f != nil && !strings.HasSuffix(f.Message, errNames(maxNameBytes).Message) {
				t.Errorf("%s in format %d: %v, %v", name, format, f, err)
			}
			commit(t, w)
		}
	}
}

// TestQueryInLaneHasLimitedMemory checks that a query on the writing connection has the limit of a write.
func TestQueryInLaneHasLimitedMemory(t *testing.T) {
	t.Parallel()
	w, _ := testWriter(t)
	w.freeMemory = 16 << 20
	sql := "SELECT length(max(0" + strings.Repeat(",zeroblob(2000000)||random()", 12) + "))"
	s := session{w: w}
	_, err := s.query(t.Context(), &Queries{}, &Query{SQLStatement: record.SQLStatement{SQL: []byte(sql)}}, func(err error) { t.Error(err) })
	if f, ok := errors.AsType[*fault.Error](err); !ok || f.SQLiteCode != "SQLITE_NOMEM" {
		t.Errorf("got %v", err)
	}
}
