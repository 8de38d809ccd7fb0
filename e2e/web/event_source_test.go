package web

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/browser"
)

// downtime is how long all nodes stay down. It outlasts a browser's first attempts to reconnect.
const downtime = 6 * time.Second

// TestStreamsOverAnOutage follows the stream with popular SSE clients while all nodes shut down gracefully,
// stay down, and restart. Chromium is tested behind every proxy in the manual, and the other clients behind
// nginx. Each client must resume by itself, and receive every event once and in order.
func TestStreamsOverAnOutage(t *testing.T) {
	if !*withProxies {
		t.Skip("needs -proxies")
	}
	c := harness.StartProcesses(t, 3)
	saw := &receivedIDs{ids: map[string][]string{}}
	const query = "/v1/stream?key_prefix=seen/"
	var pages []string
	for _, kind := range proxyKinds {
		pages = append(pages, startProxy(t, kind.name, c.URLs()).URL+query)
	}
	browseStreams(t, saw, pages)
	startPrinter(t, saw, "requests", "python3", harness.Path("docs/examples/stream.py"), pages[0])
	startPrinter(t, saw, "urllib", "python3", "testdata/streams/with_urllib.py", pages[0])
	startPrinter(t, saw, "r3labs/sse", buildStreams(t), pages[0])

	var want []string
	write := func() {
		t.Helper()
		for i := range 20 {
			_, offset, err := c.Leader().Set(harness.RequestContext(t), fmt.Sprintf("seen/%d", i), "mañana")
			if err != nil {
				t.Fatal(err)
			}
			want = append(want, strconv.FormatUint(offset, 10))
		}
		clienttest.WaitFor(t, "every client to see every event", func() error { return saw.all(len(pages)+3, want) })
	}
	write()
	for _, node := range c.Nodes() {
		node.Signal(syscall.SIGTERM)
	}
	for _, node := range c.Nodes() {
		if err := node.Wait(harness.RequestTimeout); err != nil {
			t.Errorf("%s ended with %v", node.ID, err)
		}
	}
	time.Sleep(downtime)
	for _, node := range c.Nodes() {
		node.Start()
	}
	c.WaitReady()
	write()
	write()
}

// receivedIDs are the ids of the events that each client has been given.
type receivedIDs struct {
	mu  sync.Mutex
	ids map[string][]string
}

func (s *receivedIDs) add(client, id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ids[client] = append(s.ids[client], id)
}

// all returns an error unless the given number of clients have each received exactly the ids in want.
func (s *receivedIDs) all(clients int, want []string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.ids) != clients {
		return fmt.Errorf("%d clients have seen anything, of %d", len(s.ids), clients)
	}
	var wrong []error
	for client, ids := range s.ids {
		if !slices.Equal(ids, want) {
			wrong = append(wrong, fmt.Errorf("%s has seen %v, want %v", client, ids, want))
		}
	}
	return errors.Join(wrong...)
}

// startPrinter starts a program that prints lines which begin with the id of an event.
func startPrinter(t *testing.T, saw *receivedIDs, name string, command ...string) {
	t.Helper()
	cmd := exec.Command(command[0], command[1:]...)
	cert, _ := writeCertificate(t, t.TempDir())
	cmd.Env = append(os.Environ(), "SSL_CERT_FILE="+cert, "REQUESTS_CA_BUNDLE="+cert)
	cmd.Stderr = harness.NewLog(t)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	startForTest(t, cmd)
	go func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			id, _, _ := strings.Cut(lines.Text(), " ")
			saw.add(name, id)
		}
	}()
}

// browseStreams opens a page with an EventSource for each URL.
func browseStreams(t *testing.T, saw *receivedIDs, urls []string) {
	t.Helper()
	page := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/seen" {
			http.ServeFile(w, r, "testdata/streams/page.html")
			return
		}
		var seen map[string][]string
		if err := json.NewDecoder(r.Body).Decode(&seen); err != nil {
			t.Error(err)
		}
		saw.mu.Lock()
		defer saw.mu.Unlock()
		// Each report from the page lists all ids received so far. Reports can arrive out of order, so keep
		// the longest list.
		for url, ids := range seen {
			if len(ids) > len(saw.ids[url]) {
				saw.ids[url] = ids
			}
		}
	}))
	t.Cleanup(page.Close)
	browser.Start(t).Open(page.URL + "/#" + url.PathEscape(strings.Join(urls, " ")))
}

// buildStreams compiles the client that uses r3labs/sse, as a module of its own.
func buildStreams(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	source, err := os.ReadFile("testdata/streams/main.go")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "main.go"), source, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"mod", "init", "streams"}, {"get", "github.com/r3labs/sse/v2@v2.10.0"}, {"build", "-o", "streams"}} {
		cmd := exec.CommandContext(harness.RequestContext(t), "go", args...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("go %v: %v\n%s", args, err, out)
		}
	}
	return filepath.Join(dir, "streams")
}
