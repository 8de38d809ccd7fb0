package web

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/browser"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// linkedPage follows a number with two live queries and a view. Its arguments are the next page and the node's URL.
const linkedPage = `<!doctype html><a href="/%d">Next</a>
<script type="module">
  import { KissVDB } from '%s/client.js';

  Object.assign(window, { shown: [], reports: [] });
  addEventListener('pageshow', event => event.persisted && console.log('restored ' + location.pathname));
  window.db = new KissVDB(undefined, { on_connection: connected => reports.push(connected) });
  const follow = async (i, items, read) => { for await (const item of items) shown[i] = read(item); };
  follow(0, db.live('SELECT n FROM t'), ({ rows }) => rows[0].n);
  follow(1, db.liveAll([{ sql: 'SELECT n FROM t' }]), ({ results }) => results[0].rows[0].n);
  follow(2, db.view({ key_prefix: 'n' }), ({ keys }) => keys.get('n')?.value);
</script>`

// TestBackForwardCache follows ten links between pages with live queries, and goes back. The pages that wait in the
// browser's cache must hold no connections, and must be current once they are restored.
func TestBackForwardCache(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	const links = 10
	node := harness.StartProcesses(t, 1, "--sqlite-enabled").Nodes()[0]
	runScript(t, node.Client, "CREATE TABLE t(n); INSERT INTO t VALUES (0)")
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		number, _ := strconv.Atoi(strings.TrimPrefix(r.URL.Path, "/")) // The first page has no number.
		fmt.Fprintf(w, linkedPage, number+1, node.URL)
	}))
	t.Cleanup(site.Close)
	page := browser.Start(t).Open(site.URL)
	storeNumber(page, 0)
	expectNumber(page, node, 0)
	for n := 1; n <= links; n++ {
		page.Follow("a")
		storeNumber(page, n)
		expectNumber(page, node, n)
	}

	for _, path := range []string{"/9", "/8"} {
		page.Eval("setTimeout(() => history.back()); ''")
		clienttest.WaitFor(t, "the browser to restore "+path+" from its cache", func() error {
			if lines := page.Lines(); !slices.Contains(lines, "restored "+path) {
				return fmt.Errorf("the console shows %q", lines)
			}
			return nil
		})
		expectNumber(page, node, links)
	}
	if reports := page.Eval("reports.join()"); reports != "" {
		t.Errorf("on_connection has reported %s without an outage", reports)
	}

	node.Kill()
	page.WaitFor("the page to learn of the outage", "reports.join() === 'false'")
	node.Start()
	page.WaitFor("the page to learn that the node is back", "reports.join() === 'false,true'")
	storeNumber(page, links+1)
	expectNumber(page, node, links+1)
}

// storeNumber makes a linkedPage write the number that it follows.
func storeNumber(page *browser.Page, n int) {
	page.T().Helper()
	page.Eval(fmt.Sprintf("db.exec('UPDATE t SET n = %d').then(() => db.put('n', %[1]d)).then(String)", n))
}

// expectNumber waits until a linkedPage shows n, and until the node has only that page's connections.
func expectNumber(page *browser.Page, node *harness.Process, n int) {
	t := page.T()
	t.Helper()
	page.WaitFor(fmt.Sprint("the page to show ", n), fmt.Sprintf("shown.join() === '%d,%[1]d,%[1]d'", n))
	clienttest.WaitFor(t, "only the visible page to have connections", func() error {
		live, streams := harness.MetricValue(t, node, "kissvdb_sql_live_connections"), harness.MetricValue(t, node, "sse_clients")
		if live != 2 || streams != 1 {
			return fmt.Errorf("the node has %v live queries and %v streams", live, streams)
		}
		return nil
	})
}
