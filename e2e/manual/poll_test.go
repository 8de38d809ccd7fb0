package manual

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/browser"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// TestPoll uses docs/examples/poll in the windows of two users and a visitor, which stay open
// through a migration and the death of each node.
func TestPoll(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := harness.StartKeyed(t, harness.APIKey, "--sqlite-enabled", "--public-sql-set", "public")
	app := servePoll(t, c)
	browser := browser.Start(t)
	visitor := pollPage{browser.Open(app.url)}
	visitor.vote(0)
	visitor.expect("Sign in to vote.")
	visitor.Reload()
	ana := pollPage{browser.Open(app.url)}
	ana.signIn("mistyped")
	ana.WaitFor("the refusal", "problem.textContent !== '' && poll.hidden")
	ana.Eval("document.querySelector('#sign-out').click()")
	ana.signIn(app.token("Ana O'Núñez"))
	ana.Reload() // She stays signed in.
	ana.WaitFor("her name", `user.textContent === "Ana O'Núñez"`)
	ana.suggest("ramen")
	ana.expect("“ramen” is on the list already.")
	ana.suggest("Piz\tza")
	ana.expect("A suggestion is one short line of text.")
	ana.suggest("<i>Tacos")
	ana.expect("✓ <i>Tacos 1")

	ben := pollPage{browser.Open(app.url)}
	ben.signIn(app.token("Ben"))
	ben.expect("<i>Tacos 1")
	ben.bypass(c.Nodes()[0].URL)

	app.renameColumn()
	for i, label := range []string{"Ceviche", "Ramen", "Falafel"} {
		c.Nodes()[i].Kill()
		ben.vote(i)
		ben.expect("✓ " + label + " 1, <i>Tacos 1")
		ana.expect(label + " 1, ✓ <i>Tacos 1")
		visitor.expect(label + " 1, <i>Tacos 1")
		c.Nodes()[i].Start()
		c.WaitReady()
	}
	ana.Eval("withdraw.click()")
	ben.expect("✓ Falafel 1")
	ana.WaitFor("the form", "choices.children.length === 4 && !suggest.hidden")
	app.try("kissvdb sql 'UPDATE poll SET closed = TRUE'", "")
	ben.vote(0)
	ben.expect("✓ Falafel 1, The poll is closed.")

	// The browser itself logs refused requests and broken connections.
	expected := regexp.MustCompile(`^error: Failed to load resource: `)
	if lines := slices.DeleteFunc(slices.Concat(ana.Lines(), ben.Lines(), visitor.Lines()), expected.MatchString); len(lines) > 0 {
		t.Errorf("the consoles show %q", lines)
	}
}

const pollDir = "docs/examples/poll"

// pollApp is a deployed copy of the poll.
type pollApp struct {
	*walkthrough
	url string
}

func servePoll(t *testing.T, c *harness.Processes) pollApp {
	t.Helper()
	w := newWalkthrough(t)
	w.use(c)
	w.environ = append(w.environ, "RUSTKISS_API_KEY="+harness.APIKey)
	w.try("kissvdb deploy "+pollDir, "")
	const config = pollDir + "/public/config.js"
	w.save(config, w.addresses.Replace(harness.ReadFile(t, config)))
	server := httptest.NewServer(http.FileServer(http.Dir(filepath.Join(w.dir, pollDir, "public"))))
	t.Cleanup(server.Close)
	return pollApp{w, server.URL}
}

func (a pollApp) token(user string) string {
	a.t.Helper()
	a.try(fmt.Sprintf("kissvdb token --sql-set poll --subject %q > token", user), "")
	token, err := os.ReadFile(filepath.Join(a.dir, "token"))
	if err != nil {
		a.t.Fatal(err)
	}
	return strings.TrimSpace(string(token))
}

func (a pollApp) renameColumn() {
	a.t.Helper()
	const statements = pollDir + "/statements/poll.sql"
	a.save(statements, strings.ReplaceAll(harness.ReadFile(a.t, statements), "voter", "user_id"))
	a.save(pollDir+"/migrations/002_user_id.sql", "ALTER TABLE votes RENAME COLUMN voter TO user_id")
	a.try("kissvdb deploy "+pollDir, "migration 002_user_id.sql ... deployed")
}

// pollPage is the poll, open in a browser window. Its expressions refer to elements by their ids.
type pollPage struct{ *browser.Page }

func (p pollPage) fill(form, text string) {
	p.T().Helper()
	p.WaitFor(form, "document.querySelector('"+form+":not([hidden]) button:enabled') !== null")
	p.Eval("document.querySelector('" + form + " input').select()")
	p.Type(text)
}

func (p pollPage) signIn(token string) {
	p.T().Helper()
	p.fill("#token", token)
	p.Eval("document.querySelector('#token button').click()")
}

func (p pollPage) vote(index int) {
	p.T().Helper()
	p.WaitFor("the choices", "choices.children.length > 0")
	p.Eval(fmt.Sprintf("document.querySelectorAll('.vote')[%d].click()", index))
}

func (p pollPage) suggest(label string) {
	p.T().Helper()
	p.fill("#suggest", label)
	p.Eval("document.querySelector('#suggest button').click()")
}

// bypass makes calls with the user's token that the page would not make. None of them may have an effect.
func (p pollPage) bypass(node string) {
	p.T().Helper()
	for call, want := range map[string]string{
		"exec('CALL vote', { choice: 99 })":                  "This choice is not on the list.",
		"exec('CALL vote', { choice: 2, _sub: 'Eve' })":      "invalid_argument",
		"exec('CALL suggest', { label: 'x\\0'.repeat(99) })": "A suggestion is one short line of text.",
		"exec('CALL withdraw', { choice: 5 })":               "You can withdraw only your own suggestion.",
		"live('SELECT * FROM votes').next()":                 "forbidden",
	} {
		got := p.Eval(`import('` + node + `/client.js')
			.then(({ KissVDB }) => new KissVDB(undefined, { key: sessionStorage.token, learn: false }).` + call + `)
			.then(result => result.rows_affected + ' rows', error =>
				error.sqlite_code === 'SQLITE_CONSTRAINT_TRIGGER' ? error.message : error.sqlite_code ?? error.code)`)
		if got != want {
			p.T().Errorf("%s: got %s, want %s", call, got, want)
		}
	}
}

// expect waits until the page shows these choices with votes, followed by any errors. A tick marks the user's vote.
func (p pollPage) expect(want string) {
	p.T().Helper()
	clienttest.WaitFor(p.T(), "the poll to show "+want, func() error {
		got := p.Eval(`[...document.querySelectorAll('.vote, [role=alert]:not(:empty, [hidden])')]
			.map(e => (e.ariaPressed === 'true' ? '✓ ' : '') + e.textContent).filter(text => !text.endsWith(' 0')).join(', ')`)
		if got != want {
			return fmt.Errorf("%s; %s", got, p.Lines())
		}
		return nil
	})
}
