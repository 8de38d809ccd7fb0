package console

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/browser"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

const consoleKey = "the-API-key-of-the-cluster-of-the-console"

// hostile is a name that would run a script if it were rendered as HTML. It also contains right-to-left
// text.
const hostile = `<img src=x onerror=document.title='run'> שלום`

// TestConsole uses the views of the console as an operator would, while first the leader and then the node
// that served the page are killed. Stored data must never be rendered as HTML.
func TestConsole(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := harness.StartKeyed(t, consoleKey, "--sqlite-enabled", "--backup-to", filepath.Join(t.TempDir(), "backups"))
	leader, followers := c.Roles()
	node := followers[0]
	p := console{browser.Start(t).Open(node.URL + "/"), followers[1]}
	p.WaitForText("dialog input", "")
	p.Type(consoleKey)
	p.Press("Enter")
	for _, member := range c.Nodes() {
		p.WaitForText(".card h2", member.ID)
	}
	p.WaitForText(".role", "leader")

	p.open("keys")
	p.WaitForText(".first-step", "No keys yet")
	p.click("New key")
	p.fill("dialog input", hostile)
	p.click("Continue")
	p.WaitForText(".editor .facts", "Does not exist yet")
	p.fill(".editor textarea", `{"note": "`+strings.ReplaceAll(hostile, `"`, `\"`)+`", "big": 12345678901234567890}`)
	p.click("Save")
	p.WaitForText(".editor .facts", "Revision 1")
	p.WaitForText(".rows .name", hostile)
	p.WaitForText(".rows .value .numeral", "12345678901234567890")
	p.Eval("navigator.clipboard.writeText = async text => { window.copied = text; }")
	p.click("Copy as curl")
	p.Expect("/^curl -X PUT .*\"big\":12345678901234567890/.test(copied) || copied", "true")

	p.conflict()
	p.table()
	p.search()
	p.folders()
	p.sql()
	p.runSelection()
	p.resultValues()
	p.transactions()
	p.refusedToken()
	p.vectors()
	p.sets()

	p.open("live")
	p.WaitForText(".events .name", hostile)
	p.WaitForText(".events .type", "sql_executed")

	leader.Kill()
	p.open("cluster")
	p.WaitForText(".card.down h2", leader.ID)
	p.WaitForText(".role", "leader")
	p.open("keys")
	p.click("New key")
	p.fill("dialog input", "after")
	p.click("Continue")
	p.WaitForText(".editor .facts", "Does not exist yet")
	p.fill(".editor textarea", "1")
	p.click("Save")
	p.WaitForText(".rows .name", "after")
	leader.Start()
	c.WaitReady()
	p.open("cluster")
	p.Expect("document.querySelectorAll('.card.down').length", "0")
	p.WaitForText(".size dl > :first-child dd", "KiB")
	p.useToken()

	// The page must fail over even though the token is not allowed to list the members.
	node.Kill()
	p.put("after", "2")
	p.WaitForText(".editor .facts", "Revision 2")
	p.fill(".editor textarea", "3")
	p.click("Save")
	p.WaitForText(".editor .facts", "Revision 3")
	p.unlock(consoleKey)
	p.WaitForText(".banner:not([hidden])", "The page continues on")
	p.WaitForText(".summary", "2 of 3 nodes")
	node.Start()
	c.WaitReady()
	p.WaitForText(".banner[hidden]", "")
	p.check(c.Nodes())
}

// TestConsoleWithoutMajority kills the node that served the page and a second node. The page must switch to
// the remaining node and show why that node is not ready.
func TestConsoleWithoutMajority(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := harness.StartKeyed(t, consoleKey)
	last, lost := c.Nodes()[0], c.Nodes()[1:]
	p := console{browser.Start(t).Open(lost[0].URL + "/"), last}
	p.WaitForText("dialog input", "")
	p.Type(consoleKey)
	p.Press("Enter")
	p.put("kept", "1")
	p.WaitForText(fmt.Sprintf(".card[aria-label=%s] .memory-parts li", last.ID), "Keys and documents")

	lost[1].Kill()
	lost[0].Kill()
	p.WaitForText(".banner.bad", "No node leads")
	p.WaitForText(".banner.bad", last.ID+": no leader is known")
	p.WaitForText(".banner.bad", lost[0].ID+" does not answer")
	p.WaitForText(".summary", last.ID+" · 1 of 3 nodes")
	p.WaitForText(".card:not(.down) h2", last.ID)
	p.open("keys")
	p.WaitForText(".rows .name", "kept")

	last.Kill()
	p.open("cluster")
	p.WaitForText(".banner.bad", "This page reaches no node")
	p.Expect("document.querySelectorAll('.memory-parts li').length", "0")

	// An empty node serves no reads, and lists no members.
	if err := lost[0].Wipe(); err != nil {
		t.Fatal(err)
	}
	lost[0].Start()
	p.WaitForText(".summary", lost[0].ID+" · not a member")
	p.WaitForText(".banner.bad", last.ID+" does not answer")
	p.unlock(consoleKey)

	last.Start()
	lost[1].Start()
	p.WaitForText(".banner[hidden]", "")
	p.WaitForText(".summary.good", "3 of 3 nodes")
	p.check(c.Nodes())
}

// console is the web console, open in a browser tab.
type console struct {
	*browser.Page
	// other is the node through which the test acts as a second user.
	other *harness.Process
}

// conflict edits a document that somebody else changes meanwhile.
func (p console) conflict() {
	p.T().Helper()
	p.open("documents")
	p.click("New document")
	p.fill("dialog input", "people")
	p.fill("dialog label:nth-of-type(2) input", hostile)
	p.click("Continue")
	p.WaitForText(".editor .facts", "Does not exist yet")
	p.fill(".editor textarea", `{"city": "Lima"}`)
	p.click("Save")
	p.WaitForText(".editor .facts", "Revision 1")
	p.fill(".editor textarea", `{"city": "Cusco"}`)
	// The unsaved edit survives a change of view and a reload, and the page does not ask for the API key
	// again.
	p.open("cluster")
	p.Expect("dispatchEvent(new Event('beforeunload', {cancelable: true}))", "false")
	p.put("doc:people:"+hostile, `{"city":"Quito"}`)
	p.Reload()
	p.WaitForText(".unsaved a", "doc/people/"+hostile)
	p.Eval("document.querySelector('.unsaved a').click()")
	p.WaitForText(".news:not([hidden])", "Somebody else has changed this")
	p.click("Compare")
	p.WaitForText(".compare .differs", "Cusco")
	p.WaitForText(".compare .differs", "Quito")
	p.click("Keep mine")
	p.WaitForText(".editor .facts", "Revision 3")
	p.WaitForText(".rows td", "Cusco")
	p.WaitForText(".unsaved[hidden]", "")

	p.fill(".editor textarea", `{"city": "Tacna"}`)
	p.put("doc:people:"+hostile, `{"city":"Loja"}`)
	p.WaitForText(".news:not([hidden])", "Somebody else has changed this")
	p.click("Discard")
	p.WaitForText("dialog", "Discard your changes")
	p.click("Discard")
	p.WaitForText(".editor .string", "Loja")
}

func (p console) sql() {
	p.T().Helper()
	p.open("sql")
	p.fill(".sql textarea", `CREATE TABLE "`+hostile+`" (x); INSERT INTO "`+hostile+`" VALUES ('<b>bold</b>'), (NULL)`)
	p.click("Run")
	p.WaitForText(".sql .facts", "Rows changed: 2")
	p.WaitForText(".sql summary", hostile)
	p.click("Show rows")
	p.WaitForText(".table td", "<b>bold</b>")
	p.fill(".sql textarea", `SELECT * FROM "<i>none</i>"`)
	p.click("Run")
	p.WaitForText(".result .error", "<i>none</i>")

	// When the SQL view is reopened, the editor shows its previous text if that text is a query or has not
	// run yet. A write statement that has already run is not shown again.
	reopen := func(want string) {
		p.T().Helper()
		p.open("access")
		p.open("sql")
		p.Expect("document.querySelector('.sql textarea').value", want)
	}
	p.fill(".sql textarea", "SELECT 'one'")
	p.WaitForText(".source .keyword", "SELECT")
	reopen("SELECT 'one'")
	p.click("Run")
	p.WaitForText(".sql .facts", "Rows: 1")
	reopen("SELECT 'one'")
	p.fill(".sql textarea", "DROP TABLE IF EXISTS gone")
	p.click("Run")
	p.WaitForText("dialog", "DROP TABLE IF EXISTS gone")
	p.click("Run")
	p.WaitForText(".sql .facts", "Rows changed: 0")
	reopen("")
}

// transactions runs SQL transactions in several steps, and ends them in every way.
func (p console) transactions() {
	p.T().Helper()
	run := func(sql, selector, text string) {
		p.T().Helper()
		p.fill(".sql textarea", sql)
		p.click("Run")
		p.WaitForText(selector, text)
	}
	// stored checks the contents of the table tx. It uses an UPDATE rather than a SELECT, in order to detect
	// a transaction that the console has left open. Such a transaction holds the write lock, and the UPDATE
	// gives up waiting for the lock before the transaction times out.
	stored := func(want string) {
		p.T().Helper()
		var res struct{ Rows []struct{ All string } }
		body := map[string]any{"sql": "UPDATE tx SET x = x WHERE x = 0 RETURNING (SELECT group_concat(x) FROM tx) AS \"all\""}
		if _, err := p.other.Client.Do(harness.RequestContext(p.T()), "POST", "/v1/sql/exec", body, &res); err != nil || res.Rows[0].All != want {
			p.T().Fatalf("the table has %v, want %s: %v", res, want, err)
		}
	}
	run("BEGIN; CREATE TABLE tx(x UNIQUE); INSERT INTO tx VALUES (0); COMMIT;", ".sql summary", "tx")
	run("-- a comment; COMMIT\nbegin", ".transaction.open", "A transaction is open")
	run("INSERT INTO tx VALUES (1); SAVEPOINT a; INSERT INTO tx VALUES ('; COMMIT;')", ".sql .facts", "Rows changed: 2")
	run("INSERT INTO tx VALUES (1)", ".result .error", "UNIQUE")
	run("SELECT x FROM tx", ".table td", "; COMMIT;")
	run("ROLLBACK TO a; CREATE TRIGGER g AFTER DELETE ON tx BEGIN SELECT 1; END; RELEASE a", ".sql .facts", "Rows changed: 0")
	p.click("Commit")
	p.WaitForText(".transaction", "The transaction is committed")
	stored("0,1")

	run("BEGIN IMMEDIATE; INSERT INTO tx VALUES (2); ROLLBACK", ".transaction", "The transaction is rolled back")
	run("COMMIT", ".result .error", "No transaction is open")
	run("BEGIN; INSERT INTO tx VALUES (3); INSERT OR ROLLBACK INTO tx VALUES (1)", ".transaction.lost", "nothing of it was written")
	run("INSERT INTO tx VALUES (4)", ".result .error", "Nothing was run")
	p.click("Close")

	run("BEGIN; INSERT INTO tx VALUES (5)", ".sql .facts", "Rows changed: 1")
	p.Eval("location.hash = '#/keys'")
	p.WaitForText("dialog", "The open transaction will be rolled back")
	p.click("Leave")
	stored("0,1")
	p.open("sql")
	run("BEGIN; INSERT INTO tx VALUES (6)", ".sql .facts", "Rows changed: 1")
	p.Reload()
	stored("0,1")
	p.WaitForText(".sql summary", "tx")
}

func (p console) vectors() {
	p.T().Helper()
	p.open("vectors")
	p.click("New collection")
	p.fill("dialog input", "colors")
	p.fill("dialog [type=number]", "2")
	p.Eval("document.querySelector('dialog select').value = 'euclidean'")
	p.click("Create")
	p.WaitForText(".count", "Euclidean distance")
	p.WaitForText(".first-step", "No vectors yet")
	p.click("New vector")
	p.fill("dialog input", "pink")
	p.click("Continue")
	p.WaitForText(".editor .facts", "Does not exist yet")
	p.fill(".editor textarea", `{"vector": [9, 9]}`)
	p.click("Save")
	p.WaitForText(".rows .name", "pink")
	p.fill(".editor textarea", `{"vector": [2, 1], "meta": {"code": 12345678901234567890}}`)
	p.click("Save")
	p.WaitForText(".rows td", "12345678901234567890")
	p.post("/v1/vector/colors/upsert_batch", map[string]any{"items": []map[string]any{
		{"id": hostile, "vector": []int{1, 0}}, {"id": "blue", "vector": []int{0, 1}, "meta": map[string]any{"of": "the sky"}},
	}})
	p.open("backup")
	p.click("Back up now")
	// Wait until the time of the backup is shown.
	p.WaitForText(".panel tbody td", ":")
	p.open("vectors")
	p.fill("[name=what]", "pink")
	p.click("Search")
	p.WaitForText(".hits tr:nth-child(2) .name", hostile)
	p.WaitForText(".hits tr:nth-child(3) td", "the sky")
	p.WaitForText(".hits .facts", "3 of the 3 best")
	p.Eval("document.querySelector('[name=by]').value = 'words'")
	p.fill("[name=what]", "color of the sky")
	p.click("Search")
	p.Expect(names, "blue")
	p.click("blue")
	p.click("Delete")
	p.WaitForText("dialog", "Delete blue?")
	p.click("Delete")
	p.WaitForText(".rows", "Nothing found")
}

// useToken creates a token, signs in with it, and leaves the page in the editor of the key "after".
func (p console) useToken() {
	p.T().Helper()
	p.open("access")
	p.fill("[name=write]", "state/aft*")
	for _, pattern := range []string{"docs/people", "doc/a b", "state/doc:people:*", "sql*", "doc/*s", "vector/"} {
		if access.CheckPattern(pattern) == nil {
			p.T().Errorf("the command line accepts %s", pattern)
		}
		p.fill("[name=read]", pattern)
		p.click("Make a token")
		p.WaitForText(".panel .error", pattern+" ")
	}
	p.fill("[name=read]", "doc/people")
	p.fill("[name=rules]", `doc/shop read,update {"tags": "wood"}`+"\nvector/colors read")
	p.click("Make a token")
	p.WaitForText(".token code", "eyJ")
	p.unlock(p.Eval("document.querySelector('.token code').textContent"))
	// Reload, so that the page forgets what it loaded with the API key.
	p.Reload()

	p.Expect("import('./console/session.js').then(({session}) => JSON.stringify(session.grants.claims.rules))",
		`[{"resource":"doc/shop","allow":["read","update"],"where":{"tags":"wood"}},{"resource":"vector/colors","allow":["read"]}]`)

	const buttons = "[...document.querySelectorAll('.tools button, .editor footer button')].map(button => button.textContent).join()"
	p.open("documents?collection=people")
	p.click(hostile)
	p.WaitForText(".editor .facts", "read-only")
	p.Expect(buttons, "Export")
	p.open("keys")
	p.Expect(names, "after")
	p.click("after")
	p.WaitForText(".editor .facts", "Revision 1")
	p.Expect(buttons, "New key,Delete,Save")
}

// put writes a key as a second user, outside the browser.
func (p console) put(key, value string) {
	p.T().Helper()
	if _, _, err := p.other.Client.Put(harness.RequestContext(p.T()), key, harness.Put{Value: json.RawMessage(value)}); err != nil {
		p.T().Fatal(err)
	}
}

// post sends a request as a second user, and waits until the page's reads reflect it.
func (p console) post(path string, body any) {
	p.T().Helper()
	if _, err := p.other.Client.Do(harness.RequestContext(p.T()), "POST", path, body, nil); err != nil {
		p.T().Fatal(err)
	}
	p.Eval(`import('./console/session.js').then(({session}) => session.background.with({consistency: 'linearizable', retry_ms: 60000}).get('none'))`)
}

// unlock enters a new API key or token in the page.
func (p console) unlock(key string) {
	p.T().Helper()
	p.click("Key or token")
	p.fill("dialog input", key)
	p.click("Open")
	p.Expect("document.querySelector('dialog')?.innerText ?? ''", "")
}

// open navigates to view, which may include parameters, and waits until it has replaced the previous view.
func (p console) open(view string) {
	p.T().Helper()
	p.Eval("document.querySelector('main').replaceChildren(); location.hash = '#/" + view + "'")
	name, _, _ := strings.Cut(view, "?")
	p.WaitForText("main .view."+name, "")
}

// names is a JavaScript expression that lists the names in the table of the current view.
const names = "[...document.querySelectorAll('.rows .name')].map(name => name.textContent).join()"

// click clicks the button with this text, or the icon with this title, in the dialog if one is open.
func (p console) click(text string) {
	p.T().Helper()
	const buttons = "[...(document.querySelector('dialog') ?? document).querySelectorAll('button:enabled:not([hidden])')]"
	p.Expect(fmt.Sprintf("%s.some(button => (button.textContent || button.title) === %q && !button.click())", buttons, text), "true")
}

// fill replaces the text of a field.
func (p console) fill(selector, text string) {
	p.T().Helper()
	p.WaitForText(selector, "")
	p.Eval(fmt.Sprintf("document.querySelector(%q).select()", selector))
	p.Type(text)
}

// check verifies that the page has contacted only the given nodes, and that it has logged no unexpected
// errors.
func (p console) check(nodes []*harness.Process) {
	p.T().Helper()
	if title := p.Eval("document.title"); !strings.HasSuffix(title, "KissVDB") {
		p.T().Errorf("a script has changed the title to %q", title)
	}
	for url := range strings.FieldsSeq(p.Eval("performance.getEntriesByType('resource').map(entry => entry.name).join(' ')")) {
		if !slices.ContainsFunc(nodes, func(node *harness.Process) bool { return strings.HasPrefix(url, node.URL+"/") }) {
			p.T().Errorf("the page has loaded %s", url)
		}
	}
	expected := regexp.MustCompile(`^error: Failed to load resource: (the server responded with a status of (400|403|404|409|503|504)|net::ERR_)`)
	for _, line := range p.Lines() {
		if !expected.MatchString(line) {
			p.T().Errorf("the console of the browser shows %s", line)
		}
	}
}
