package layout

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// TestCacheSeesSources checks that a test which builds the program lists the program's sources in the log from which
// go test decides whether a cached result is still valid.
func TestCacheSeesSources(t *testing.T) {
	t.Parallel()
	if os.Getenv("KISSVDB_PROGRAM") == os.DevNull { // This is the child process.
		harness.Program(t)
		return
	}
	path := filepath.Join(t.TempDir(), "log")
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestCacheSeesSources$", "-test.testlogfile="+path)
	child.Env = append(os.Environ(), "KISSVDB_PROGRAM="+os.DevNull)
	harness.Output(t, child)
	log, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, source := range append([]string{"go.mod", "cmd/kissvdb/main.go", "api/openapi.yaml"}, topFolders...) {
		if path := filepath.Join(harness.Root(), source); !strings.Contains(string(log), "stat "+path+"\n") {
			t.Errorf("a cached result would survive a change of %s", source)
		}
	}
}
