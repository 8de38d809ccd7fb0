package sqlite

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/peterh/liner"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/commands"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/e2e/harness/browser"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

var allRebuilds = flag.Bool("all-rebuilds", false, "send the table rebuilds in every way, including the console")

func TestTableRebuildsInGo(t *testing.T) {
	t.Parallel()
	driver := func(t *testing.T, url string, statements []string) {
		execEach(t, openPool(t, "kissvdb", url+"?_fk=1"), statements)
	}
	t.Run("cleanup", func(t *testing.T) { checkCleanup(t, driver) })
	for name, send := range map[string]rebuildWay{
		"driver":        driver,
		"driver script": atOnce(driver),
		"shell":         typeIntoShell,
		"shell line":    atOnce(typeIntoShell),
		"shell file": func(t *testing.T, url string, statements []string) {
			file := filepath.Join(t.TempDir(), "script.sql")
			if err := os.WriteFile(file, []byte(strings.Join(statements, "\n")), 0o600); err != nil {
				t.Fatal(err)
			}
			typeIntoShell(t, url, []string{".read " + file})
		},
		"standard input": func(t *testing.T, url string, statements []string) {
			runSQLCommand(t, url, &commands.Session{Stdin: strings.NewReader(strings.Join(statements, "\n"))})
		},
		"dot commands": func(t *testing.T, url string, statements []string) {
			runSQLCommand(t, url, &commands.Session{Stdin: strings.NewReader(".tables\n" + strings.Join(statements, "\n"))})
		},
	} {
		if *allRebuilds || name == "driver" || name == "shell" {
			t.Run(name, func(t *testing.T) { checkRebuilds(t, send, nil) })
		}
	}
}

// TestTableRebuildsOverHTTP sends each script as one request, which cannot roll back.
func TestTableRebuildsOverHTTP(t *testing.T) {
	t.Parallel()
	checkRebuilds(t, sendScript, func(script string) bool {
		return strings.Contains(script, "ROLLBACK") || strings.Contains(script, "SAVEPOINT")
	})
}

func sendScript(t *testing.T, url string, statements []string) {
	_, err := rebuildClient(t, url).Script(t.Context(), strings.Join(statements, " "), nil)
	t.Log(err)
}

// TestTableRebuildsEndAtOn checks that a deletion cascades after a rebuild and an ON in the same transaction.
func TestTableRebuildsEndAtOn(t *testing.T) {
	t.Parallel()
	for name, send := range map[string]rebuildWay{"HTTP": sendScript, "shell": typeIntoShell} {
		url := rebuildNode(t)
		send(t, url, []string{rebuildSchema + ";", fkOff, "BEGIN;", rebuildP, fkOn, "DELETE FROM p;", "COMMIT;"})
		if rows := firstColumn(t, openPool(t, "kissvdb", url), "SELECT v FROM cascading"); rows != nil {
			t.Errorf("%s: the deletion has left %q", name, rows)
		}
	}
}

// TestTableRebuildsAfterDump checks that the pragma of a dump protects a later rebuild, but does not stop later cascades.
func TestTableRebuildsAfterDump(t *testing.T) {
	t.Parallel()
	dump := filepath.Join(t.TempDir(), "dump.sql")
	if err := os.WriteFile(dump, []byte(fkOff+"BEGIN;"+rebuildSchema+"; COMMIT;"), 0o600); err != nil {
		t.Fatal(err)
	}
	for next, keeps := range map[string]bool{rebuildP: true, "DELETE FROM p;": false} {
		url := rebuildNode(t)
		typeIntoShell(t, url, []string{".read " + dump, next})
		if rows := firstColumn(t, openPool(t, "kissvdb", url), "SELECT v FROM cascading"); (rows != nil) != keeps {
			t.Errorf("%s has left %q", next, rows)
		}
	}
}

func rebuildClient(t *testing.T, url string) *client.Client {
	c, err := client.Open(client.Config{Endpoints: []string{url}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func runSQLCommand(t *testing.T, url string, s *commands.Session) {
	s.Client, s.Interruptible = rebuildClient(t, url), context.WithCancel
	s.Out, s.Stderr = &results.Printer{Out: io.Discard, Format: results.JSON}, t.Output()
	t.Log(new(commands.SQL).Run(t.Context(), s))
}

func typeIntoShell(t *testing.T, url string, lines []string) {
	runSQLCommand(t, url, &commands.Session{Prompt: func() commands.Prompt { return &typedLines{lines} }})
}

// typedLines is a commands.Prompt that returns fixed lines.
type typedLines struct{ lines []string }

func (l *typedLines) Prompt(string) (line string, err error) {
	if len(l.lines) == 0 {
		return "", io.EOF
	}
	line, l.lines = l.lines[0], l.lines[1:]
	return line, nil
}

func (*typedLines) AppendHistory(string)                 {}
func (*typedLines) SetWordCompleter(liner.WordCompleter) {}
func (*typedLines) Close() error                         { return nil }

func TestTableRebuildsInPython(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("needs python3")
	}
	withKeysOn := func(send rebuildWay) rebuildWay {
		return func(t *testing.T, url string, statements []string) {
			send(t, url, append([]string{fkOn}, statements...))
		}
	}
	execute := pythonWay(t, "execute")
	t.Run("cleanup", func(t *testing.T) { checkCleanup(t, execute) })
	ways := map[string]rebuildWay{"execute with keys on": withKeysOn(execute)}
	if *allRebuilds {
		script := atOnce(pythonWay(t, "executescript"))
		ways["execute"], ways["script"], ways["script with keys on"] = execute, script, withKeysOn(script)
	}
	for name, send := range ways {
		t.Run(name, func(t *testing.T) { checkRebuilds(t, send, nil) })
	}
}

// pythonWay starts a program that passes statements to the given method of a DB-API connection.
func pythonWay(t *testing.T, method string) rebuildWay {
	cmd := exec.CommandContext(t.Context(), "python3", "-B", harness.Path("e2e/sqlite/testdata/rebuild.py"), method)
	cmd.Env, cmd.Stderr = append(os.Environ(), "PYTHONPATH="+harness.Path("api/client/python")), t.Output()
	requests, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // The context has killed it.
	answers := bufio.NewScanner(out)
	return func(t *testing.T, url string, statements []string) {
		if err := json.NewEncoder(requests).Encode([]any{url, statements}); err != nil || !answers.Scan() {
			t.Fatal("the program has ended:", err)
		}
		t.Log(answers.Text())
	}
}

// runInEditor is a JavaScript function that runs a text in the console, and returns what the console then shows.
const runInEditor = `text => new Promise(resolve => {
	const button = document.querySelector('.sql footer .primary');
	new MutationObserver((_, observer) => {
		document.querySelector('dialog[open] .danger')?.click();
		if (button.disabled) return;
		observer.disconnect();
		resolve(document.querySelector('.result').textContent);
	}).observe(document.body, {subtree: true, attributes: true, childList: true});
	document.querySelector('.sql textarea').value = text;
	button.click();
})`

// TestTableRebuildsInConsole allows the console to refuse a SAVEPOINT without BEGIN, and a drop that is committed on its own.
func TestTableRebuildsInConsole(t *testing.T) {
	if !*allRebuilds {
		t.Skip("needs -all-rebuilds")
	}
	t.Parallel()
	browser := browser.Start(t)
	send := func(t *testing.T, url string, statements []string) {
		p := browser.Open(url + "/#/sql")
		defer p.Send("Page.navigate", map[string]any{"url": "about:blank"})
		p.WaitForText(".sql summary", "plain")
		for _, statement := range statements {
			t.Log(statement, p.Eval(fmt.Sprintf("(%s)(%q)", runInEditor, statement)))
		}
	}
	t.Run("numbers in errors", func(t *testing.T) {
		p := browser.Open(rebuildNode(t) + "/#/sql")
		p.WaitForText(".sql .facts", "None yet")
		for _, text := range []string{fkOff, "DROP TABLE IF EXISTS a; DELETE FROM b"} {
			p.Eval(fmt.Sprintf("(%s)(%q)", runInEditor, text))
		}
		p.WaitForText(".result", "statement 2, DELETE")
	})
	lacksBegin := func(script string) bool { return !strings.Contains(script, "BEGIN") }
	t.Run("statements", func(t *testing.T) { checkRebuilds(t, send, lacksBegin) })
	t.Run("script", func(t *testing.T) {
		checkRebuilds(t, atOnce(send), func(script string) bool { return lacksBegin(script) && strings.Contains(script, "SAVEPOINT") })
	})
}
