package e2e

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
)

const consoleKey = "the-API-key-of-the-cluster-of-the-console"

// hostile is a name that would run if it became HTML, and that is partly written from
// right to left.
const hostile = `<img src=x onerror=document.title='run'> שלום`

// TestConsole uses the views of the console as an operator does, while the leader is
// killed. What users have stored remains text.
func TestConsole(t *testing.T) {
	t.Parallel()
	c := startKeyed(t, consoleKey, "--sqlite-enabled", "--backup-to", filepath.Join(t.TempDir(), "backups"))
	leader, followers := c.Roles()
	node := followers[0]
	p := console{startChromium(t).open(node.URL + "/"), followers[1]}
	p.wait("dialog input", "")
	p.write(consoleKey)
	p.press("Enter")
	for _, member := range c.nodes {
		p.wait(".card h2", member.ID)
	}
	p.wait(".role", "leader")

	p.open("keys")
	p.click("New key")
	p.fill("dialog input", hostile)
	p.click("Continue")
	p.wait(".editor .facts", "Does not exist yet")
	p.fill(".editor textarea", `{"note": "`+strings.ReplaceAll(hostile, `"`, `\"`)+`", "big": 12345678901234567890}`)
	p.click("Save")
	p.wait(".editor .facts", "Revision 1")
	p.wait(".rows .name", hostile)
	p.wait(".rows .value", "12345678901234567890")

	p.conflict()
	p.search()
	p.sql()
	p.transactions()
	p.vectors()

	p.open("live")
	p.wait(".events .name", hostile)
	p.wait(".events .type", "sql_executed")

	leader.Kill()
	p.open("cluster")
	p.wait(".card.down h2", leader.ID)
	p.wait(".role", "leader")
	p.open("keys")
	p.click("New key")
	p.fill("dialog input", "after")
	p.click("Continue")
	p.wait(".editor .facts", "Does not exist yet")
	p.fill(".editor textarea", "1")
	p.click("Save")
	p.wait(".rows .name", "after")
	leader.Start()
	c.WaitReady()
	p.open("cluster")
	clienttest.WaitFor(t, "the console to see all nodes", func() error {
		if down := p.eval("document.querySelectorAll('.card.down').length"); down != "0" {
			return fmt.Errorf("%s are down", down)
		}
		return nil
	})
	p.useToken()
	p.check(node.URL)

	p.unlock(consoleKey)
	node.Kill()
	p.wait(".banner:not([hidden]) a", leader.ID)
	node.Start()
	c.WaitReady()
	p.wait(".banner[hidden]", "")
}

// console is the page at /.
type console struct {
	*tab
	other *Process // a node that somebody else uses
}

// conflict edits a document that somebody else changes meanwhile.
func (p console) conflict() {
	p.t.Helper()
	p.open("documents")
	p.click("New document")
	p.fill("dialog input", "people")
	p.fill("dialog label:nth-of-type(2) input", hostile)
	p.click("Continue")
	p.wait(".editor .facts", "Does not exist yet")
	p.fill(".editor textarea", `{"city": "Lima"}`)
	p.click("Save")
	p.wait(".editor .facts", "Revision 1")
	p.fill(".editor textarea", `{"city": "Cusco"}`)
	if _, _, err := p.other.Client.Put(requestContext(p.t), "doc:people:"+hostile, Put{Value: json.RawMessage(`{"city":"Quito"}`)}); err != nil {
		p.t.Fatal(err)
	}
	p.wait(".news", "Somebody else has changed this")
	p.click("Compare")
	p.wait(".compare .differs", "Cusco")
	p.wait(".compare .differs", "Quito")
	p.click("Keep mine")
	p.wait(".editor .facts", "Revision 3")
	p.wait(".rows .value", "Cusco")
}

func (p console) sql() {
	p.t.Helper()
	p.open("sql")
	p.fill(".sql textarea", `CREATE TABLE "`+hostile+`" (x); INSERT INTO "`+hostile+`" VALUES ('<b>bold</b>'), (NULL)`)
	p.click("Run")
	p.wait(".sql .facts", "Rows changed: 2")
	p.wait(".sql summary", hostile)
	p.click("Show rows")
	p.wait(".table td", "<b>bold</b>")
	p.fill(".sql textarea", `SELECT * FROM "<i>none</i>"`)
	p.click("Run")
	p.wait(".result .error", "<i>none</i>")
}

// transactions runs SQL transactions in several steps, and ends them in every way.
func (p console) transactions() {
	p.t.Helper()
	run := func(sql, selector, text string) {
		p.t.Helper()
		p.fill(".sql textarea", sql)
		p.click("Run")
		p.wait(selector, text)
	}
	// The write waits for the lock, for less time than the transaction may be idle.
	stored := func(want string) {
		p.t.Helper()
		var res struct{ Rows []struct{ All string } }
		body := map[string]any{"sql": "UPDATE tx SET x = x WHERE x = 0 RETURNING (SELECT group_concat(x) FROM tx) AS \"all\""}
		if _, err := p.other.Client.Do(requestContext(p.t), "POST", "/v1/sql/exec", body, &res); err != nil || res.Rows[0].All != want {
			p.t.Fatalf("the table has %v, want %s: %v", res, want, err)
		}
	}
	run("BEGIN; CREATE TABLE tx(x UNIQUE); INSERT INTO tx VALUES (0); COMMIT;", ".sql summary", "tx")
	run("-- a comment; COMMIT\nbegin", ".transaction.open", "A transaction is open")
	run("INSERT INTO tx VALUES (1); SAVEPOINT a; INSERT INTO tx VALUES ('; COMMIT;')", ".sql .facts", "Rows changed: 2")
	run("INSERT INTO tx VALUES (1)", ".result .error", "UNIQUE")
	run("SELECT x FROM tx", ".table td", "; COMMIT;")
	run("ROLLBACK TO a; CREATE TRIGGER g AFTER DELETE ON tx BEGIN SELECT 1; END; RELEASE a", ".sql .facts", "Rows changed: 0")
	p.click("Commit")
	p.wait(".transaction", "The transaction is committed")
	stored("0,1")

	run("BEGIN IMMEDIATE; INSERT INTO tx VALUES (2); ROLLBACK", ".transaction", "The transaction is rolled back")
	run("COMMIT", ".result .error", "No transaction is open")
	run("BEGIN; INSERT INTO tx VALUES (3); INSERT OR ROLLBACK INTO tx VALUES (1)", ".transaction.lost", "nothing of it was written")
	run("INSERT INTO tx VALUES (4)", ".result .error", "Nothing was run")
	p.click("Close")

	run("BEGIN; INSERT INTO tx VALUES (5)", ".sql .facts", "Rows changed: 1")
	p.open("keys")
	stored("0,1")
	p.open("sql")
	run("BEGIN; INSERT INTO tx VALUES (6)", ".sql .facts", "Rows changed: 1")
	p.do(p.session, "Page.reload", nil, nil)
	stored("0,1")
	p.wait("dialog input", "")
	p.write(consoleKey)
	p.press("Enter")
	p.wait(".sql summary", "tx")
}

func (p console) vectors() {
	p.t.Helper()
	p.open("vectors")
	p.click("New collection")
	p.fill("dialog input", "colors")
	p.fill("dialog [type=number]", "2")
	p.eval("document.querySelector('dialog select').value = 'euclidean'")
	p.click("Create")
	p.wait(".figures", "Euclidean distance")
	p.wait(".vectors .rows", "No vectors")
	items := []map[string]any{{"id": hostile, "vector": []int{1, 0}}, {"id": "blue", "vector": []int{0, 1}, "meta": map[string]any{"of": "the sky"}}, {"id": "pink", "vector": []int{2, 1}}}
	if _, err := p.other.Client.Do(requestContext(p.t), "POST", "/v1/vector/colors/upsert_batch", map[string]any{"items": items}, nil); err != nil {
		p.t.Fatal(err)
	}
	p.open("backup")
	p.click("Back up now")
	p.wait(".panel tbody td", ":") // its time
	p.open("vectors")
	p.fill(".detail [name=what]", "pink")
	p.click("Search")
	p.wait(".hits li:nth-child(2) .name", hostile)
	p.wait(".hits .facts", "3 of the 3 best")
	p.eval("document.querySelector('.detail [name=by]').value = 'words'")
	p.fill(".detail [name=what]", "color of the sky")
	p.click("Search")
	p.wait(".hits li:only-child .name", "blue")
}

// useToken makes a token, and continues with it.
func (p console) useToken() {
	p.t.Helper()
	p.open("access")
	p.fill("[name=write]", "state/aft*")
	p.click("Make a token")
	p.wait(".panel .command code", "eyJ")
	p.unlock(p.eval("document.querySelector('.panel .command code').textContent"))
	p.open("keys")
	p.wait(".rows .name", "after")
	if names := p.eval("[...document.querySelectorAll('.rows .name')].map(name => name.textContent).join()"); names != "after" {
		p.t.Errorf("the token shows %s", names)
	}
}

// unlock changes the key of the page.
func (p console) unlock(key string) {
	p.t.Helper()
	p.click("Key or token")
	p.fill("dialog input", key)
	p.click("Open")
	clienttest.WaitFor(p.t, "the key to be accepted", func() error {
		if dialog := p.eval("document.querySelector('dialog')?.innerText ?? ''"); dialog != "" {
			return fmt.Errorf("the page shows %s", dialog)
		}
		return nil
	})
}

// open opens a view.
func (p console) open(view string) {
	p.t.Helper()
	p.eval("location.hash = '#/" + view + "'")
	p.wait("main .view."+view, "")
}

// wait waits until an element that the selector finds contains the text.
func (p console) wait(selector, text string) {
	p.t.Helper()
	clienttest.WaitFor(p.t, selector+" to contain "+text, func() error {
		if p.eval(fmt.Sprintf("[...document.querySelectorAll(%q)].some(found => found.textContent.includes(%s))", selector, strconv.Quote(text))) == "true" {
			return nil
		}
		return fmt.Errorf("the page shows %s; %s", p.eval("document.body.innerText"), p.lines())
	})
}

// click clicks the button with this text, in the dialog if one is open.
func (p console) click(text string) {
	p.t.Helper()
	button := fmt.Sprintf("[...(document.querySelector('dialog') ?? document).querySelectorAll('button')].find(button => button.textContent === %q && !button.disabled)", text)
	clienttest.WaitFor(p.t, "the button "+text, func() error {
		if p.eval("!!"+button) != "true" {
			return fmt.Errorf("the page shows %s", p.eval("document.body.innerText"))
		}
		return nil
	})
	p.eval(button + ".click()")
}

// fill replaces the text of a field.
func (p console) fill(selector, text string) {
	p.t.Helper()
	p.wait(selector, "")
	p.eval(fmt.Sprintf("document.querySelector(%q).select()", selector))
	p.write(text)
}

// check checks that the page has only talked to its node, and that nothing has failed but
// what had to.
func (p console) check(node string) {
	p.t.Helper()
	if title := p.eval("document.title"); !strings.HasSuffix(title, "KissVDB") {
		p.t.Errorf("a script has changed the title to %q", title)
	}
	if others := p.eval("performance.getEntriesByType('resource').map(entry => entry.name).filter(name => !name.startsWith('" + node + "/')).join()"); others != "" {
		p.t.Errorf("the page has loaded %s", others)
	}
	expected := regexp.MustCompile(`^error: Failed to load resource: the server responded with a status of (400|403|404|409)`)
	for _, line := range p.lines() {
		if !expected.MatchString(line) {
			p.t.Errorf("the console of the browser shows %s", line)
		}
	}
}
