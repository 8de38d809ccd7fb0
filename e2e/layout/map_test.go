package layout

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// TestMapOfTests checks that the map in e2e/README.md names every folder of tests, and that its rows name only folders
// that exist.
func TestMapOfTests(t *testing.T) {
	_, text, _ := strings.Cut(harness.ReadFile(t, "e2e/README.md"), "\n## Map\n")
	text, _, _ = strings.Cut(text, "\n## ")
	root := filepath.Join(harness.Root(), "e2e")
	for _, parent := range []string{".", "benchmarks", "harness", "thirdparty"} {
		entries, err := os.ReadDir(filepath.Join(root, parent))
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			name := filepath.Join(parent, e.Name())
			if e.IsDir() && e.Name() != "testdata" && !strings.Contains(text, "`"+name+"`") {
				t.Errorf("the map lacks e2e/%s", name)
			}
		}
	}
	for _, row := range regexp.MustCompile("(?m)^\\| `([^`]+)`").FindAllStringSubmatch(text, -1) {
		if _, err := os.Stat(filepath.Join(root, row[1])); err != nil {
			t.Errorf("the map names a folder that does not exist: %v", err)
		}
	}
}
