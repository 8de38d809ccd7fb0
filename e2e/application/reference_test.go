package application

import (
	"bufio"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
)

// reference is a database in the sqlite3 program. It gets neither indexes nor parameters, so that it shares no query
// plan with the nodes. It is safe for concurrent use.
type reference struct {
	mu  sync.Mutex
	in  io.Writer
	out *bufio.Scanner
}

func startReference(t *testing.T) *reference {
	cmd := exec.CommandContext(t.Context(), "sqlite3", "-batch", "-bail", "-quote", "-init", "/dev/null")
	in, err := cmd.StdinPipe()
	must(t, err)
	out, err := cmd.StdoutPipe()
	must(t, err)
	cmd.Stderr = cmd.Stdout
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // The end of the test has killed the process.
	return &reference{in: in, out: bufio.NewScanner(out)}
}

// run runs a script, and returns its rows in the form of literals.
func (f *reference) run(sql string) (rows []string, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	const end = "end-of-rows"
	if _, err := fmt.Fprintf(f.in, "%s;\n.print %s\n", sql, end); err != nil {
		return nil, err
	}
	for f.out.Scan() {
		if f.out.Text() == end {
			return rows, nil
		}
		rows = append(rows, f.out.Text())
	}
	return nil, fmt.Errorf("sqlite3 has exited: %q", rows)
}

// expect runs s, and returns an error unless it has the given rows. Their order counts only if s defines it.
func (f *reference) expect(s client.Statement, rows *client.Rows) error {
	want, err := f.run(inline(s))
	if err != nil {
		return err
	}
	got := literals(rows)
	if !strings.HasPrefix(s.SQL, "SELECT") || !strings.Contains(s.SQL, "ORDER BY") {
		slices.Sort(got)
		slices.Sort(want)
	}
	if !slices.Equal(got, want) {
		return fmt.Errorf("%s with %v returns %.300s, but sqlite3 returns %.300s", s.SQL, s.Params, fmt.Sprint(got), fmt.Sprint(want))
	}
	return nil
}

// literals converts rows that are JSON arrays of generated values to lists of SQL literals.
func literals(rows *client.Rows) (lines []string) {
	convert := strings.NewReplacer("[", "", "]", "", `"`, "'")
	for _, row := range rows.Rows {
		lines = append(lines, convert.Replace(string(row)))
	}
	return lines
}
