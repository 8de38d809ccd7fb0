package commands

import (
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// TestShell types into the interactive SQL shell through a pseudo-terminal, and checks the output and the
// prompt after each input.
func TestShell(t *testing.T) {
	_, port := serveOnFreePort(t, "--logs", "error", "--sqlite-enabled")
	home := t.TempDir()
	begin := func() (*exec.Cmd, *output, func(text, want string)) {
		window, terminal := openTerminal(t)
		if err := unix.IoctlSetWinsize(int(terminal.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 25, Col: 60}); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command(os.Args[0], "sql", "--port", port)
		cmd.Env = append(os.Environ(), asProgram+"=1", "HOME="+home, "TERM=xterm", "KISSVDB_ENDPOINTS=")
		cmd.Stdin, cmd.Stdout, cmd.Stderr = terminal, terminal, terminal
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = cmd.Process.Kill() }) // fails harmlessly if the process has exited
		terminal.Close()
		screen := &output{}
		go func() { _, _ = io.Copy(screen, window) }() // runs until the terminal is closed
		seen := 0
		return cmd, screen, func(text, want string) {
			t.Helper()
			if _, err := io.WriteString(window, text); err != nil {
				t.Fatal(err)
			}
			testenv.Eventually(t, want, func() bool {
				at := strings.Index(screen.String()[seen:], want)
				if at >= 0 {
					seen += at + len(want)
				}
				return at >= 0
			})
		}
	}
	cmd, screen, enter := begin()
	t.Cleanup(func() { t.Log(screen.String()) })
	enter("", "sql> ")
	enter("CREATE TABLE t (a, b);\r", "0 rows changed")
	enter("", "sql> ")
	// run types a line, and waits for its output and the next prompt.
	run := func(line, want, prompt string) {
		t.Helper()
		enter(line+"\r", "\n")
		enter("", want)
		enter("", prompt)
	}
	count := func(want string) {
		t.Helper()
		(&call{args: []string{"sql", "SELECT count(*) FROM t"}, stdout: want + "\n"}).check(t, port)
	}
	run("BEGIN; INSERT INTO t VALUES (1, 'one');", "1 row changed", "sql*> ")
	run("SAVEPOINT s; DELETE FROM t; ROLLBACK TO s;", "1 row changed", "sql*> ")
	run("BEGIN;", "open already", "sql*> ")
	run("SELECT * FROM u;", "no such table: u", "sql*> ")
	run("SELECT b FROM t;", "one", "sql*> ")
	count("0")
	run("COMMIT;", "", "sql> ")
	count("1")
	run("COMMIT;", "no matching BEGIN", "sql> ")
	run("CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p REFERENCES p ON DELETE CASCADE);", "0 rows", "sql> ")
	run("INSERT INTO p VALUES (1); INSERT INTO c VALUES (1);", "2 rows", "sql> ")
	run("PRAGMA foreign_keys=OFF;", "", "sql> ")
	run("BEGIN; DELETE FROM p; SELECT count(*) + 70 FROM c;", "71", "sql*> ")
	run("INSERT OR ROLLBACK INTO p VALUES (2), (2);", "UNIQUE", "sql*> ")
	run("DELETE FROM t;", "Type ROLLBACK", "sql*> ")
	run("ROLLBACK; PRAGMA foreign_keys=ON;", "", "sql> ")
	enter("SELECT 1 +\x03", "sql> ")
	enter("INSERT INTO t VALUES (2, printf('%.*c', 200, 'x')) RETURNING a;\r", "\n2\r\n")
	enter("", "sql> ")
	enter("CREATE TABLE books (title);\r", "0 rows changed")
	enter("", "sql> ")
	enter("SELECT max(ti\t), 6*7 FROM bo\t;\r", "max(title)  6*7\r\nNULL        42\r\n")
	enter("", "sql> ")
	enter("SELECT * FROM t;\r", "a  b\r\n1  one\r\n2  "+strings.Repeat("x", 56)+"…\r\n")
	enter("", "sql> ")
	enter("WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i+1 FROM n) SELECT count(*) FROM n;\r", "\n")
	// The line editor echoes the newline before it lets the terminal turn Ctrl-C into a signal again.
	awaitRunningQuery(t, port)
	enter("\x03", "sql> ")
	enter("SELECT * FROM u;\r", "no such table: u")
	if strings.Contains(screen.String(), "canceled") {
		t.Error("Ctrl-C prints an error")
	}
	enter("", "sql> ")
	enter(".mode json\r", "sql> ")
	enter("SELECT a FROM t;\r", "[\r\n{\"a\":1},\r\n{\"a\":2}\r\n]\r\n")
	enter("", "sql> ")
	enter("\x04", "")
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}

	cmd, _, enter = begin()
	enter("", "sql> ")
	enter("\x1b[A", "SELECT a FROM t;") // the up arrow recalls a statement from the history
	enter("\x03", "sql> ")
	run("BEGIN; DELETE FROM t;", "2 rows changed", "sql*> ")
	enter("exit\r", "is rolled back")
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
	count("2")
}

// awaitRunningQuery waits until the node on the given port runs an SQL query.
func awaitRunningQuery(t *testing.T, port string) {
	t.Helper()
	testenv.Eventually(t, "the query runs", func() bool {
		res, err := http.Get("http://127.0.0.1:" + port + "/v1/metrics")
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		metrics, err := io.ReadAll(res.Body)
		return err == nil && strings.Contains(string(metrics), "\nkissvdb_sql_queries_running 1\n")
	})
}
