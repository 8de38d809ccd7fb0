package client_test

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/internal/ports"
)

// cleanups undo the work of startNode.
var cleanups []func()

func TestMain(m *testing.M) {
	m.Run()
	for _, cleanup := range slices.Backward(cleanups) {
		cleanup()
	}
}

// nodeURL returns the address of the node that the examples share.
var nodeURL = sync.OnceValue(func() string {
	url, err := startNode()
	if err != nil {
		panic(err)
	}
	return url
})

// startNode runs a node as a child process. The tests of this package must not import the server, or go mod
// tidy would download the server's dependencies for every user of the client. Tests with clusters are in
// e2e/clients.
func startNode() (url string, err error) {
	dir, err := os.MkdirTemp("", "kissvdb-examples")
	if err != nil {
		return "", err
	}
	cleanups = append(cleanups, func() { _ = os.RemoveAll(dir) })
	statSources()
	program := filepath.Join(dir, "kissvdb")
	// Unlike go build, go run caches the linked program. With -exec, it copies the program instead of running it.
	build := exec.Command("go", "run", "-exec", "cp", "../../cmd/kissvdb", program)
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build: %w\n%s", err, out)
	}
	port, release, err := ports.Claim(1)
	if err != nil {
		return "", err
	}
	node := exec.Command(program, "serve", "--sqlite-enabled", "--port", strconv.Itoa(port))
	node.Env = []string{"TMPDIR=" + dir} // The node inherits no settings.
	if err := node.Start(); err != nil {
		return "", err
	}
	cleanups = append(cleanups, release, func() {
		_ = node.Process.Kill()
		_ = node.Wait()
	})
	url = "http://" + ports.Address(port)
	return url, awaitNode(url)
}

// statSources makes Go's test cache notice a change of the program's sources, which only the compiler reads.
func statSources() {
	for _, name := range []string{"go.mod", "api", "cmd", "fsm", "internal", "node", "replication"} {
		_ = filepath.WalkDir("../../"+name, func(path string, _ fs.DirEntry, _ error) error {
			_, _ = os.Stat(path) // The build reports missing files.
			return nil
		})
	}
}

// awaitNode returns when the node at url accepts writes.
func awaitNode(url string) error {
	c, err := client.Open(client.Config{Endpoints: []string{url}, WaitForNodes: true})
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Delete(context.Background(), "absent")
	return err
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
