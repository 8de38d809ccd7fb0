package web

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// serveExample makes a copy of a web page in docs/examples that uses the given nodes, and starts its login
// server. It returns the path of the page and the URL of the login server.
func serveExample(t *testing.T, name string, nodes []string) (file, url string) {
	t.Helper()
	if _, err := exec.LookPath("node"); err != nil && os.Getenv("CI") == "" {
		t.Skip("node is not installed")
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(harness.Path("docs/examples/"+name))); err != nil {
		t.Fatal(err)
	}
	page, list := harness.ReadFile(t, "docs/examples/"+name+"/index.html"), regexp.MustCompile(`const nodes = \[.*\];`)
	if !list.MatchString(page) {
		t.Fatal("the page has no list of nodes")
	}
	file = filepath.Join(dir, "index.html")
	page = list.ReplaceAllLiteralString(page, "const nodes = ['"+strings.Join(nodes, "', '")+"'];")
	if err := os.WriteFile(file, []byte(page), 0o600); err != nil {
		t.Fatal(err)
	}

	login := exec.CommandContext(t.Context(), "node", filepath.Join(dir, "login.mjs"))
	login.Env, login.Stderr = []string{"RUSTKISS_API_KEY=" + harness.APIKey, "PORT=0"}, t.Output()
	output, err := login.StdoutPipe()
	if err == nil {
		err = login.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	// The process is killed when the test's context ends.
	t.Cleanup(func() { _ = login.Wait() })
	if _, err := fmt.Fscanln(output, &url); err != nil {
		t.Fatalf("the login has not started: %v", err)
	}
	return file, url
}
