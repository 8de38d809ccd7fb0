package web

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/browser"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// TestBoard uses the task board in docs/examples/board as a team would, while each node goes down once. Ana
// has two browser windows, one of which loads the page from a local file, and Ben has one window.
func TestBoard(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	t.Run("nodes are killed", func(t *testing.T) {
		c := harness.StartKeyed(t, harness.APIKey)
		testBoard(t, c, c.URLs(), (*harness.Process).Kill)
	})
	t.Run("rolling restart behind nginx", func(t *testing.T) {
		if !*withProxies {
			t.Skip("needs -proxies")
		}
		c := harness.StartKeyed(t, harness.APIKey)
		testBoard(t, c, []string{startProxy(t, "nginx", c.URLs()).URL}, func(p *harness.Process) { p.Signal(syscall.SIGTERM) })
	})
}

func testBoard(t *testing.T, c *harness.Processes, urls []string, end func(*harness.Process)) {
	browser := browser.Start(t)
	file, login := serveExample(t, "board", urls)
	ana := signIn(board{browser.Open(login)}, "Ana Núñez", "Workshop")
	copied := board{browser.Open("file://" + file + ana.Eval("location.hash"))}.ready()
	ben := signIn(board{browser.Open(login)}, "Ben", "Workshop")
	useBoard(t, ana, copied)
	shareBoard(t, ana, ben, urls[0])
	for _, node := range c.Nodes() {
		end(node)
		copied.move("Paint", "ArrowRight")
		waitBoards(t, "todo: Call Núñez <i>mañana</i>; doing: Paint; done: ", ana, copied, ben)
		<-node.Exited()
		ana.move("Paint", "ArrowLeft")
		waitBoards(t, anasTasks, ana, copied, ben)
		node.Start()
		c.WaitReady()
	}

	ben.Follow("nav a")
	other := signIn(ben, "Ben", "Office")
	other.add("File")
	waitBoards(t, "todo: File; doing: ; done: ", other)
	ana.add("Sand")
	waitBoards(t, "todo: Paint, Call Núñez <i>mañana</i>, Sand; doing: ; done: ", ana)

	// The browser itself logs errors for refused requests, nodes that are not ready, and broken
	// connections. It reports a 502 from nginx as a CORS violation, because that response has no CORS
	// headers.
	expected := regexp.MustCompile(`^error: (Failed to load resource: (the server responded with a status of (403|409|50\d)|net::ERR_)|.* blocked by CORS policy: )`)
	for _, line := range slices.Concat(ana.Lines(), copied.Lines(), ben.Lines()) {
		if !expected.MatchString(line) {
			t.Errorf("a console shows %s", line)
		}
	}
}

const anasTasks = "todo: Paint, Call Núñez <i>mañana</i>; doing: ; done: "

// useBoard edits tasks in two windows of the same user. Afterwards the board shows anasTasks.
func useBoard(t *testing.T, ana, copied board) {
	t.Helper()
	ana.add("Paint")
	waitBoards(t, "todo: Paint; doing: ; done: ", ana)
	// The title must be shown as text, not as HTML.
	ana.add("Call Núñez <i>mañana</i>")
	waitBoards(t, anasTasks, ana, copied)
	copied.move("Paint", "ArrowRight")
	waitBoards(t, "todo: Call Núñez <i>mañana</i>; doing: Paint; done: ", ana, copied)

	// Provoke a conflict by moving the same task in both of Ana's windows. The second window's request is
	// held back until the first window has moved the task. The second window must then show a notice, and Ana
	// repeats her move.
	copied.Eval(`window.send = fetch;
		fetch = (url, init) => init.method === 'PATCH' ? new Promise(go => window.go = go).then(() => send(url, init)) : send(url, init); ''`)
	copied.move("Paint", "ArrowRight")
	ana.move("Paint", "ArrowLeft")
	waitBoards(t, anasTasks, ana, copied)
	copied.Eval("fetch = send; go(); ''")
	clienttest.WaitFor(t, "the conflict to be shown", func() error {
		if notice := copied.Eval("document.querySelector('output').value"); !strings.Contains(notice, "Somebody has just changed this task") {
			return errors.New(notice)
		}
		return nil
	})
	waitBoards(t, anasTasks, ana, copied)
	copied.move("Paint", "ArrowRight")
	waitBoards(t, "todo: Call Núñez <i>mañana</i>; doing: Paint; done: ", ana, copied)
	ana.move("Paint", "ArrowLeft")

	copied.search("manana nu")
	waitBoards(t, "todo: Call Núñez <i>mañana</i>; doing: ; done: ", copied)
	ana.add("Nuts: mañana")
	waitBoards(t, "todo: Call Núñez <i>mañana</i>, Nuts: mañana; doing: ; done: ", copied)
	ana.Eval("confirm = () => true; ''")
	ana.move("Nuts", "Delete")
	waitBoards(t, "todo: Call Núñez <i>mañana</i>; doing: ; done: ", copied)
	copied.search(" ")
	waitBoards(t, anasTasks, ana, copied)
}

// shareBoard checks that Ben sees Ana's tasks, but can change only his own. Afterwards the board shows
// anasTasks.
func shareBoard(t *testing.T, ana, ben board, node string) {
	t.Helper()
	ben.add("Sweep")
	// This has no effect, because the task belongs to Ana.
	ben.move("Paint", "ArrowRight")
	ben.move("Sweep", "ArrowRight")
	waitBoards(t, "todo: Paint, Call Núñez <i>mañana</i>; doing: Sweep; done: ", ana, ben)
	const owners = `[...document.querySelectorAll('article')].map(card => card.querySelector('small').textContent + ' ' + card.draggable).join()`
	if got, want := ben.Eval(owners), "Ana Núñez false,Ana Núñez false,You true"; got != want {
		t.Errorf("Ben's board has the owners %q, want %q", got, want)
	}

	// Ben bypasses the page and calls the API directly with his own token.
	for _, forged := range []string{
		"patch(hers, { state: 'done' })",
		"patch(hers, { owner: 'Ben' })",
		"delete(hers)",
		"patch(his, { owner: 'Ana Núñez' })",
		"patch(his, { team: 'Office' })",
		"insert({ title: 'Quit', team: 'Workshop', owner: 'Ana Núñez' })",
		"drop()",
	} {
		got := ben.Eval(`import('` + node + `/client.js').then(({ KissVDB }) => {
			const [hers, , his] = [...document.querySelectorAll('article')].map(card => card.task);
			return new KissVDB(undefined, { key: location.hash.slice(1), learn: false }).documents('tasks').` + forged + `;
		}).then(() => 'accepted', error => error.status + ' ' + error.code)`)
		if got != "403 forbidden" {
			t.Errorf("%s: got %s, want 403 forbidden", forged, got)
		}
	}
	ben.Eval("confirm = () => true; ''")
	ben.move("Sweep", "Delete")
	waitBoards(t, anasTasks, ana, ben)
}

// board is the task board example, open in a browser window.
type board struct{ *browser.Page }

// signIn fills in the login form.
func signIn(b board, user, team string) board {
	b.T().Helper()
	b.WaitFor("the login", "document.querySelector('dialog')?.open")
	b.Eval("document.querySelector('[name=user]').select(); ''")
	b.Type(user)
	b.Eval("document.querySelector('[name=team]').select(); ''")
	b.Type(team)
	b.Follow("dialog button")
	return b.ready()
}

func (b board) ready() board {
	b.T().Helper()
	b.WaitFor("the board to be ready", "document.querySelector('main')?.inert === false")
	return b
}

func (b board) add(title string) {
	b.T().Helper()
	b.Eval("document.querySelector('main input').focus(); ''")
	b.Type(title)
	b.Press("Enter")
}

// move waits for a task, selects it and presses a key.
func (b board) move(title, key string) {
	b.T().Helper()
	b.WaitFor(title+" to be on the board", `[...document.querySelectorAll('article')].some(card =>
		card.textContent.includes(`+strconv.Quote(title)+`) && (card.focus(), true))`)
	b.Press(key)
}

func (b board) search(words string) {
	b.T().Helper()
	b.Eval("document.querySelector('[type=search]').select(); ''")
	b.Type(words)
}

// waitBoards waits until each board shows these tasks.
func waitBoards(t *testing.T, want string, boards ...board) {
	t.Helper()
	for _, b := range boards {
		clienttest.WaitFor(t, "the board to show "+want, func() error {
			got := b.Eval(`[...document.querySelectorAll('section')].map(column =>
				column.id + ': ' + [...column.querySelectorAll('p')].map(p => p.textContent).join(', ')).join('; ')`)
			if got != want {
				return fmt.Errorf("%s; %s; %s", got, b.Eval("document.querySelector('output').value"), b.Lines())
			}
			return nil
		})
	}
}
