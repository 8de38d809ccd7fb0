package commands

import (
	"testing"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// TestSQLLive checks that "kissvdb sql --live" prints each result in each format, including an empty result.
func TestSQLLive(t *testing.T) {
	t.Parallel()
	_, port := serveOnFreePort(t, "--logs", "error", "--sqlite-enabled", "--data-dir", t.TempDir())
	(&call{args: []string{"sql", "CREATE TABLE t (a, b)"}, stdout: "0 rows changed\n"}).check(t, port)
	formats := []struct {
		flags         []string
		first, second string
		*running
	}{
		{first: "offset 1: 0 rows\n", second: "offset 2: 1 row\nx\tNULL\n"},
		{flags: []string{"-o", "csv"}, first: "a,b\n", second: "a,b\nx,\n"},
		{flags: []string{"-o", "jsonl"}, first: `{"offset":1,"rows":[]}` + "\n", second: `{"offset":2,"rows":[{"a":"x","b":null}]}` + "\n"},
	}
	for i := range formats {
		f := &formats[i]
		args := []string{"sql", "--live", "SELECT * FROM t WHERE a = ?;", "--params", `["x"]`, "--port", port}
		f.running = start(t, nil, append(args, f.flags...)...)
		testenv.Eventually(t, f.first, func() bool { return f.stdout.String() == f.first })
	}
	(&call{args: []string{"sql", "INSERT INTO t (a) VALUES ('x'), ('y')"}, stdout: "2 rows changed\n"}).check(t, port)
	for _, f := range formats {
		testenv.Eventually(t, f.second, func() bool { return f.stdout.String() == f.first+f.second })
		if code := f.stop(t); code != exitOK || f.stderr.String() != "" {
			t.Errorf("%v: exit %d, %q", f.flags, code, f.stderr.String())
		}
	}
	for _, c := range []call{
		{args: []string{"sql", "--live"}, code: exitUsage, stderr: "kissvdb: --live: needs exactly one statement"},
		{args: []string{"sql", "--live", "SELECT 1; SELECT 2"}, code: exitUsage, stderr: "kissvdb: --live: needs exactly one statement"},
		{args: []string{"sql", "--live", "--abort"}, code: exitUsage, stderr: "kissvdb: --live: takes no --abort or --timeout"},
		{args: []string{"sql", "--live", "SELECT * FROM missing"}, code: exitError, stderr: "kissvdb: sqlite_error: "},
		{args: []string{"sql", "--live", "DELETE FROM t"}, code: exitError, stderr: "kissvdb: invalid_argument: "},
		{args: []string{"sql", "SELECT count(*) FROM t"}, stdout: "2\n"},
	} {
		c.check(t, port)
	}
}
