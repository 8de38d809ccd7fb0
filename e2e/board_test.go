package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
)

const boardKey = "the-API-key-of-the-cluster-of-the-board"

// TestBoard uses docs/examples/board as two people do while every node ends once:
// Ana has opened the file, Ben a copy on a web server.
func TestBoard(t *testing.T) {
	t.Parallel()
	t.Run("nodes are killed", func(t *testing.T) {
		c := startKeyed(t, boardKey)
		testBoard(t, c, c.urls(), (*Process).Kill)
	})
	t.Run("rolling restart behind nginx", func(t *testing.T) {
		if !*withProxies {
			t.Skip("needs -proxies")
		}
		c := startKeyed(t, boardKey)
		testBoard(t, c, []string{startProxy(t, "nginx", c.urls()).URL}, func(p *Process) { p.Signal(syscall.SIGTERM) })
	})
}

func testBoard(t *testing.T, c *Processes, urls []string, end func(*Process)) {
	ana, ben := openBoards(t, urls)
	useBoard(t, ana, ben)
	for _, node := range c.nodes {
		end(node)
		ben.move("Paint", "ArrowRight")
		waitBoards(t, "todo: Call Núñez <i>mañana</i>; doing: Paint; done: ", ana, ben)
		<-node.done
		ana.move("Paint", "ArrowLeft")
		waitBoards(t, "todo: Paint, Call Núñez <i>mañana</i>; doing: ; done: ", ana, ben)
		node.Start()
		c.WaitReady()
	}
	// The browser itself reports the conflict, nodes that are not ready, and requests that
	// break off. It calls a 502 of nginx a breach of CORS, because that has no headers for it.
	expected := regexp.MustCompile(`^error: (Failed to load resource: (the server responded with a status of (409|50\d)|net::ERR_)|.* blocked by CORS policy: )`)
	for _, line := range append(ana.lines(), ben.lines()...) {
		if !expected.MatchString(line) {
			t.Errorf("a console shows %s", line)
		}
	}
}

// useBoard leaves two tasks to do.
func useBoard(t *testing.T, ana, ben board) {
	t.Helper()
	ana.add("Paint")
	ana.add("Call Núñez <i>mañana</i>") // a text, not HTML
	const both = "todo: Paint, Call Núñez <i>mañana</i>; doing: ; done: "
	waitBoards(t, both, ana, ben)
	ben.move("Paint", "ArrowRight")
	waitBoards(t, "todo: Call Núñez <i>mañana</i>; doing: Paint; done: ", ana, ben)

	// Ben's network is slow, so Ana is first. He gets a notice, and moves the task again.
	ben.eval(`window.send = fetch;
		fetch = (url, init) => init.method === 'PATCH' ? new Promise(go => window.go = go).then(() => send(url, init)) : send(url, init); ''`)
	ben.move("Paint", "ArrowRight")
	ana.move("Paint", "ArrowLeft")
	waitBoards(t, both, ana, ben)
	ben.eval("fetch = send; go(); ''")
	clienttest.WaitFor(t, "the conflict to be shown", func() error {
		if notice := ben.eval("document.querySelector('output').value"); !strings.Contains(notice, "Somebody has just changed this task") {
			return errors.New(notice)
		}
		return nil
	})
	waitBoards(t, both, ana, ben)
	ben.move("Paint", "ArrowRight")
	waitBoards(t, "todo: Call Núñez <i>mañana</i>; doing: Paint; done: ", ana, ben)
	ana.move("Paint", "ArrowLeft")

	ben.search("manana nu")
	waitBoards(t, "todo: Call Núñez <i>mañana</i>; doing: ; done: ", ben)
	ana.add("Nuts: mañana")
	waitBoards(t, "todo: Call Núñez <i>mañana</i>, Nuts: mañana; doing: ; done: ", ben)
	ana.eval("confirm = () => true; ''")
	ana.move("Nuts", "Delete")
	waitBoards(t, "todo: Call Núñez <i>mañana</i>; doing: ; done: ", ben)
	ben.search(" ")
	waitBoards(t, both, ana, ben)
}

// board is the page in a window.
type board struct{ *tab }

// openBoards opens the page twice, with a token for nothing but the tasks.
func openBoards(t *testing.T, nodes []string) (ana, ben board) {
	t.Helper()
	browser := startChromium(t)
	page, err := os.ReadFile("../docs/examples/board/index.html")
	if err != nil {
		t.Fatal(err)
	}
	list := regexp.MustCompile(`const nodes = \[.*\];`)
	if !list.Match(page) {
		t.Fatal("the page has no list of nodes")
	}
	file := filepath.Join(t.TempDir(), "index.html")
	if err := os.WriteFile(file, list.ReplaceAllLiteral(page, fmt.Appendf(nil, "const nodes = ['%s'];", strings.Join(nodes, "', '"))), 0o600); err != nil {
		t.Fatal(err)
	}
	elsewhere := httptest.NewServer(http.FileServer(http.Dir(filepath.Dir(file))))
	t.Cleanup(elsewhere.Close)

	command := exec.Command(filepath.Join(buildDir(), "kissvdb"), "token", "--write", "doc/tasks")
	command.Env = []string{"RUSTKISS_API_KEY=" + boardKey}
	token, err := command.Output()
	if err != nil {
		t.Fatal(err)
	}
	fragment := "#" + strings.TrimSpace(string(token))
	open := func(url string) board {
		b := board{browser.open(url + fragment)}
		clienttest.WaitFor(t, "the board to be ready", func() error {
			if b.eval("document.querySelector('main').inert") != "false" {
				return errNotYet
			}
			return nil
		})
		return b
	}
	return open("file://" + file), open(elsewhere.URL + "/")
}

func (b board) add(title string) {
	b.t.Helper()
	b.eval("document.querySelector('form input').focus(); ''")
	b.write(title)
	b.press("Enter")
}

// move waits for a task, selects it and presses a key.
func (b board) move(title, key string) {
	b.t.Helper()
	clienttest.WaitFor(b.t, title+" to be on the board", func() error {
		found := b.eval(`[...document.querySelectorAll('article')].some(card =>
			card.textContent.includes(` + strconv.Quote(title) + `) && (card.focus(), true))`)
		if found != "true" {
			return errNotYet
		}
		return nil
	})
	b.press(key)
}

func (b board) search(words string) {
	b.t.Helper()
	b.eval("document.querySelector('[type=search]').select(); ''")
	b.write(words)
}

// waitBoards waits until each board shows these tasks.
func waitBoards(t *testing.T, want string, boards ...board) {
	t.Helper()
	for _, b := range boards {
		clienttest.WaitFor(t, "the board to show "+want, func() error {
			got := b.eval(`[...document.querySelectorAll('section')].map(column =>
				column.id + ': ' + [...column.querySelectorAll('p')].map(p => p.textContent).join(', ')).join('; ')`)
			if got != want {
				return fmt.Errorf("%s; %s; %s", got, b.eval("document.querySelector('output').value"), b.lines())
			}
			return nil
		})
	}
}
