package web

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/browser"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// TestManyViews checks that two tabs can write while each has as many live views as the browser has connections to a
// node.
func TestManyViews(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := harness.StartProcesses(t, 3)
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "<!doctype html>")
	}))
	t.Cleanup(site.Close)
	browser := browser.Start(t)
	for range 2 {
		got := browser.Open(site.URL).Eval(`(async node => {
			const { KissVDB } = await import(node + '/client.js'), db = new KissVDB(node, { retry_ms: 10000 });
			globalThis.views = Array.from({ length: 6 }, (_, i) => db.view({ key_prefix: 'k' + i }));
			await Promise.all(views.map(view => view.next()));
			return db.put('k0', 1).then(() => 'written', String);
		})('` + c.Nodes()[0].URL + `')`)
		if got != "written" {
			t.Fatal(got)
		}
	}
}
