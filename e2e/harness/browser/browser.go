// Package browser controls a headless Chromium for the tests of web pages.
package browser

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

// Browser is a headless browser. It reads DevTools protocol commands from one pipe and writes responses
// and events to another. Each message ends with a zero byte.
type Browser struct {
	t       *testing.T
	mu      sync.Mutex
	to      *os.File
	last    int
	waiting map[int]chan devtools
	tabs    map[string]*Page // the open tabs, by session id
}

// devtools is a message of the DevTools protocol: a command, a response or an event.
type devtools struct {
	ID      int             `json:"id,omitempty"`
	Session string          `json:"sessionId,omitempty"`
	Method  string          `json:"method,omitempty"`
	Params  json.RawMessage `json:"params,omitempty"`
	Result  json.RawMessage `json:"result,omitempty"`
	Error   json.RawMessage `json:"error,omitempty"`
}

// Start starts a browser that runs until t ends, and skips t if none is
// installed. Names other than localhost do not resolve in it.
func Start(t *testing.T) *Browser {
	t.Helper()
	program, err := exec.LookPath("chromium")
	if err != nil {
		t.Skip("needs chromium")
	}
	theirs, to, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	from, theirsToo, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program, "--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run", "--log-level=3",
		"--disable-background-networking", "--disable-component-update", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1",
		// Disable the browser's startup window and user interface, which would take half of the CPU time.
		"--no-startup-window", "--disable-extensions",
		"--disable-features=InitialWebUI,WebUIReloadButton,WebUIOmniboxPopup,WebUIOmniboxAimPopup,PreloadTopChromeWebUI,SpareRendererForSitePerProcess",
		"--ignore-certificate-errors", "--remote-debugging-pipe", "--user-data-dir="+t.TempDir())
	// Chromium expects the pipes as file descriptors 3 and 4.
	cmd.ExtraFiles = []*os.File{theirs, theirsToo}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	log := harness.NewLog(t)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	theirs.Close()
	theirsToo.Close()
	b := &Browser{t: t, to: to, waiting: map[int]chan devtools{}, tabs: map[string]*Page{}}
	go b.receive(from)
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		// Wait returns an error because the process was killed.
		_ = cmd.Wait()
		to.Close()
	})
	return b
}

func (b *Browser) receive(from *os.File) {
	defer from.Close()
	for r := bufio.NewReader(from); ; {
		text, err := r.ReadBytes(0)
		if err != nil {
			return // the browser has ended
		}
		var m devtools
		if err := json.Unmarshal(text[:len(text)-1], &m); err != nil {
			b.t.Errorf("chromium: %v in %s", err, text)
			return
		}
		b.mu.Lock()
		if answer := b.waiting[m.ID]; answer != nil {
			answer <- m
		} else if tab := b.tabs[m.Session]; tab != nil && m.Method != "" {
			tab.notice(m)
		}
		b.mu.Unlock()
	}
}

// do sends a command and decodes the answer into result, unless that is nil.
func (b *Browser) do(session, method string, params map[string]any, result any) {
	b.t.Helper()
	answer := make(chan devtools, 1)
	encoded, err := json.Marshal(params)
	if err != nil {
		b.t.Fatal(err)
	}
	b.mu.Lock()
	b.last++
	id := b.last
	b.waiting[id] = answer
	text, err := json.Marshal(devtools{ID: id, Session: session, Method: method, Params: encoded})
	if err == nil {
		_, err = b.to.Write(append(text, 0))
	}
	b.mu.Unlock()
	if err != nil {
		b.t.Fatal(err)
	}
	select {
	case m := <-answer:
		b.mu.Lock()
		delete(b.waiting, id)
		b.mu.Unlock()
		if m.Error != nil {
			b.t.Fatalf("chromium: %s %s: %s", method, encoded, m.Error)
		}
		if result != nil {
			if err := json.Unmarshal(m.Result, result); err != nil {
				b.t.Fatal(err)
			}
		}
	case <-time.After(harness.RequestTimeout):
		b.t.Fatalf("chromium does not answer %s %s", method, encoded)
	}
}

// Page is an open page.
type Page struct {
	*Browser
	session string
	console []string // guarded by mu
	loads   int      // how often a page has finished loading; guarded by mu
}

// Open opens a page in a window of its own, and returns when it has loaded.
func (b *Browser) Open(url string) *Page {
	b.t.Helper()
	var target struct{ TargetID string }
	b.do("", "Target.createTarget", map[string]any{"url": "about:blank", "newWindow": true}, &target)
	var attached struct{ SessionID string }
	b.do("", "Target.attachToTarget", map[string]any{"targetId": target.TargetID, "flatten": true}, &attached)
	page := &Page{Browser: b, session: attached.SessionID}
	b.mu.Lock()
	b.tabs[page.session] = page
	b.mu.Unlock()
	for _, domain := range []string{"Runtime", "Log", "Page"} {
		b.do(page.session, domain+".enable", nil, nil)
	}
	b.do(page.session, "Page.navigate", map[string]any{"url": url}, nil)
	clienttest.WaitFor(b.t, "the browser to load "+url, func() error {
		if state := page.Eval("location.protocol + document.readyState"); strings.HasPrefix(state, "about:") || !strings.HasSuffix(state, "complete") {
			return fmt.Errorf("it is %s", state)
		}
		return nil
	})
	if page.interrupted() {
		page.Reload()
	}
	return page
}

// T returns the test that has started the browser.
func (b *Browser) T() *testing.T { return b.t }

// DenyDownloads keeps the browser from saving files.
func (b *Browser) DenyDownloads() {
	b.t.Helper()
	b.do("", "Browser.setDownloadBehavior", map[string]any{"behavior": "deny"}, nil)
}

// Send sends a command of the DevTools protocol to the page, and waits for its answer.
func (p *Page) Send(method string, params map[string]any) {
	p.t.Helper()
	p.do(p.session, method, params, nil)
}

// load calls leave, which must navigate away from the page, and waits until the next page has loaded.
func (p *Page) load(leave func()) {
	p.t.Helper()
	loads := func() int {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.loads
	}
	before := loads()
	leave()
	clienttest.WaitFor(p.t, "the page to load", func() error {
		if loads() == before {
			return errors.New("it is loading")
		}
		return nil
	})
}

// Reload reloads the page, and returns when it has loaded.
func (p *Page) Reload() {
	p.t.Helper()
	for range 10 {
		p.load(func() { p.do(p.session, "Page.reload", nil, nil) })
		if !p.interrupted() {
			return
		}
	}
	p.t.Fatal("the network interfaces of this machine keep changing")
}

// interrupted reports whether the browser has cancelled requests because a network
// interface has changed, as when a container starts. If so, it clears the console.
func (p *Page) interrupted() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	changed := strings.Contains(strings.Join(p.console, "\n"), "ERR_NETWORK_CHANGED")
	if changed {
		p.console = nil
	}
	return changed
}

// notice handles a DevTools event: it records console output and accepts dialogs. Recorded errors begin
// with "error: ".
func (p *Page) notice(m devtools) {
	var event struct {
		Type  string // the console method that the page called
		Args  []struct{ Value any }
		Entry struct{ Level, Text, URL string } // a message that the browser itself logged
	}
	if err := json.Unmarshal(m.Params, &event); err != nil {
		p.t.Errorf("chromium: %v in %s", err, m.Params)
	}
	var line string
	switch m.Method {
	case "Runtime.consoleAPICalled":
		for _, arg := range event.Args {
			line += fmt.Sprint(arg.Value)
		}
		if event.Type != "log" {
			line = event.Type + ": " + line
		}
	case "Runtime.exceptionThrown":
		line = "error: " + string(m.Params)
	case "Log.entryAdded":
		line = event.Entry.Level + ": " + event.Entry.Text + " " + event.Entry.URL
	case "Page.loadEventFired":
		p.loads++
		return
	// Accept every dialog, such as the confirmation before a page is unloaded.
	case "Page.javascriptDialogOpening":
		p.last++
		// If this write fails, the page hangs and the test times out.
		_, _ = fmt.Fprintf(p.to, `{"id":%d,"sessionId":%q,"method":"Page.handleJavaScriptDialog","params":{"accept":true}}`+"\x00", p.last, p.session)
		return
	default:
		return
	}
	p.console = append(p.console, line)
}

// Lines returns what the console has shown so far.
func (p *Page) Lines() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return append([]string(nil), p.console...)
}

// ForgetLines removes the lines that contain text from the result of Lines.
func (p *Page) ForgetLines(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.console = slices.DeleteFunc(p.console, func(line string) bool { return strings.Contains(line, text) })
}

// Eval evaluates a JavaScript expression, which must yield a string or a promise of a string, and returns
// that string.
func (p *Page) Eval(expression string) string {
	p.t.Helper()
	var answer struct {
		Result           struct{ Value any }
		ExceptionDetails json.RawMessage
	}
	p.do(p.session, "Runtime.evaluate", map[string]any{"expression": expression, "awaitPromise": true, "returnByValue": true}, &answer)
	if answer.ExceptionDetails != nil {
		p.t.Fatalf("%s: %s", expression, answer.ExceptionDetails)
	}
	return fmt.Sprint(answer.Result.Value)
}

// SetWindow changes the state of the page's window. The page is hidden while the state is "minimized".
func (p *Page) SetWindow(state string) {
	p.t.Helper()
	var window struct{ WindowID int }
	p.do(p.session, "Browser.getWindowForTarget", nil, &window)
	p.do("", "Browser.setWindowBounds", map[string]any{"windowId": window.WindowID, "bounds": map[string]any{"windowState": state}}, nil)
}

// Press sends a key press to the focused element.
func (p *Page) Press(key string) {
	p.t.Helper()
	down := map[string]any{"type": "keyDown", "key": key}
	if key == "Enter" {
		down["text"], down["windowsVirtualKeyCode"] = "\r", 13
	}
	p.do(p.session, "Input.dispatchKeyEvent", down, nil)
	p.do(p.session, "Input.dispatchKeyEvent", map[string]any{"type": "keyUp", "key": key}, nil)
}

// Type types text into the focused element.
func (p *Page) Type(text string) {
	p.t.Helper()
	p.do(p.session, "Input.insertText", map[string]any{"text": text}, nil)
}
