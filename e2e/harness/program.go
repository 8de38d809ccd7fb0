package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// Module is the prefix of the import paths of this module.
const Module = "github.com/kissvdb/kissvdb/"

// BuildDir returns a directory for the programs that the tests build. Main removes it.
func BuildDir() string {
	return filepath.Join(os.TempDir(), fmt.Sprintf("kissvdb-e2e-%d", os.Getpid()))
}

// Program returns the path of the kissvdb binary of the working tree, which is built once for all tests of a package.
// If KISSVDB_PROGRAM is the absolute path of a binary, the tests use that binary instead.
func Program(t testing.TB) string {
	t.Helper()
	bin, err := build()
	if err != nil {
		t.Fatal(err)
	}
	return bin
}

var build = sync.OnceValues(func() (string, error) {
	statSources()
	bin := filepath.Join(BuildDir(), "kissvdb")
	if err := os.MkdirAll(BuildDir(), 0o700); err != nil {
		return "", err
	}
	if program := os.Getenv("KISSVDB_PROGRAM"); program != "" {
		return bin, os.Symlink(program, bin)
	}
	// Unlike go build, go run caches the linked program. With -exec, it copies the program instead of running it.
	build := exec.Command("go", "run", "-exec", "cp", Module+"cmd/kissvdb", bin)
	// The test may belong to another module, which has other versions of the dependencies.
	build.Dir = Root()
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build: %w\n%s", err, out)
	}
	return bin, nil
})
