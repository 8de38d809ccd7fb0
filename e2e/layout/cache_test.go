package layout

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// TestCacheSeesSources checks the log from which go test decides whether a cached result is still valid. A test that
// builds the program must depend on the program's sources, and not on the manual or on other tests.
func TestCacheSeesSources(t *testing.T) {
	t.Parallel()
	const isChild = "KISSVDB_TEST_CHILD"
	if os.Getenv(isChild) != "" {
		harness.Program(t)
		return
	}
	path := filepath.Join(t.TempDir(), "log")
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestCacheSeesSources$", "-test.testlogfile="+path)
	child.Env = append(os.Environ(), isChild+"=1", "KISSVDB_PROGRAM=")
	harness.Output(t, child)
	log, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, source := range []string{
		"go.mod", "cmd/kissvdb/main.go", "api/openapi.yaml", "api/console/index.html", "fsm/sqlite/doc.go",
		"internal/fault", "node", "replication",
	} {
		if !strings.Contains(string(log), "stat "+filepath.Join(harness.Root(), source)+"\n") {
			t.Errorf("a cached result would survive a change of %s", source)
		}
	}
	for _, other := range []string{filepath.Join(harness.Root(), "docs"), ".md\n", "_test.go\n"} {
		if strings.Contains(string(log), other) {
			t.Errorf("a cached result depends on %q", other)
		}
	}
}
