package fsm_test

import (
	"fmt"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// returning returns a statement that returns the given number of rows with the given columns.
func returning(rows int, columns string) string {
	return fmt.Sprintf("INSERT INTO t SELECT value FROM generate_series(1, %d) RETURNING %s", rows, columns)
}

// TestLimitOfReturnedRows checks the limit at its boundaries, in every way of sending a write.
func TestLimitOfReturnedRows(t *testing.T) {
	t.Parallel()
	const (
		older, newer = record.FormatLargeResults - 1, record.FormatLargeResults
		refused      = "SQLITE_TOOBIG"
	)
	mebibyte := fmt.Sprintf("zeroblob(%d)", 1<<20-16)
	for name, way := range map[string]sqlWay{"script": asScript, "transaction": inOpenTransaction, "Tx": inTx} {
		t.Run(name, func(t *testing.T) {
			l := newSQLLogOf(t, older, inMemory())
			for _, c := range []struct {
				format    uint64
				sql, want string
			}{
				{older, returning(10_000, "a"), ""},
				{older, returning(10_001, "a"), refused},
				{older, returning(5, mebibyte), refused},
				{newer, returning(10_001, "a"), ""},
				{newer, returning(8, mebibyte), ""},
				{newer, returning(8, mebibyte) + ";" + returning(1, "a"), refused},
			} {
				if got := way(l, c.format, c.sql); got != c.want {
					t.Errorf("format %d, %s: the code is %q, want %q", c.format, c.sql, got, c.want)
				}
			}
			l.replay(opened(t, inMemory()), 0)
		})
	}
}

// TestNumberOfReturnedValues checks that the larger limit allows exactly as many values as the older one. Each value
// takes far more memory than its encoding does.
func TestNumberOfReturnedValues(t *testing.T) {
	t.Parallel()
	columns := "0"
	for range 6 {
		columns += "," + columns
	}
	for _, format := range []uint64{record.FormatLargeResults - 1, record.FormatLargeResults} {
		l := newSQLLogOf(t, format, inMemory())
		for rows, want := range map[int]string{8192: "", 8193: "SQLITE_TOOBIG"} {
			if got := asScript(l, format, returning(rows, columns)); got != want {
				t.Errorf("format %d, %d rows of 64 values: the code is %q, want %q", format, rows, got, want)
			}
		}
	}
}

// TestLargeResultsAreSpreadOverEntries checks that the leader schedules only a few quick requests with large results for
// one entry, however fast its machine is.
func TestLargeResultsAreSpreadOverEntries(t *testing.T) {
	t.Parallel()
	l := newSQLLog(t)
	l.complete(l.format, sqlExec("INSERT INTO t VALUES (zeroblob(50000))"))
	var calls []appender
	for range 30 {
		calls = append(calls, l.call(sqlScript(t, "SELECT a, a, a, a FROM t", false), 1000))
	}
	l.apply(calls...)
	if waiting := l.f.SQLTransactions().Stats().Waiting; waiting != 9 {
		t.Errorf("%d requests wait for the next entry, want 9", waiting)
	}
	l.apply(l.advance())
	if res := calls[len(calls)-1].(*sqlCall).done(); res == nil || res.Fault != nil {
		t.Errorf("the last request has %+v", res)
	}
}
