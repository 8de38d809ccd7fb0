package e2e

import (
	"fmt"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
)

// TestDocsPage checks that the API documentation page lists the operations, with and without a trailing
// slash in its URL, and does not violate its content security policy.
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
			t.Errorf("%s: unexpected console output: %q", path, lines)
		}
	}
}
