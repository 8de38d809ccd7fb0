package sqlite

import (
	"context"
	"encoding/json"
	"errors"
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
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/browser"
	"github.com/kissvdb/kissvdb/internal/sqltext"
)

var allRebuilds = flag.Bool("all-rebuilds", false, "send the table rebuilds in every way, including the console")

// The tests that need no table of cases rebuild a parent p with one child.
const (
	fkOff         = "PRAGMA foreign_keys=OFF; "
	fkOn          = "PRAGMA foreign_keys=ON; "
	rebuildSchema = `CREATE TABLE p (v PRIMARY KEY); CREATE TABLE cascading (v, ref REFERENCES p ON DELETE CASCADE);
		INSERT INTO p VALUES ('p1'); INSERT INTO cascading VALUES ('c1', 'p1')`
	rebuildP = "CREATE TABLE new_p (v PRIMARY KEY); INSERT INTO new_p SELECT * FROM p; DROP TABLE p; ALTER TABLE new_p RENAME TO p; "
)

// checkClient sends the cases through a client step by step and, with -all-rebuilds, also as one text each.
func checkClient(t *testing.T, client string, way rebuildWay) {
	t.Run("steps", func(t *testing.T) { checkRebuilds(t, client, way) })
	if *allRebuilds {
		t.Run("script", func(t *testing.T) { checkScripts(t, way.atOnce, nil) })
	}
}

func (connect rebuildWay) atOnce(t *testing.T, url string, statements []string) {
	t.Log(connect(t, url)(strings.Join(statements, " ")))
}

func TestTableRebuildsInGo(t *testing.T) {
	t.Parallel()
	checkClient(t, "Go", poolWay("kissvdb", "?_fk=1"))
}

func TestTableRebuildsInShell(t *testing.T) {
	t.Parallel()
	checkClient(t, "shell", shellWay)
	if !*allRebuilds {
		return
	}
	t.Run("file", func(t *testing.T) {
		checkScripts(t, func(t *testing.T, url string, statements []string) {
			file := filepath.Join(t.TempDir(), "script.sql")
			if err := os.WriteFile(file, []byte(strings.Join(statements, "\n")), 0o600); err != nil {
				t.Fatal(err)
			}
			typeIntoShell(t, url, []string{".read " + file})
		}, nil)
	})
	for name, start := range map[string]string{"standard input": "", "dot commands": ".tables\n"} {
		t.Run(name, func(t *testing.T) {
			checkScripts(t, func(t *testing.T, url string, statements []string) {
				s := shellSession(t, url, t.Output())
				s.Stdin = strings.NewReader(start + strings.Join(statements, "\n"))
				t.Log(new(commands.SQL).Run(t.Context(), s))
			}, nil)
		})
	}
}

// TestTableRebuildsOverHTTP sends each script as one request, which cannot roll back.
func TestTableRebuildsOverHTTP(t *testing.T) {
	t.Parallel()
	checkScripts(t, sendScript, func(script string) bool {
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
	for name, send := range map[string]func(*testing.T, string, []string){"HTTP": sendScript, "shell": typeIntoShell} {
		url := rebuildNode(t, rebuildSchema)
		send(t, url, []string{fkOff, "BEGIN;", rebuildP, fkOn, "DELETE FROM p;", "COMMIT;"})
		if rows := allRows(t, openPool(t, "kissvdb", url), "SELECT v FROM cascading"); rows != nil {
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
		url := rebuildNode(t, "")
		typeIntoShell(t, url, []string{".read " + dump, next})
		if rows := allRows(t, openPool(t, "kissvdb", url), "SELECT v FROM cascading"); (rows != nil) != keeps {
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

func shellSession(t *testing.T, url string, stderr io.Writer) *commands.Session {
	return &commands.Session{
		Client: rebuildClient(t, url), Interruptible: context.WithCancel,
		Out: &results.Printer{Out: io.Discard, Format: results.JSON}, Stderr: stderr,
	}
}

func typeIntoShell(t *testing.T, url string, lines []string) {
	send := shellWay(t, url)
	for _, line := range lines {
		t.Log(send(line))
	}
}

// shellWay starts a shell, and types each request as one line.
func shellWay(t *testing.T, url string) func(string) error {
	var stderr strings.Builder
	keys := keyboard{lines: make(chan string), waits: make(chan struct{})}
	s := shellSession(t, url, &stderr)
	s.Prompt = func() commands.Prompt { return keys }
	go func() {
		defer close(keys.waits)
		if err := new(commands.SQL).Run(context.WithoutCancel(t.Context()), s); err != nil {
			t.Error(err)
		}
	}()
	<-keys.waits
	t.Cleanup(func() {
		close(keys.lines)
		<-keys.waits
	})
	return func(line string) error {
		stderr.Reset()
		if !strings.HasPrefix(line, ".") {
			line += ";"
		}
		keys.lines <- line
		<-keys.waits
		return messageError(stderr.String())
	}
}

// A keyboard is a commands.Prompt that tells when it waits for a line.
type keyboard struct {
	lines chan string
	waits chan struct{}
}

func (k keyboard) Prompt(string) (string, error) {
	k.waits <- struct{}{}
	if line, open := <-k.lines; open {
		return line, nil
	}
	return "", io.EOF
}

func (keyboard) AppendHistory(string)                 {}
func (keyboard) SetWordCompleter(liner.WordCompleter) {}
func (keyboard) Close() error                         { return nil }

// messageError returns nil for an empty message.
func messageError(message string) error {
	if message == "" {
		return nil
	}
	return errors.New(message)
}

func TestTableRebuildsInPython(t *testing.T) {
	t.Parallel()
	byDefault := programWay(t, "python3", "-B", harness.Path("e2e/sqlite/testdata/rebuild.py"))
	checkClient(t, "Python", func(t *testing.T, url string) func(string) error {
		send := byDefault(t, url)
		if err := send(fkOn); err != nil {
			t.Fatal(err)
		}
		return send
	})
	if *allRebuilds {
		t.Run("without ON", func(t *testing.T) { checkClient(t, "Python", byDefault) })
	}
}

func TestTableRebuildsInJavaScript(t *testing.T) {
	t.Parallel()
	checkClient(t, "JavaScript", programWay(t, "node", harness.Path("e2e/sqlite/testdata/rebuild.mjs")))
}

// programWay starts a program that reads a line of JSON for each request: the number of a connection, its URL, and the
// statements. No statements close the connection. The program answers with the message of the error, which may be empty.
func programWay(t *testing.T, name string, args ...string) rebuildWay {
	if _, err := exec.LookPath(name); err != nil {
		t.Skip("needs " + name)
	}
	cmd := exec.CommandContext(t.Context(), name, args...)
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
	answers, connections := json.NewDecoder(out), 0
	return func(t *testing.T, url string) func(string) error {
		connections++
		number := connections
		send := func(sql string) error {
			var message string
			statements := []string{}
			for _, s := range sqltext.Split(sql) {
				statements = append(statements, s.SQL)
			}
			if err := errors.Join(json.NewEncoder(requests).Encode([]any{number, url, statements}), answers.Decode(&message)); err != nil {
				t.Fatal("the program has ended:", err)
			}
			return messageError(message)
		}
		t.Cleanup(func() { _ = send("") })
		return send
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
		p.WaitForText(".sql summary", "q")
		for _, statement := range statements {
			t.Log(statement, p.Eval(fmt.Sprintf("(%s)(%q)", runInEditor, statement)))
		}
	}
	t.Run("numbers in errors", func(t *testing.T) {
		p := browser.Open(rebuildNode(t, "") + "/#/sql")
		p.WaitForText(".sql .facts", "None yet")
		for _, text := range []string{fkOff, "DROP TABLE IF EXISTS a; DELETE FROM b"} {
			p.Eval(fmt.Sprintf("(%s)(%q)", runInEditor, text))
		}
		p.WaitForText(".result", "statement 2, DELETE")
	})
	t.Run("another view before the drop", func(t *testing.T) {
		p := browser.Open(rebuildNode(t, "") + "/#/sql")
		p.WaitForText(".sql .facts", "None yet")
		for _, text := range []string{"CREATE TABLE original (a)", "INSERT INTO missing SELECT * FROM original"} {
			p.Eval(fmt.Sprintf("(%s)(%q)", runInEditor, text))
		}
		p.Eval("location.hash = '#/'")
		p.WaitForText("body", "Time to answer")
		p.Eval("location.hash = '#/sql'")
		p.WaitForText(".sql summary", "original")
		p.Eval(fmt.Sprintf("(%s)(%q)", runInEditor, "DROP TABLE original"))
		p.WaitForText(".result", "Copying the rows has failed")
	})
	lacksBegin := func(script string) bool { return !strings.Contains(script, "BEGIN") }
	t.Run("statements", func(t *testing.T) { checkScripts(t, send, lacksBegin) })
	t.Run("script", func(t *testing.T) {
		atOnce := func(t *testing.T, url string, statements []string) {
			send(t, url, []string{strings.Join(statements, " ")})
		}
		checkScripts(t, atOnce, func(script string) bool { return lacksBegin(script) && strings.Contains(script, "SAVEPOINT") })
	})
}
