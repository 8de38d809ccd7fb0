package console

import (
	"fmt"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/browser"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// TestDocsPage checks that the API documentation page lists the operations, with and without a trailing
// slash in its URL, and does not violate its content security policy.
func TestDocsPage(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	node := harness.Start(t, 1).Members()[0]
	browser := browser.Start(t)
	for _, path := range []string{"/docs", "/docs/"} {
		page := browser.Open(node.URL + path)
		clienttest.WaitFor(t, path+" to show the operations", func() error {
			if page.Eval("document.querySelectorAll('.opblock').length") == "0" {
				return fmt.Errorf("it says %s", page.Eval("document.body.innerText"))
			}
			return nil
		})
		if lines := page.Lines(); len(lines) > 0 {
			t.Errorf("%s: unexpected console output: %q", path, lines)
		}
	}
}
