package web

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/browser"
)

// browsers lists the functions that show a page in each browser until t ends. The browser accepts the
// certificates of the proxies at the trusted URLs.
var browsers = map[string]func(t *testing.T, page string, trusted ...string){
	"firefox":  openInFirefox,
	"chromium": func(t *testing.T, page string, _ ...string) { browser.Start(t).Open(page) },
}

// reportingPage runs a script, which can call report to send a line to the test. The lines arrive in order.
const reportingPage = `<!doctype html>
<meta charset="utf-8">
<script>
  let unsent = '', sending = Promise.resolve();
  function report(line) {
    unsent += line + '\n';
    sending = sending.then(async () => {
      const body = unsent;
      unsent = '';
      if (body) await fetch('/report', { method: 'POST', body });
    });
  }
  onerror = message => report('exception ' + message);
</script>
<script type="module">%s</script>`

// servePage returns the URL of a reportingPage with the given script, and passes its lines to report.
func servePage(t *testing.T, script string, report func(line string)) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/report" {
			fmt.Fprintf(w, reportingPage, script)
			return
		}
		lines, err := io.ReadAll(r.Body)
		if err != nil {
			return // The browser has ended.
		}
		for line := range strings.Lines(string(lines)) {
			report(strings.TrimSuffix(line, "\n"))
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// pageLog collects the lines of a page by their first word.
type pageLog struct{ receivedIDs }

// openScript runs a script in a browser, on an origin of its own.
func openScript(t *testing.T, browser, script string) *pageLog {
	t.Helper()
	log := &pageLog{receivedIDs{ids: map[string][]string{}}}
	page := servePage(t, script, func(line string) {
		name, text, _ := strings.Cut(line, " ")
		log.add(name, text)
	})
	browsers[browser](t, page)
	return log
}

// wait waits until the lines with the given first word are exactly those in want.
func (l *pageLog) wait(t *testing.T, name string, want ...string) {
	t.Helper()
	clienttest.WaitFor(t, fmt.Sprint("the page to report ", name, want), func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		if !slices.Equal(l.ids[name], want) {
			return fmt.Errorf("it has reported %v", l.ids)
		}
		return nil
	})
}

// TestBrowsers checks that an EventSource misses no write that happens while it is disconnected, even if it has not
// received any change before.
func TestBrowsers(t *testing.T) {
	if !*withProxies {
		t.Skip("needs -proxies")
	}
	for browser := range browsers {
		t.Run(browser+"/since=now", func(t *testing.T) { testSinceNow(t, browser) })
		t.Run(browser+"/manual", func(t *testing.T) { testManualEventSource(t, browser) })
	}
}

func setKey(t *testing.T, p *harness.Process, key string) {
	t.Helper()
	if _, _, err := p.Set(harness.RequestContext(t), key, "v"); err != nil {
		t.Fatal(err)
	}
}

// testSinceNow lets a plain EventSource without progress=1 reconnect to another node.
func testSinceNow(t *testing.T, browser string) {
	c := harness.StartProcesses(t, 3)
	leader, followers := c.Roles()
	setKey(t, followers[0], "before")
	var upstream atomic.Pointer[harness.Process]
	upstream.Store(followers[0])
	var requests atomic.Int64
	switched := make(chan struct{})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) > 1 {
			select {
			case <-switched:
			case <-r.Context().Done():
			}
		}
		harness.ProxyTo(&upstream).ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	page := openScript(t, browser, fmt.Sprintf(`
		const source = new EventSource('%s/v1/stream?since=now');
		source.onopen = () => report('source open');
		source.onmessage = () => report('key message');
		source.addEventListener('state_updated', event => report('key ' + JSON.parse(event.data).data.key));`, proxy.URL))
	page.wait(t, "source", "open")
	followers[0].Kill()
	setKey(t, leader, "meanwhile")
	upstream.Store(leader)
	close(switched)
	page.wait(t, "source", "open", "open")
	setKey(t, leader, "later")
	page.wait(t, "key", "meanwhile", "later")
}

// testManualEventSource runs the script of docs/STREAM.md against a node that restarts twice.
func testManualEventSource(t *testing.T, browser string) {
	manual, err := os.ReadFile(harness.Path("docs/STREAM.md"))
	if err != nil {
		t.Fatal(err)
	}
	block := regexp.MustCompile("(?s)\n```javascript\n(.*?)\n```\n").FindSubmatch(manual)
	if block == nil {
		t.Fatal("the manual has no script")
	}
	c := harness.StartProcesses(t, 3)
	leader, followers := c.Roles()
	node := followers[0]
	setKey(t, node, "job:before")
	// The page reports when the second error follows an open, which means that a reconnection has failed.
	const observe = `
		let errors = 0;
		class EventSource extends window.EventSource {
			constructor(url) {
				super(url);
				this.addEventListener('open', () => { errors = 0; });
				this.addEventListener('error', () => { if (++errors === 2) report('source refused'); });
			}
		}
		console.log = (type, event) => report(type + ' ' + (event.data?.key ?? 'seen'));
	`
	page := openScript(t, browser, observe+strings.ReplaceAll(string(block[1]), "http://localhost:9917", node.URL))
	page.wait(t, "hello", "seen")
	var keys, refusals []string
	for _, key := range []string{"job:1", "job:2"} {
		node.Stop()
		setKey(t, leader, key)
		keys, refusals = append(keys, key), append(refusals, "refused")
		page.wait(t, "source", refusals...)
		node.Start()
		page.wait(t, "state_updated", keys...)
	}
}
