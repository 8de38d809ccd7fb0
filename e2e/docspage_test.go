package e2e

import (
	"fmt"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
)

// TestDocsPage: the page about the API shows its operations, under its URL with and without
// a slash at the end, and its policy allows all that it does.
func TestDocsPage(t *testing.T) {
	t.Parallel()
	node := Start(t, 1).members[0]
	browser := startChromium(t)
	for _, path := range []string{"/docs", "/docs/"} {
		page := browser.open(node.URL + path)
		clienttest.WaitFor(t, path+" to show the operations", func() error {
			if page.eval("document.querySelectorAll('.opblock').length") == "0" {
				return fmt.Errorf("it says %s", page.eval("document.body.innerText"))
			}
			return nil
		})
		if lines := page.lines(); len(lines) > 0 {
			t.Errorf("%s: %q", path, lines)
		}
	}
}
